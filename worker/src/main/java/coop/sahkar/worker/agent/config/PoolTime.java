package coop.sahkar.worker.agent.config;

import coop.sahkar.proto.time.Time;
import java.util.Collections;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;

/**
 * A worker's clock, whose Unix time is the pool's: the last time that a coordinator sent, plus the
 * monotonic time since. Tickets and certificates therefore do not depend on the donor's wall clock,
 * which applies only until a coordinator has sent its time.
 */
public final class PoolTime implements Time {
    private static final long UNKNOWN = Long.MIN_VALUE;

    private final Time local;
    private final Map<String, Long> offsets = new HashMap<>(); // guarded by this
    private volatile long offsetMillis = UNKNOWN;

    public PoolTime(Time local) {
        this.local = local;
    }

    /**
     * Records a coordinator's time; 0 changes nothing. The earliest applies, so that one
     * coordinator with a fast clock cannot expire the others' tickets.
     */
    public synchronized void synchronize(String coordinator, long unixMillis) {
        if (unixMillis > 0) {
            offsets.put(coordinator, unixMillis - local.monotonicMillis());
            offsetMillis = Collections.min(offsets.values());
        }
    }

    /** Lets the next time from any other coordinator replace that of this one. */
    public synchronized void onDetached(String coordinator) {
        offsets.remove(coordinator);
    }

    /**
     * Returns to the wall clock if no coordinator is attached. Monotonic time stands still while a
     * machine sleeps.
     */
    public synchronized void reset() {
        if (offsets.isEmpty()) {
            offsetMillis = UNKNOWN;
        }
    }

    @Override
    public long unixMillis() {
        long offset = offsetMillis;
        return offset == UNKNOWN ? local.unixMillis() : offset + local.monotonicMillis();
    }

    @Override
    public long nanoTime() {
        return local.nanoTime();
    }

    @Override
    public void sleep(long duration, TimeUnit unit) throws InterruptedException {
        local.sleep(duration, unit);
    }

    @Override
    public ScheduledExecutorService newScheduler(String threadName) {
        return local.newScheduler(threadName);
    }

    @Override
    public ScheduledExecutorService timer() {
        return local.timer();
    }

    @Override
    public int timeoutFactor() {
        return local.timeoutFactor();
    }
}
