package coop.sahkar.worker.engine;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.Ticket;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.IntStream;

/** Which workers that a session needs were lost on its route: neighbours and head at most. */
final class LostPeers {
    private final Set<String> workers = new TreeSet<>();
    private long firstNanos;

    /** Whether a stage of a route needs a worker: its neighbours, the head, and the head's tail. */
    static boolean matters(Ticket route, int stage, String workerId) {
        RouteStage farEnd = stage == 0 ? route.tail() : route.head();
        int from = Math.max(0, stage - 1);
        int end = Math.min(route.stages().size(), stage + 2);
        return farEnd.workerId().equals(workerId)
                || IntStream.range(from, end)
                        .filter(near -> near != stage)
                        .anyMatch(near -> route.stages().get(near).workerId().equals(workerId));
    }

    /** Whether that one was not lost before. */
    boolean add(String workerId, long nowNanos) {
        if (workers.isEmpty()) {
            firstNanos = nowNanos;
        }
        return workers.add(workerId);
    }

    /** Whether the first was lost longer ago than that. */
    boolean olderThan(long nowNanos, long nanos) {
        return !workers.isEmpty() && nowNanos - firstNanos > nanos;
    }

    /** The session goes another way. */
    void clear() {
        workers.clear();
    }
}
