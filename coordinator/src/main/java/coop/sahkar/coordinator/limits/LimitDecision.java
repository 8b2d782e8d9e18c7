package coop.sahkar.coordinator.limits;

/** The result of checking a request against its account's limits. */
public sealed interface LimitDecision {
    /** Returns the remaining request quota. */
    Budget requests();

    /** Returns the remaining token quota under the tighter of the per-minute and daily limits. */
    Budget tokens();

    /**
     * The request may proceed; its quota is reserved until it is settled.
     *
     * @param deniedTokens how many of an extension's tokens exceed a daily limit, and are not
     *     reserved
     */
    record Granted(Budget requests, Budget tokens, long deniedTokens) implements LimitDecision {
        public Granted(Budget requests, Budget tokens) {
            this(requests, tokens, 0);
        }
    }

    /**
     * The request is rejected and nothing is reserved.
     *
     * @param limit the exceeded limit; of several, the one with the longest wait
     * @param retryAfterMillis the time until a retry succeeds, unless the account uses the quota
     *     first
     */
    record Refused(Limit limit, long retryAfterMillis, Budget requests, Budget tokens)
            implements LimitDecision {}
}
