package coop.sahkar.coordinator.liveness;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.governance.Policy;

/**
 * The intervals that grow with a pool. A scan is any work over all workers: a placement tick, a
 * status, a round of assignments. Its cost and its interval both grow with their number, so its
 * share of a core does not. A small pool scans whenever it is asked to.
 *
 * @param workers the number of registered workers
 */
public record PoolScale(int workers) {
    private static final int MAX_SMALL_WORKERS = 64;

    private static final long SCAN_MILLIS_PER_WORKER = 1;
    private static final long MAX_SCAN_MILLIS = 5_000;
    private static final int MIN_REPORTS_PER_LEASE = 4;

    /** A returning worker's TLS handshakes take about half of this on one core of a cold JVM. */
    private static final long RECONNECT_MILLIS_PER_WORKER = 300;

    private static final long MAX_RECONNECT_MILLIS = 5 * 60_000;

    public static PoolScale of(PoolState state) {
        return new PoolScale(state.workers().size());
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
        return isLarge()
                ? Math.min(MAX_RECONNECT_MILLIS, workers * RECONNECT_MILLIS_PER_WORKER)
                : 0;
    }
}
