package coop.sahkar.coordinator.liveness;

/**
 * A periodic task that skips its runs until some scan intervals have passed. Confined to one
 * thread.
 */
public final class PacedScan implements Runnable {
    private final Liveness liveness;
    private final int intervals;
    private final Runnable scan;
    private long dueMillis = Long.MIN_VALUE;

    public PacedScan(Liveness liveness, int intervals, Runnable scan) {
        this.liveness = liveness;
        this.intervals = intervals;
        this.scan = scan;
    }

    @Override
    public void run() {
        if (liveness.clockMillis() >= dueMillis) {
            try {
                scan.run();
            } finally {
                dueMillis = liveness.clockMillis() + intervals * liveness.scale().scanMillis();
            }
        }
    }
}
