package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.deploy.lab.common.EventScheduler;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;

/**
 * The network path between one worker and one coordinator; "up" is towards the coordinator. A
 * stream preserves order. Messages sent while a direction is cut arrive after it heals, or never if
 * the stream broke in the meantime. Assignments may also be duplicated or delayed, because a worker
 * receives them from several coordinators on independent streams.
 */
final class ControlPath {
    /**
     * More queued messages than this in one direction violate the invariant that queues are
     * bounded.
     */
    static final int MAX_QUEUED = 512;

    private static final long KEEP_ALIVE_MILLIS = 20_000;
    private static final int JITTER_MILLIS = 20;

    final VirtualWorker worker;
    final VirtualCoordinator coordinator;
    private final EventScheduler scheduler;
    private final SeededRandom random;
    private final int latencyMillis;
    private final Direction up = new Direction();
    private final Direction down = new Direction();

    /** The newest stream that the worker opened. */
    long stream;

    /** Whether the worker has received the welcome message on that stream. */
    boolean welcomed;

    /** The stream that the coordinator considers open; 0 for none. */
    long admittedStream;

    long admittedAtMillis;

    /** The worker's lease at the coordinator. */
    long lease;

    /** Whether the worker announced on the open stream that it is draining. */
    boolean draining;

    /** The last assignment sent on the open stream. */
    @org.jspecify.annotations.Nullable Object lastAssignment;

    /**
     * The prefetches last sent on the admitted stream; null if this coordinator has sent none as
     * leader.
     */
    @org.jspecify.annotations.Nullable List<HeldShard> lastPrefetches;

    private final class Direction {
        private final Deque<Runnable> queued = new ArrayDeque<>();
        private int cuts;
        private int cutNumber;
        private long lastArrivalMillis;

        void send(Runnable deliver, long extraMillis) {
            if (cuts > 0) {
                queued.addLast(deliver);
                return;
            }
            long arrival = scheduler.now() + latencyMillis + random.below(JITTER_MILLIS);
            if (extraMillis > 0) {
                scheduler.at(arrival + extraMillis, deliver);
                return;
            }
            lastArrivalMillis = Math.max(arrival, lastArrivalMillis);
            scheduler.at(lastArrivalMillis, deliver);
        }

        void cut() {
            cuts++;
            int number = ++cutNumber;
            scheduler.after(KEEP_ALIVE_MILLIS, () -> breakIfStillCut(number));
        }

        private void breakIfStillCut(int number) {
            if (cuts > 0 && number == cutNumber) {
                breakStream();
            }
        }

        void heal() {
            cuts = Math.max(0, cuts - 1);
            if (cuts == 0) {
                Deque<Runnable> waiting = new ArrayDeque<>(queued);
                queued.clear();
                waiting.forEach(deliver -> send(deliver, 0));
            }
        }
    }

    ControlPath(
            VirtualWorker worker,
            VirtualCoordinator coordinator,
            EventScheduler scheduler,
            SeededRandom random) {
        this.worker = worker;
        this.coordinator = coordinator;
        this.scheduler = scheduler;
        this.random = random;
        this.latencyMillis = (int) random.logUniform(1, 120);
    }

    void sendUp(Runnable deliver) {
        up.send(deliver, 0);
    }

    void sendDown(Runnable deliver) {
        down.send(() -> worker.runWhenUnpaused(deliver), 0);
    }

    /** Like {@link #sendDown}, but the message may be duplicated or reordered. */
    void sendDownUnreliably(Runnable deliver) {
        Runnable awake = () -> worker.runWhenUnpaused(deliver);
        if (random.happens(0.03)) {
            down.send(awake, 1 + random.below(3000));
        }
        down.send(awake, random.happens(0.03) ? 1 + random.below(3000) : 0);
    }

    void cutUp() {
        up.cut();
    }

    void cutDown() {
        down.cut();
    }

    void healUp() {
        up.heal();
    }

    void healDown() {
        down.heal();
    }

    /** The one-way latency. */
    int latencyMillis() {
        return latencyMillis;
    }

    /** Whether messages pass in both directions. */
    boolean isConnected() {
        return up.cuts == 0 && down.cuts == 0;
    }

    int queuedCount() {
        return up.queued.size() + down.queued.size();
    }

    /** Breaks the stream and notifies both ends. */
    void breakStream() {
        up.queued.clear();
        down.queued.clear();
        long brokenStream = stream;
        coordinator.onStreamClosed(this, admittedStream);
        worker.runWhenUnpaused(() -> worker.control().onStreamBroken(this, brokenStream));
    }
}
