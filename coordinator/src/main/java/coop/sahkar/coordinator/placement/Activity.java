package coop.sahkar.coordinator.placement;

import coop.sahkar.proto.Span;
import java.util.Map;

/**
 * What can make a step wait. Times are Unix milliseconds.
 *
 * @param shards the shards with running sessions or long cached chats
 * @param waitingSince by model id, when its present wait for those began
 * @param absences by model id, until when its absent workers are awaited
 */
record Activity(
        long nowMillis,
        Map<WorkerShard, Use> shards,
        Map<String, Long> waitingSince,
        Map<String, AbsenceGrace.Deadlines> absences) {

    static final Activity IDLE = new Activity(0, Map.of(), Map.of(), Map.of());

    /** Identifies one shard on one worker. */
    record WorkerShard(String worker, String model, Span span) {}

    /** A shard's sessions, and when one was last seen running. */
    record Use(boolean running, boolean longChat, long busyAtMillis) {
        static final Use NONE = new Use(false, false, 0);
    }

    Use of(Replica one) {
        return shards.getOrDefault(
                new WorkerShard(one.workerId(), one.modelId(), one.span()), Use.NONE);
    }

    long waitingSince(PlanModel model) {
        return waitingSince.getOrDefault(model.id(), nowMillis);
    }

    AbsenceGrace.Deadlines absence(PlanModel model) {
        return absences.getOrDefault(model.id(), AbsenceGrace.Deadlines.NONE);
    }
}
