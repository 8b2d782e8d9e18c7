package coop.sahkar.governance;

/**
 * The rate limits of each account in a tier; 0 means unlimited.
 *
 * @param name lower-case letters, digits and dashes
 * @param requestsPerMinute requests in any minute
 * @param tokensPerMinute prompt and completion tokens in any minute
 * @param tokensPerDay prompt and completion tokens per UTC day
 * @param concurrentSessions concurrent generations
 * @param contextTokens prompt and completion tokens of one request
 */
public record Tier(
        String name,
        int requestsPerMinute,
        int tokensPerMinute,
        long tokensPerDay,
        int concurrentSessions,
        int contextTokens) {

    private static final int MAX_PER_MINUTE = 1_000_000_000;
    static final long MAX_PER_DAY = 1_000_000_000_000L;
    private static final int MAX_SESSIONS = 1 << 16;
    private static final int MAX_CONTEXT = 1 << 20;

    /**
     * Validates the values.
     *
     * @throws IllegalArgumentException naming the invalid value
     */
    public Tier {
        if (!name.matches("[a-z][a-z0-9-]{0,31}")) {
            throw new IllegalArgumentException(
                    "a tier's name is 1 to 32 lower-case letters, digits and dashes");
        }
        checkRange(name, "requests_per_minute", requestsPerMinute, MAX_PER_MINUTE);
        checkRange(name, "tokens_per_minute", tokensPerMinute, MAX_PER_MINUTE);
        checkRange(name, "tokens_per_day", tokensPerDay, MAX_PER_DAY);
        checkRange(name, "concurrent_sessions", concurrentSessions, MAX_SESSIONS);
        checkRange(name, "context_tokens", contextTokens, MAX_CONTEXT);
    }

    public static Tier unlimited(String name) {
        return new Tier(name, 0, 0, 0, 0, 0);
    }

    private static void checkRange(String tier, String name, long value, long max) {
        if (value < 0 || value > max) {
            throw new IllegalArgumentException(
                    "tiers.%s.%s is %s but must lie between 0 (no limit) and %s"
                            .formatted(tier, name, value, max));
        }
    }
}
