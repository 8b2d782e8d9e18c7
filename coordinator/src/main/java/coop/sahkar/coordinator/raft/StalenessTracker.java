package coop.sahkar.coordinator.raft;

import coop.sahkar.base.PeriodicTask;
import coop.sahkar.proto.time.Time;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Tracks how stale the local state may be. If nothing has confirmed contact with a quorum for a
 * while, it performs a quorum read. Thread-safe.
 */
final class StalenessTracker implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(StalenessTracker.class);
    private static final int CHECK_INTERVAL_MILLIS = 5_000;

    private final Runnable quorumRead;
    private final AtomicLong confirmedNanos;
    private final PeriodicTask loop;
    private final Time time;

    /**
     * Creates a tracker.
     *
     * @param quorumRead performs a quorum read and calls {@link #confirm} on success
     */
    StalenessTracker(Runnable quorumRead, Time time) {
        this.quorumRead = quorumRead;
        this.time = time;
        this.confirmedNanos = new AtomicLong(time.nanoTime());
        this.loop = new PeriodicTask("sahkar-freshness", time);
    }

    /** Starts the periodic check. */
    void start() {
        loop.start(this::tick, CHECK_INTERVAL_MILLIS);
    }

    private void tick() {
        try {
            if (ageMillis() >= CHECK_INTERVAL_MILLIS) {
                quorumRead.run();
            }
        } catch (RuntimeException e) {
            LOG.debug("quorum read failed", e);
        }
    }

    /**
     * Records that the local state includes everything acknowledged anywhere before the given time.
     */
    void confirm(long asOfNanos) {
        confirmedNanos.accumulateAndGet(asOfNanos, (old, next) -> next - old > 0 ? next : old);
    }

    /** Returns the time since the local state was last confirmed to be current. */
    long ageMillis() {
        return TimeUnit.NANOSECONDS.toMillis(time.nanoTime() - confirmedNanos.get());
    }

    @Override
    public void close() {
        loop.close();
    }
}
