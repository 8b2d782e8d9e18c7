package coop.sahkar.proto.time;

import java.time.Instant;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;

/**
 * The clock and the schedulers of one node. Code with a timeout gets its time from here, so that a
 * test can advance the clock instead of waiting. Implementations are thread-safe.
 */
public interface Time {
    /** The largest {@link #timeoutFactor()}. */
    int MAX_TIMEOUT_FACTOR = 1_000;

    /** This machine's clock, with the default failure detection timeouts. */
    static Time system() {
        return SystemTime.DEFAULT;
    }

    /**
     * This machine's clock, with failure detectors that wait {@code timeoutFactor} times as long.
     *
     * @throws IllegalArgumentException unless the factor is from 1 to {@link #MAX_TIMEOUT_FACTOR}
     */
    static Time system(int timeoutFactor) {
        return new SystemTime(timeoutFactor);
    }

    /** Monotonic time from an arbitrary origin; only differences have a meaning. */
    long nanoTime();

    /** {@link #nanoTime()} in milliseconds. */
    default long monotonicMillis() {
        return TimeUnit.NANOSECONDS.toMillis(nanoTime());
    }

    /** Wall-clock time. It jumps when the system clock is set, so never use it for durations. */
    long unixMillis();

    /** {@link #unixMillis()} as an instant. */
    default Instant now() {
        return Instant.ofEpochMilli(unixMillis());
    }

    /** Blocks until this clock has advanced by {@code duration}. */
    void sleep(long duration, TimeUnit unit) throws InterruptedException;

    /** Like {@link #sleep}, but an interrupt only ends the wait and leaves the flag set. */
    default void park(long duration, TimeUnit unit) {
        try {
            sleep(duration, unit);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** Creates a scheduler with one daemon thread, on this clock. The caller shuts it down. */
    ScheduledExecutorService newScheduler(String threadName);

    /** A shared scheduler for callbacks that never block. Do not shut it down. */
    ScheduledExecutorService timer();

    /** How many times longer than by default failure detectors wait for a silent peer. */
    int timeoutFactor();

    /**
     * Applies {@link #timeoutFactor()} to a timeout, in any unit, after which a silent peer counts
     * as failed. Intervals, backoffs and limits that users set are not stretched.
     */
    default long stretch(long timeout) {
        return timeout * timeoutFactor();
    }
}
