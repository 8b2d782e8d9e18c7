package coop.sahkar.governance.ledger;

/**
 * An amount of work, measured as tokens times the blocks that processed them.
 *
 * @param promptTokenBlocks for prompt tokens, at least 0
 * @param completionTokenBlocks for completion tokens, at least 0
 */
public record Work(long promptTokenBlocks, long completionTokenBlocks) {
    public static final Work NONE = new Work(0, 0);

    /** The limit for either amount in one batch entry; far more than a pool does in a day. */
    public static final long MAX_TOKEN_BLOCKS = 1L << 40;

    /**
     * Validates the amounts.
     *
     * @throws IllegalArgumentException if one is negative or exceeds {@link #MAX_TOKEN_BLOCKS}
     */
    public Work {
        checkRange(promptTokenBlocks);
        checkRange(completionTokenBlocks);
    }

    /** The work of running tokens through the given number of blocks. */
    public static Work of(long promptTokens, long completionTokens, int blocks) {
        return new Work(
                Math.multiplyExact(promptTokens, blocks),
                Math.multiplyExact(completionTokens, blocks));
    }

    /**
     * Returns the number of computed tokens that a partly cached prompt counts as, rounded up.
     *
     * @param cachedShare the share that came from the prefix cache, from 0 to 1
     * @param cachedPercent the weight of a cached token, in percent of a computed one
     */
    public static long countedTokens(long promptTokens, double cachedShare, int cachedPercent) {
        long cached = Math.round(promptTokens * Math.clamp(cachedShare, 0, 1));
        return promptTokens - cached + Math.ceilDiv(cached * cachedPercent, 100);
    }

    public Work plus(Work other) {
        return new Work(
                promptTokenBlocks + other.promptTokenBlocks,
                completionTokenBlocks + other.completionTokenBlocks);
    }

    /** The exact price in micro-credits, without rounding. */
    public long micros(LedgerPolicy policy) {
        return Math.addExact(
                Math.multiplyExact(promptTokenBlocks, (long) policy.promptPriceMicros()),
                Math.multiplyExact(completionTokenBlocks, (long) policy.completionPriceMicros()));
    }

    private static void checkRange(long tokenBlocks) {
        if (tokenBlocks < 0 || tokenBlocks > MAX_TOKEN_BLOCKS) {
            throw new IllegalArgumentException(
                    "%s token blocks are not from 0 to %s"
                            .formatted(tokenBlocks, MAX_TOKEN_BLOCKS));
        }
    }
}
