package coop.sahkar.model.store;

import coop.sahkar.proto.time.Time;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.TestDefaults;
import java.time.Duration;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;

/** A paused clock that each sleep advances, so that backoffs take no real time. */
public final class SleepSkippingTime implements Time {
    private final ManualTime time = new ManualTime(ManualTime.START, TestDefaults.TIMEOUT_FACTOR);

    @Override
    public long nanoTime() {
        return time.nanoTime();
    }

    @Override
    public long unixMillis() {
        return time.unixMillis();
    }

    @Override
    public void sleep(long duration, TimeUnit unit) {
        time.advance(Duration.ofNanos(unit.toNanos(duration)));
    }

    @Override
    public ScheduledExecutorService newScheduler(String threadName) {
        return time.newScheduler(threadName);
    }

    @Override
    public ScheduledExecutorService timer() {
        return time.timer();
    }

    @Override
    public int timeoutFactor() {
        return time.timeoutFactor();
    }
}
