package coop.sahkar.base;

import coop.sahkar.proto.time.Time;
import java.util.concurrent.Executor;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Repeats a task on a thread of its own. A run that throws is logged, and the next one follows as
 * usual; a bare executor would silently cancel the schedule.
 */
public final class PeriodicTask implements Executor, AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(PeriodicTask.class);

    private final String name;
    private final ScheduledExecutorService scheduler;

    /** A failure that is expected now and then, and so is logged only at the debug level. */
    public abstract static class TransientException extends RuntimeException {
        protected TransientException(String message, @Nullable Throwable cause) {
            super(message, cause);
        }
    }

    /** The name is for the thread and for log messages. */
    public PeriodicTask(String name, Time time) {
        this.name = name;
        this.scheduler = time.newScheduler(name);
    }

    /** Runs the task after the first delay, and then at this interval after the end of each run. */
    public void start(Runnable task, long firstDelay, long interval, TimeUnit unit) {
        var _ = scheduler.scheduleWithFixedDelay(() -> run(task), firstDelay, interval, unit);
    }

    /** Like the other {@code start}, with the first run after one interval. */
    public void start(Runnable task, long intervalMillis) {
        start(task, intervalMillis, intervalMillis, TimeUnit.MILLISECONDS);
    }

    /** Runs a task once on the same thread, as soon as it is free. */
    @Override
    public void execute(Runnable task) {
        scheduler.execute(() -> run(task));
    }

    private void run(Runnable task) {
        try {
            task.run();
        } catch (TransientException e) {
            LOG.debug("{} will be retried", name, e);
        } catch (RuntimeException e) {
            LOG.error("{} failed and will be retried", name, e);
        }
    }

    public boolean isClosed() {
        return scheduler.isShutdown();
    }

    /** Like {@link #close}, but first waits this long for the runs that are due. */
    public void finish(long timeout, TimeUnit unit) {
        scheduler.shutdown();
        try {
            if (!scheduler.awaitTermination(timeout, unit)) {
                LOG.warn("{} did not finish in time", name);
            }
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
        }
        close();
    }

    /** Ends the schedule, and interrupts a run. */
    @Override
    public void close() {
        scheduler.shutdownNow();
    }
}
