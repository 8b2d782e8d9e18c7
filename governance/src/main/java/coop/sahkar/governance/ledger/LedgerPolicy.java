package coop.sahkar.governance.ledger;

/**
 * Token prices and fair queueing weights; all values are integers.
 *
 * @param promptPriceMicros micro-credits per prompt token and block
 * @param cachedPromptPercent the price of a prompt token from the prefix cache, in percent of a
 *     computed one's
 * @param completionPriceMicros micro-credits per completion token and block ({@code
 *     answer_price_micros})
 * @param usageIntervalMillis how often a coordinator posts usage to the log; a crash loses at most
 *     this much usage
 * @param halfLifeMillis the half-life of recent contributions and usage
 * @param minWeight the weight of an account that contributes nothing ({@code floor_weight})
 * @param maxWeight the weight that an account approaches by contributing much and using little
 *     ({@code most_weight})
 * @param halfWeightMicros the recent contribution at which an account without usage is halfway
 *     between the two weights ({@code steady_micros})
 */
public record LedgerPolicy(
        int promptPriceMicros,
        int cachedPromptPercent,
        int completionPriceMicros,
        int usageIntervalMillis,
        long halfLifeMillis,
        int minWeight,
        int maxWeight,
        long halfWeightMicros) {

    public static final long MICROS_PER_CREDIT = 1_000_000;

    /** The policy at the start of every pool's log, in any release; it must never change. */
    public static final LedgerPolicy INITIAL =
            new LedgerPolicy(2, 100, 10, 10_000, 3 * 24 * 3_600_000L, 16, 128, MICROS_PER_CREDIT);

    /** The policy of a new pool. */
    public static final LedgerPolicy DEFAULT =
            new LedgerPolicy(2, 2, 10, 10_000, 3 * 24 * 3_600_000L, 16, 128, MICROS_PER_CREDIT);

    private static final int MAX_PRICE_MICROS = 1 << 20;
    private static final int MAX_INTERVAL_MILLIS = 60 * 60 * 1000;
    private static final long MAX_HALF_LIFE_MILLIS = 366L * 24 * 3_600_000L;
    private static final int MAX_WEIGHT = 1024;

    /**
     * Validates the values.
     *
     * @throws IllegalArgumentException naming the setting that is out of range
     */
    public LedgerPolicy {
        checkRange("prompt_price_micros", promptPriceMicros, 0, MAX_PRICE_MICROS);
        checkRange("cached_prompt_percent", cachedPromptPercent, 0, 100);
        checkRange("answer_price_micros", completionPriceMicros, 0, MAX_PRICE_MICROS);
        checkRange("usage_interval_millis", usageIntervalMillis, 100, MAX_INTERVAL_MILLIS);
        checkRange("half_life_millis", halfLifeMillis, 60_000, MAX_HALF_LIFE_MILLIS);
        checkRange("floor_weight", minWeight, 1, MAX_WEIGHT);
        checkRange("most_weight", maxWeight, minWeight, MAX_WEIGHT);
        checkRange("steady_micros", halfWeightMicros, 1, CreditAccount.MAX_RECENT_MICROS);
    }

    private static void checkRange(String name, long value, long min, long max) {
        if (value < min || value > max) {
            throw new IllegalArgumentException(
                    "ledger policy: %s is %s but must lie between %s and %s"
                            .formatted(name, value, min, max));
        }
    }
}
