package coop.sahkar.coordinator.audit;

/**
 * Limits audits to a share of real use. Use earns budget and each trial spends what it cost, both
 * in the ledger's micro-credits. Pure.
 */
final class AuditBudget {
    /** Audits may cost one part in this many of what users' requests cost: 2 %. */
    static final int USE_PER_AUDIT = 50;

    /** At most this many trials are saved up, so that audits end soon after use does. */
    private static final int MAX_SAVED_TRIALS = 4;

    private long seenUseMicros = -1;

    /** In units of use. Negative until the last trial is paid for. */
    private long balanceMicros;

    /**
     * Adds the use since the last call.
     *
     * @param totalMicros the cost of all requests that the pool has ever served
     */
    void observeUse(long totalMicros) {
        if (seenUseMicros >= 0 && totalMicros > seenUseMicros) {
            balanceMicros +=
                    Math.min(totalMicros - seenUseMicros, Long.MAX_VALUE / 2 - balanceMicros);
        }
        seenUseMicros = totalMicros;
    }

    boolean allowsTrial() {
        return balanceMicros > 0;
    }

    void spend(long trialMicros) {
        long useMicros = Math.max(1, trialMicros) * USE_PER_AUDIT;
        balanceMicros = Math.min(balanceMicros, MAX_SAVED_TRIALS * useMicros) - useMicros;
    }
}
