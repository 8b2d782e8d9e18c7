package coop.sahkar.testing;

import coop.sahkar.proto.time.Time;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.PriorityQueue;
import java.util.Set;
import java.util.concurrent.AbstractExecutorService;
import java.util.concurrent.Callable;
import java.util.concurrent.Delayed;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.FutureTask;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * A clock that the test moves. Its schedulers have real threads, so the code under test keeps its
 * threading, but a delayed task runs only when the clock reaches its deadline.
 *
 * <p>The clock starts paused. {@link #resume} lets it follow real time, for example while a pool
 * starts, and {@link #pause} stops it again. {@link #advance} and {@link #jump} work either way.
 *
 * <p>If another thread sets the timeout under test, wait until it has done so before advancing.
 */
public final class ManualTime implements Time, AutoCloseable {
    /** The wall-clock time at which a clock starts by default: noon, far from a daily reset. */
    public static final Instant START = Instant.parse("2026-06-01T12:00:00Z");

    /** Not zero, which some code takes for "never". */
    private static final long START_NANOS = TimeUnit.DAYS.toNanos(1);

    private final long startMillis;
    private final int timeoutFactor;
    private final Scheduler timer = new Scheduler("manual-timer");

    // Guarded by this:
    private final PriorityQueue<Task<?>> pending =
            new PriorityQueue<>(
                    Comparator.<Task<?>>comparingLong(task -> task.dueNanos)
                            .thenComparingLong(task -> task.sequence));
    private final Set<Thread> sleepers = new HashSet<>();
    private long baseNanos = START_NANOS;
    private long resumedAtSystemNanos;
    private long sequences;
    private boolean skipsSleeps;

    /** Starts due tasks while the clock follows real time; null while it is paused. */
    private @Nullable Thread ticker;

    /** A clock at {@link #START}, with the product's own failure detection timeouts. */
    public ManualTime() {
        this(START, 1);
    }

    public ManualTime(Instant start, int timeoutFactor) {
        this.startMillis = start.toEpochMilli();
        this.timeoutFactor = timeoutFactor;
    }

    /** Lets the clock follow real time. */
    public synchronized ManualTime resume() {
        if (ticker == null) {
            resumedAtSystemNanos = System.nanoTime();
            ticker = daemon(this::tick, "manual-ticker");
            ticker.start();
            notifyAll();
        }
        return this;
    }

    /** Stops the clock. */
    public synchronized void pause() {
        baseNanos = nanoTime();
        ticker = null;
        notifyAll();
    }

    /** Makes each sleep advance the clock instead of waiting, for code on one thread. */
    public synchronized ManualTime skippingSleeps() {
        skipsSleeps = true;
        return this;
    }

    /**
     * Moves the clock from deadline to deadline. Each due task runs in order, until it ends or
     * sleeps on this clock. Threads that wake from {@link #sleep} are not waited for.
     */
    public synchronized void advance(Duration duration) {
        long target = nanoTime() + duration.toNanos();
        for (Task<?> task = poll(target); task != null; task = poll(target)) {
            moveTo(task.dueNanos);
            Task<?> started = task;
            started.dispatch();
            waitUntil(started::settled, "a scheduled task to end");
        }
        moveTo(target);
    }

    /** Moves the clock in one step, as after a suspend: a task with a fixed delay runs once. */
    public synchronized void jump(Duration duration) {
        moveTo(nanoTime() + duration.toNanos());
        advance(Duration.ZERO);
    }

    /** Waits until at least {@code count} threads are in {@link #sleep}. */
    public synchronized void awaitSleepers(int count) {
        waitUntil(() -> sleepers.size() >= count, count + " sleeping threads");
    }

    /** Waits until at least {@code count} tasks wait for their deadlines. */
    public synchronized void awaitScheduled(int count) {
        waitUntil(() -> pending.size() >= count, count + " scheduled tasks");
    }

    @Override
    public synchronized long nanoTime() {
        return ticker == null ? baseNanos : baseNanos + System.nanoTime() - resumedAtSystemNanos;
    }

    @Override
    public long unixMillis() {
        return startMillis + TimeUnit.NANOSECONDS.toMillis(nanoTime() - START_NANOS);
    }

    @Override
    public synchronized void sleep(long duration, TimeUnit unit) throws InterruptedException {
        long due = nanoTime() + unit.toNanos(duration);
        if (skipsSleeps) {
            moveTo(due);
        }
        Thread self = Thread.currentThread();
        sleepers.add(self);
        notifyAll();
        try {
            while (nanoTime() < due) {
                waitForChange(due);
            }
        } finally {
            sleepers.remove(self);
        }
    }

    @Override
    public ScheduledExecutorService newScheduler(String threadName) {
        return new Scheduler(threadName);
    }

    @Override
    public ScheduledExecutorService timer() {
        return timer;
    }

    @Override
    public int timeoutFactor() {
        return timeoutFactor;
    }

    /** Ends the clock's own threads. */
    @Override
    public void close() {
        pause();
        timer.shutdown();
    }

    private void moveTo(long nanos) {
        baseNanos += Math.max(0, nanos - nanoTime());
        notifyAll();
    }

    private @Nullable Task<?> poll(long nanos) {
        Task<?> next = pending.peek();
        return next != null && next.dueNanos <= nanos ? pending.poll() : null;
    }

    private synchronized void tick() {
        try {
            while (Thread.currentThread().equals(ticker)) {
                Task<?> due = poll(nanoTime());
                if (due != null) {
                    due.dispatch();
                } else {
                    Task<?> next = pending.peek();
                    waitForChange(next == null ? Long.MAX_VALUE : next.dueNanos);
                }
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** Waits for a notification or, while the clock follows real time, until {@code dueNanos}. */
    private void waitForChange(long dueNanos) throws InterruptedException {
        TimeUnit.NANOSECONDS.timedWait(
                this, ticker == null ? TestDefaults.HANG.toNanos() : dueNanos - nanoTime());
    }

    private void waitUntil(BooleanSupplier condition, String what) {
        long deadline = System.nanoTime() + TestDefaults.HANG.toNanos();
        try {
            while (!condition.getAsBoolean()) {
                long left = deadline - System.nanoTime();
                if (left <= 0) {
                    throw new AssertionError("timed out waiting for " + what);
                }
                TimeUnit.NANOSECONDS.timedWait(this, left);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new AssertionError("interrupted while waiting for " + what, e);
        }
    }

    private static Thread daemon(Runnable task, String name) {
        Thread thread = new Thread(task, name);
        thread.setDaemon(true);
        return thread;
    }

    private final class Task<V> extends FutureTask<V> implements ScheduledFuture<V> {
        private final Scheduler scheduler;

        /** Zero for a task that runs once. */
        private final long periodNanos;

        private final boolean fixedRate;
        private long dueNanos;
        private long sequence;
        private boolean dispatched;

        Task(Scheduler scheduler, Callable<V> work, long periodNanos, boolean fixedRate) {
            super(work);
            this.scheduler = scheduler;
            this.periodNanos = periodNanos;
            this.fixedRate = fixedRate;
        }

        void enqueue(long due) {
            dueNanos = due;
            sequence = sequences++;
            pending.add(this);
        }

        void dispatch() {
            dispatched = true;
            scheduler.executor.execute(this);
        }

        /** Whether the task has run, or cannot run before the clock moves on. */
        boolean settled() {
            return !dispatched || scheduler.isShutdown() || sleepers.contains(scheduler.thread);
        }

        @Override
        public void run() {
            boolean again = periodNanos > 0 && runAndReset();
            if (periodNanos == 0) {
                super.run();
            }
            synchronized (ManualTime.this) {
                dispatched = false;
                if (again && !isCancelled() && !scheduler.isShutdown()) {
                    enqueue((fixedRate ? dueNanos : nanoTime()) + periodNanos);
                }
                ManualTime.this.notifyAll();
            }
        }

        @Override
        protected void done() {
            synchronized (ManualTime.this) {
                pending.remove(this);
            }
        }

        @Override
        public long getDelay(TimeUnit unit) {
            synchronized (ManualTime.this) {
                return unit.convert(dueNanos - nanoTime(), TimeUnit.NANOSECONDS);
            }
        }

        @Override
        public int compareTo(Delayed other) {
            return Long.compare(
                    getDelay(TimeUnit.NANOSECONDS), other.getDelay(TimeUnit.NANOSECONDS));
        }
    }

    private final class Scheduler extends AbstractExecutorService
            implements ScheduledExecutorService {
        private final ExecutorService executor;
        private volatile @Nullable Thread thread;

        Scheduler(String name) {
            executor =
                    Executors.newSingleThreadExecutor(task -> {
                        Thread created = daemon(task, name);
                        thread = created;
                        return created;
                    });
        }

        private <V> Task<V> add(Task<V> task, long delay, TimeUnit unit) {
            synchronized (ManualTime.this) {
                if (isShutdown()) {
                    throw new RejectedExecutionException("the scheduler is shut down");
                }
                if (delay > 0) {
                    task.enqueue(nanoTime() + unit.toNanos(delay));
                    ManualTime.this.notifyAll();
                } else {
                    task.dueNanos = nanoTime();
                    task.dispatch();
                }
                return task;
            }
        }

        @Override
        public ScheduledFuture<?> schedule(Runnable work, long delay, TimeUnit unit) {
            return schedule(Executors.callable(work), delay, unit);
        }

        @Override
        public <V> ScheduledFuture<V> schedule(Callable<V> work, long delay, TimeUnit unit) {
            return add(new Task<>(this, work, 0, false), delay, unit);
        }

        @Override
        public ScheduledFuture<?> scheduleAtFixedRate(
                Runnable work, long delay, long period, TimeUnit unit) {
            return add(
                    new Task<>(this, Executors.callable(work), unit.toNanos(period), true),
                    delay,
                    unit);
        }

        @Override
        public ScheduledFuture<?> scheduleWithFixedDelay(
                Runnable work, long delay, long period, TimeUnit unit) {
            return add(
                    new Task<>(this, Executors.callable(work), unit.toNanos(period), false),
                    delay,
                    unit);
        }

        /** As in the JDK's scheduler, an exception of the task does not end the thread. */
        @Override
        public void execute(Runnable work) {
            executor.execute(new FutureTask<>(Executors.callable(work)));
        }

        /** Unlike the JDK's scheduler, this drops delayed tasks: the clock may never reach them. */
        @Override
        public void shutdown() {
            synchronized (ManualTime.this) {
                pending.removeIf(task -> task.scheduler.equals(this));
                executor.shutdown();
                ManualTime.this.notifyAll();
            }
        }

        @Override
        public List<Runnable> shutdownNow() {
            shutdown();
            return executor.shutdownNow();
        }

        @Override
        public boolean isShutdown() {
            return executor.isShutdown();
        }

        @Override
        public boolean isTerminated() {
            return executor.isTerminated();
        }

        @Override
        public boolean awaitTermination(long timeout, TimeUnit unit) throws InterruptedException {
            return executor.awaitTermination(timeout, unit);
        }
    }
}
