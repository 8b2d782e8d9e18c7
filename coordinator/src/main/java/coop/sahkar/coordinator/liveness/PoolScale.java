package coop.sahkar.coordinator.liveness;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.governance.Policy;

/**
 * The intervals and limits that grow with a pool. A scan is any work over all workers: a placement
 * tick, a status, a round of assignments. Its cost and its interval both grow with their number, so
 * its share of a core does not. A small pool scans whenever it is asked to.
 *
 * @param workers the number of registered workers
 */
public record PoolScale(int workers) {
    private static final int MAX_SMALL_WORKERS = 64;

    /** So few workers reconnect within one lease, even to a coordinator on a busy machine. */
    private static final int MAX_WORKERS_PER_LEASE = 8;

    private static final long SCAN_MILLIS_PER_WORKER = 1;
    private static final long MAX_SCAN_MILLIS = 5_000;
    private static final int MIN_REPORTS_PER_LEASE = 4;

    /** A returning worker's TLS handshakes take about half of this on one core of a cold JVM. */
    private static final long RECONNECT_MILLIS_PER_WORKER = 300;

    private static final long MIN_RECONNECT_MILLIS = 15_000;
    private static final long MAX_RECONNECT_MILLIS = 15 * 60_000;
    private static final int MAX_BACKOFF_MILLIS = 15_000;

    /** A worker retries at least this often while it is awaited. */
    private static final int MIN_RECONNECT_ATTEMPTS = 20;

    private static final int GENERATIONS_PER_WORKER = 2;

    /** A generation's buffers and connections; its request has a budget of its own. */
    private static final long HEAP_BYTES_PER_GENERATION = 512 * 1024;

    public static PoolScale of(PoolState state) {
        return new PoolScale(state.workers().size());
    }

    /** Returns the scale of the workers that have shards. */
    public static PoolScale placed(PoolState state) {
        return new PoolScale(state.placement().assignments().size());
    }

    public boolean isLarge() {
        return workers > MAX_SMALL_WORKERS;
    }

    /** Returns the minimum time between two scans of one kind. */
    public long scanMillis() {
        return isLarge() ? Math.min(MAX_SCAN_MILLIS, workers * SCAN_MILLIS_PER_WORKER) : 0;
    }

    /**
     * Returns the interval of a worker's reports, of which a scan reads only the last. An interval
     * that the operator has changed stays.
     */
    public int reportMillis(Policy policy) {
        if (policy.reportIntervalMillis() != Policy.INITIAL.reportIntervalMillis()) {
            return policy.reportIntervalMillis();
        }
        return (int)
                Math.max(
                        policy.reportIntervalMillis(),
                        Math.min(scanMillis(), policy.leaseMillis() / MIN_REPORTS_PER_LEASE));
    }

    /** Returns the time, beyond one lease, that all workers together may need to reconnect. */
    public long reconnectMillis() {
        return workers > MAX_WORKERS_PER_LEASE
                ? Math.clamp(
                        workers * RECONNECT_MILLIS_PER_WORKER,
                        MIN_RECONNECT_MILLIS,
                        MAX_RECONNECT_MILLIS)
                : 0;
    }

    /** Returns a worker's longest backoff, which keeps the rate of all attempts level. */
    public int maxBackoffMillis() {
        return (int) Math.min(MAX_BACKOFF_MILLIS, reconnectMillis() / MIN_RECONNECT_ATTEMPTS);
    }

    /** Returns how many generations a coordinator runs at once. A changed setting stays. */
    public int maxRunning(Policy policy, long heapBytes) {
        return scaled(
                policy.maxConcurrentGenerations(),
                Policy.INITIAL.maxConcurrentGenerations(),
                heapBytes);
    }

    /** The same for the generations in its queue. */
    public int maxWaiting(Policy policy, long heapBytes) {
        return scaled(
                policy.maxWaitingGenerations(), Policy.INITIAL.maxWaitingGenerations(), heapBytes);
    }

    private int scaled(int setting, int initial, long heapBytes) {
        long capacity =
                Math.min(
                        (long) GENERATIONS_PER_WORKER * workers,
                        heapBytes / HEAP_BYTES_PER_GENERATION);
        return setting == initial ? Math.max(initial, (int) capacity) : setting;
    }
}
