package coop.sahkar.coordinator.state;

/**
 * A worker that is excluded from the pool for computing wrong results.
 *
 * @param workerId its id
 * @param reason one sentence without a final period
 * @param atMillis Unix time
 */
public record Exclusion(String workerId, String reason, long atMillis) {
    /** Marks a quarantine. Older coordinators treat it like any other exclusion. */
    private static final String QUARANTINE = "quarantined after ";

    /**
     * Returns an exclusion that the worker ends by passing checks. It stays connected for them.
     *
     * @param finding a clause such as "witnesses found ..."
     */
    public static Exclusion quarantine(String workerId, String finding, long atMillis) {
        return new Exclusion(workerId, QUARANTINE + finding, atMillis);
    }

    public boolean isQuarantine() {
        return reason.startsWith(QUARANTINE);
    }
}
