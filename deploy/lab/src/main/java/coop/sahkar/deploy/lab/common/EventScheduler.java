package coop.sahkar.deploy.lab.common;

import java.util.PriorityQueue;

/**
 * A simulation's event queue and virtual clock. Events run in time order; ties run in the order in
 * which they were scheduled. The unit of time is the caller's.
 */
public final class EventScheduler {
    private final PriorityQueue<Entry> entries = new PriorityQueue<>();
    private long now;
    private long nextOrder;
    private long eventCount;

    private record Entry(long time, long order, Runnable action) implements Comparable<Entry> {
        @Override
        public int compareTo(Entry other) {
            int byTime = Long.compare(time, other.time);
            return byTime != 0 ? byTime : Long.compare(order, other.order);
        }
    }

    /** Starts the clock at a given time, so that no code can rely on it starting at 0. */
    public EventScheduler(long start) {
        this.now = start;
    }

    public long now() {
        return now;
    }

    /** The number of events run so far. */
    public long eventCount() {
        return eventCount;
    }

    public void at(long ticks, Runnable action) {
        entries.add(new Entry(Math.max(now, ticks), nextOrder++, action));
    }

    public void after(long ticks, Runnable action) {
        at(now + ticks, action);
    }

    /** Runs an action every {@code ticks}, forever. */
    public void every(long ticks, Runnable action) {
        after(
                ticks,
                () -> {
                    action.run();
                    every(ticks, action);
                });
    }

    /**
     * Runs the next event if it is due before {@code end}; otherwise advances the clock to that
     * time and returns false.
     */
    public boolean step(long end) {
        Entry next = entries.peek();
        if (next == null || next.time() >= end) {
            now = end;
            return false;
        }
        entries.poll();
        now = next.time();
        eventCount++;
        next.action().run();
        return true;
    }
}
