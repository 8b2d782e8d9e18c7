package coop.sahkar.proto.time;

import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** The operating system's clock. */
record SystemTime(int timeoutFactor) implements Time {
    static final Time DEFAULT = new SystemTime(1);

    /** Its thread starts with the first task. */
    private static final ScheduledExecutorService TIMER = DEFAULT.newScheduler("sahkar-timer");

    SystemTime {
        if (timeoutFactor < 1 || timeoutFactor > MAX_TIMEOUT_FACTOR) {
            throw new IllegalArgumentException(
                    "the timeout factor must be from 1 to " + MAX_TIMEOUT_FACTOR);
        }
    }

    @Override
    public long nanoTime() {
        return System.nanoTime();
    }

    @Override
    public long unixMillis() {
        return System.currentTimeMillis();
    }

    @Override
    public void sleep(long duration, TimeUnit unit) throws InterruptedException {
        unit.sleep(duration);
    }

    @Override
    public ScheduledExecutorService newScheduler(String threadName) {
        ScheduledThreadPoolExecutor scheduler =
                new ScheduledThreadPoolExecutor(
                        1,
                        task -> {
                            Thread thread = new Thread(task, threadName);
                            thread.setDaemon(true);
                            return thread;
                        });
        // Most timeouts are cancelled, and would hold their request in memory until they are due.
        scheduler.setRemoveOnCancelPolicy(true);
        return scheduler;
    }

    @Override
    public ScheduledExecutorService timer() {
        return TIMER;
    }
}
