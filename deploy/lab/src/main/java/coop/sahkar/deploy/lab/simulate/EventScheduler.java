package coop.sahkar.deploy.lab.simulate;

import java.util.PriorityQueue;

/**
 * The simulation's event queue and virtual clock. Events run in time order; ties run in the order
 * in which they were scheduled.
 */
final class EventScheduler {
    private final PriorityQueue<Entry> entries = new PriorityQueue<>();
    private long nowMillis;
    private long nextOrder;
    private long eventCount;

    private record Entry(long atMillis, long order, Runnable action) implements Comparable<Entry> {
        @Override
        public int compareTo(Entry other) {
            int byTime = Long.compare(atMillis, other.atMillis);
            return byTime != 0 ? byTime : Long.compare(order, other.order);
        }
    }

    /** Starts the clock at a given time, so that no code can rely on it starting at 0. */
    EventScheduler(long startMillis) {
        this.nowMillis = startMillis;
    }

    long nowMillis() {
        return nowMillis;
    }

    /** The number of events run so far. */
    long eventCount() {
        return eventCount;
    }

    void at(long millis, Runnable action) {
        entries.add(new Entry(Math.max(nowMillis, millis), nextOrder++, action));
    }

    void after(long millis, Runnable action) {
        at(nowMillis + millis, action);
    }

    /** Runs an action every {@code millis}, forever. */
    void every(long millis, Runnable action) {
        after(
                millis,
                () -> {
                    action.run();
                    every(millis, action);
                });
    }

    /**
     * Runs the next event if it is due before {@code endMillis}; otherwise advances the clock to
     * that time and returns false.
     */
    boolean step(long endMillis) {
        Entry next = entries.peek();
        if (next == null || next.atMillis() >= endMillis) {
            nowMillis = endMillis;
            return false;
        }
        entries.poll();
        nowMillis = next.atMillis();
        eventCount++;
        next.action().run();
        return true;
    }
}
