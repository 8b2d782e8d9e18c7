package coop.sahkar.worker.store.piece;

/**
 * Concurrency, timeout and retry settings for downloads.
 *
 * @param parallelism the number of pieces fetched concurrently
 * @param stallMillis a source that sends nothing for this long has stalled
 * @param maxFailuresPerSource consecutive failures after which a source is abandoned
 * @param firstBackoffMillis the backoff after a source's first failure; doubles with each further
 *     one
 * @param maxBackoffMillis the maximum backoff
 * @param speedCheckAfterMillis how long a read runs before its speed is compared with other sources
 * @param tooSlowFactor a read switches to another source that is this many times faster
 */
public record FetchPolicy(
        int parallelism,
        int stallMillis,
        int maxFailuresPerSource,
        int firstBackoffMillis,
        int maxBackoffMillis,
        int speedCheckAfterMillis,
        int tooSlowFactor) {

    /** Defaults for home connections: four parallel pieces, a 20 s stall timeout, five failures. */
    public static final FetchPolicy DEFAULT = new FetchPolicy(4, 20_000, 5, 500, 15_000, 3000, 4);

    public FetchPolicy {
        if (parallelism < 1
                || stallMillis < 1
                || maxFailuresPerSource < 1
                || firstBackoffMillis < 1
                || maxBackoffMillis < firstBackoffMillis
                || speedCheckAfterMillis < 1
                || tooSlowFactor < 2) {
            throw new IllegalArgumentException("fetch policy values are out of range");
        }
    }

    /** Returns the backoff after {@code failures} consecutive failures. */
    public long backoffMillis(int failures) {
        int doublings = Math.min(failures - 1, 20);
        return Math.min(maxBackoffMillis, (long) firstBackoffMillis << doublings);
    }
}
