package coop.sahkar.proto;

import coop.sahkar.proto.time.Time;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * A clock that tolerates jumps of the system clock. Durations use monotonic time. Times shared with
 * other nodes, such as ticket expiry, need Unix time. A jump in Unix time is accepted only after an
 * hour; until then the caller picks the safe one of the old and new readings. Thread-safe.
 */
@Internal
public final class PoolClock {
    /** A jump that persists for this long is taken as intentional. */
    static final long ACCEPT_JUMP_MILLIS = TimeUnit.HOURS.toMillis(1);

    /** Smaller differences are ordinary clock adjustments. */
    private static final long MAX_DRIFT_MILLIS = 2_000;

    private final LongSupplier unixMillis;
    private final LongSupplier monotonicMillis;
    private final long initialOffset;
    private long trustedOffset; // guarded by this
    private boolean jumped; // guarded by this
    private long jumpedAt; // guarded by this; monotonic time

    /**
     * Creates a clock.
     *
     * @param unixMillis the system clock
     * @param monotonicMillis a monotonic clock with any origin
     */
    public PoolClock(LongSupplier unixMillis, LongSupplier monotonicMillis) {
        this.unixMillis = unixMillis;
        this.monotonicMillis = monotonicMillis;
        this.initialOffset = unixMillis.getAsLong() - monotonicMillis.getAsLong();
        this.trustedOffset = initialOffset;
    }

    /** This machine's clock. */
    public static PoolClock system() {
        return from(Time.system());
    }

    /** A pool clock that reads {@code time}. */
    public static PoolClock from(Time time) {
        return new PoolClock(time::unixMillis, time::monotonicMillis);
    }

    /** Uses one source for both times, so that there are no jumps. */
    public static PoolClock of(LongSupplier millis) {
        return new PoolClock(millis, millis);
    }

    /** Monotonic time for durations, unaffected by changes to the system clock. */
    public long monotonicMillis() {
        return initialOffset + monotonicMillis.getAsLong();
    }

    /**
     * The earlier candidate for Unix time. Use it to check expiry, so that nothing expires early.
     */
    public long earliestUnixMillis() {
        long systemMillis = unixMillis.getAsLong();
        return Math.min(systemMillis, trustedUnixMillis(systemMillis));
    }

    /** The later candidate for Unix time. Use it to set an expiry, so that it lasts long enough. */
    public long latestUnixMillis() {
        long systemMillis = unixMillis.getAsLong();
        return Math.max(systemMillis, trustedUnixMillis(systemMillis));
    }

    private synchronized long trustedUnixMillis(long systemMillis) {
        long now = monotonicMillis.getAsLong();
        long difference = systemMillis - (now + trustedOffset);
        if (Math.abs(difference) <= MAX_DRIFT_MILLIS) {
            jumped = false;
            trustedOffset += difference;
        } else if (!jumped) {
            jumped = true;
            jumpedAt = now;
        } else if (now - jumpedAt >= ACCEPT_JUMP_MILLIS) {
            jumped = false;
            trustedOffset += difference;
        }
        return now + trustedOffset;
    }
}
