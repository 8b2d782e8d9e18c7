package coop.sahkar.worker.engine.session;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.Ticket;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.IntStream;

/**
 * The workers that a session's stage depends on and has lost: at most its neighbours and the head.
 */
final class LostPeers {
    private final Set<String> workers = new TreeSet<>();
    private long firstNanos;

    /** True if the worker is the stage's neighbour, the head or, for the head itself, the tail. */
    static boolean dependsOn(Ticket route, int stage, String workerId) {
        RouteStage farEnd = stage == 0 ? route.tail() : route.head();
        int from = Math.max(0, stage - 1);
        int end = Math.min(route.stages().size(), stage + 2);
        return farEnd.workerId().equals(workerId)
                || IntStream.range(from, end)
                        .filter(neighbour -> neighbour != stage)
                        .anyMatch(neighbour ->
                                route.stages().get(neighbour).workerId().equals(workerId));
    }

    /** Records a loss; false if it was already known. */
    boolean add(String workerId, long nowNanos) {
        if (workers.isEmpty()) {
            firstNanos = nowNanos;
        }
        return workers.add(workerId);
    }

    /** True if the first loss was more than {@code nanos} ago. */
    boolean olderThan(long nowNanos, long nanos) {
        return !workers.isEmpty() && nowNanos - firstNanos > nanos;
    }

    /** Clears the losses when the session moves to a new route. */
    void clear() {
        workers.clear();
    }
}
