package coop.sahkar.coordinator.raft;

import coop.sahkar.proto.time.Time;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Knows how old the state here may be. Whenever nothing else has shown for a while that a majority
 * is reached, it asks. Thread-safe.
 */
final class StalenessTracker implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(StalenessTracker.class);
    private static final int ASK_MILLIS = 5_000;

    private final Runnable ask;
    private final AtomicLong knownNanos;
    private final ScheduledExecutorService thread;
    private final Time time;

    /**
     * @param ask asks a majority, and has {@link #known} called if it answers
     */
    StalenessTracker(Runnable ask, Time time) {
        this.ask = ask;
        this.time = time;
        this.knownNanos = new AtomicLong(time.nanoTime());
        this.thread = time.newScheduler("sahkar-freshness");
    }

    /** Begins to ask. */
    void start() {
        var _ =
                thread.scheduleWithFixedDelay(
                        this::look, ASK_MILLIS, ASK_MILLIS, TimeUnit.MILLISECONDS);
    }

    private void look() {
        try {
            if (ageMillis() >= ASK_MILLIS) {
                ask.run();
            }
        } catch (RuntimeException e) {
            LOG.debug("a majority could not be asked", e);
        }
    }

    /** Everything that was acknowledged anywhere before a moment is in the state here. */
    void known(long asOfNanos) {
        knownNanos.accumulateAndGet(asOfNanos, (old, now) -> now - old > 0 ? now : old);
    }

    /** For how long the state here may have been outdated. */
    long ageMillis() {
        return TimeUnit.NANOSECONDS.toMillis(time.nanoTime() - knownNanos.get());
    }

    @Override
    public void close() {
        thread.shutdownNow();
    }
}
