package coop.sahkar.client.provider;

import coop.sahkar.proto.time.Time;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;

/**
 * A bounded blocking queue whose timeout runs on a given clock, for implementations of {@link
 * Answer#take}. Thread-safe.
 *
 * @param <E> the type of the elements
 */
public final class TimedQueue<E> {
    private final int capacity;
    private final Time time;
    private final Lock lock = new ReentrantLock();
    private final Condition changed = lock.newCondition();
    private final Queue<E> elements = new ArrayDeque<>();

    public TimedQueue(int capacity, Time time) {
        this.capacity = capacity;
        this.time = time;
    }

    /** Appends an element; false if the queue is full. */
    public boolean offer(E element) {
        lock.lock();
        try {
            if (elements.size() >= capacity) {
                return false;
            }
            elements.add(element);
            changed.signalAll();
            return true;
        } finally {
            lock.unlock();
        }
    }

    /** Appends an element, and blocks while the queue is full. */
    public void put(E element) throws InterruptedException {
        lock.lockInterruptibly();
        try {
            while (!offer(element)) {
                changed.await();
            }
        } finally {
            lock.unlock();
        }
    }

    /** Removes the first element; null if none arrives before the timeout. */
    public @Nullable E poll(Duration timeout) throws InterruptedException {
        lock.lockInterruptibly();
        try {
            if (elements.isEmpty() && timeout.compareTo(Duration.ZERO) > 0) {
                awaitElement(timeout);
            }
            changed.signalAll();
            return elements.poll();
        } finally {
            lock.unlock();
        }
    }

    private void awaitElement(Duration timeout) throws InterruptedException {
        Alarm alarm = new Alarm();
        Future<?> scheduled = time.timer().schedule(alarm, timeout.toNanos(), TimeUnit.NANOSECONDS);
        try {
            while (elements.isEmpty() && !alarm.fired) {
                changed.await();
            }
        } finally {
            scheduled.cancel(false);
        }
    }

    private final class Alarm implements Runnable {
        private boolean fired; // guarded by lock

        @Override
        public void run() {
            lock.lock();
            try {
                fired = true;
                changed.signalAll();
            } finally {
                lock.unlock();
            }
        }
    }
}
