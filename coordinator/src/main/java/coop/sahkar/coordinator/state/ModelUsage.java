package coop.sahkar.coordinator.state;

/**
 * The recent requests for a model that is loaded on demand, as coordinators have recorded them.
 * Times are Unix milliseconds.
 *
 * @param usedAtMillis the last request
 * @param keepAliveMillis how long the model stays loaded after that, or {@link #NO_KEEP_ALIVE}
 * @param waitingSinceMillis since when requests have been waiting for it without a break
 * @param waitedAtMillis when a request last waited for it
 */
public record ModelUsage(
        long usedAtMillis, long keepAliveMillis, long waitingSinceMillis, long waitedAtMillis) {
    /** The model stays loaded until another one needs its memory. */
    public static final long NO_KEEP_ALIVE = -1;

    /** A longer keep-alive counts as none. */
    public static final long MAX_KEEP_ALIVE_MILLIS = 365L * 24 * 60 * 60 * 1000;

    /** A wait that no coordinator has renewed for this long is over. */
    public static final long WAIT_LEASE_MILLIS = 5_000;

    public static final ModelUsage NONE = new ModelUsage(0, NO_KEEP_ALIVE, 0, 0);

    /** Of a model that only drafts for others: its keep-alive has ended before it was added. */
    public static final ModelUsage DRAFT_ONLY = new ModelUsage(1, 0, 0, 0);

    /** Returns the usage after a request. */
    public ModelUsage after(long atMillis, long newKeepAliveMillis, boolean waiting) {
        return new ModelUsage(
                atMillis,
                newKeepAliveMillis,
                waiting && !isWaiting(atMillis) ? atMillis : waitingSinceMillis,
                waiting ? atMillis : waitedAtMillis);
    }

    /** True if a request waits for the model. A time from a clock that was ahead ends as well. */
    public boolean isWaiting(long unixMillis) {
        return waitedAtMillis > 0 && Math.abs(unixMillis - waitedAtMillis) < WAIT_LEASE_MILLIS;
    }
}
