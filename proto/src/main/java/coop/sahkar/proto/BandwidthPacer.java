package coop.sahkar.proto;

/**
 * Paces a stream of chunks to a byte rate by telling the sender how long to wait after each. Never
 * drops data. Has no clock; thread-safe.
 */
@Internal
public final class BandwidthPacer {
    private static final double NANOS_PER_SECOND = 1e9;

    private final long burstNanos;
    private boolean started;
    private long freeAtNanos;

    /**
     * Creates a pacer.
     *
     * @param burstNanos how far a stream may run ahead of its rate after a pause
     */
    public BandwidthPacer(long burstNanos) {
        this.burstNanos = burstNanos;
    }

    /**
     * Accounts for one chunk.
     *
     * @param nowNanos monotonic time
     * @return the nanoseconds to wait before the next chunk; 0 for no wait
     */
    public synchronized long consume(int bytes, long bytesPerSecond, long nowNanos) {
        long earliest = nowNanos - burstNanos;
        if (!started || freeAtNanos - earliest < 0) {
            freeAtNanos = earliest;
            started = true;
        }
        freeAtNanos += (long) (bytes * NANOS_PER_SECOND / bytesPerSecond);
        return Math.max(0, freeAtNanos - nowNanos);
    }
}
