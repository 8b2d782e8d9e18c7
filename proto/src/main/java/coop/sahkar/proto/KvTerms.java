package coop.sahkar.proto;

/**
 * How a session competes for KV cache. The counts stand in for the account, which workers do not
 * learn.
 *
 * @param expectedTokens an estimate of the session's current length; 0 if stages must reserve its
 *     maximum length
 * @param runningSessions the account's running requests, this one included
 * @param cachedSessions the account's cached chats
 * @param flex whether it is idle-only work, which any other session preempts
 */
@Internal
public record KvTerms(int expectedTokens, int runningSessions, int cachedSessions, boolean flex) {
    /** The maximum length is reserved, and the session is never preempted. */
    public static final KvTerms FIXED = new KvTerms(0, 0, 0);

    /** Covers twice the draft tokens of one frame, so that each admission yields a token. */
    private static final int MIN_ALLOWANCE = 32;

    private static final int MAX_ALLOWANCE = 256;
    private static final int ALLOWANCE_DIVISOR = 16;

    /** Creates the terms of a session that is not idle-only. */
    public KvTerms(int expectedTokens, int runningSessions, int cachedSessions) {
        this(expectedTokens, runningSessions, cachedSessions, false);
    }

    /** True if stages reserve only what the session uses, and may preempt it. */
    public boolean grows() {
        return expectedTokens > 0;
    }

    /** Returns how many KV cells a growing session reserves beyond its current length. */
    public static int allowance(int maxPositions) {
        return Math.max(MIN_ALLOWANCE, Math.min(MAX_ALLOWANCE, maxPositions / ALLOWANCE_DIVISOR));
    }

    /** Returns the KV cells to reserve for a session that has {@code tokens} tokens now. */
    public int reservation(int tokens, int maxPositions) {
        return grows()
                ? (int) Math.min(maxPositions, (long) tokens + allowance(maxPositions))
                : maxPositions;
    }

    public KvTerms withExpectedTokens(int tokens) {
        return new KvTerms(tokens, runningSessions, cachedSessions, flex);
    }
}
