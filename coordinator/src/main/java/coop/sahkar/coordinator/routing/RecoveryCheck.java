package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.liveness.PoolScale;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.Reach;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.PoolState;
import java.util.List;
import java.util.Map;
import java.util.function.Function;

/**
 * Decides whether the pool is about to change how it serves a model, so that waiting is worthwhile.
 * Pure.
 *
 * <p>That is the case while the active placement relies on a worker that is offline or silent, or
 * on a shard that is not served yet: either a new placement is due, or a worker is downloading or
 * loading. It is not the case if the last plan found no capacity for the model, or if all is well.
 */
final class RecoveryCheck {
    /** The number of reports a worker may miss before a new placement is expected. */
    private static final int MAX_MISSED_REPORTS = 2;

    private RecoveryCheck() {}

    /**
     * True if recovery is in progress for the model.
     *
     * @param liveness returns a worker's status by id
     * @param shortfall why the model cannot be fully placed; empty if it can
     */
    static boolean isRecovering(
            PoolState state,
            String modelId,
            Function<String, WorkerPresence> liveness,
            String shortfall,
            long nowMillis) {
        if (!shortfall.isEmpty()) {
            return false;
        }
        long maxSilenceMillis =
                (long) MAX_MISSED_REPORTS * PoolScale.of(state).reportMillis(state.policy());
        for (Map.Entry<String, List<AssignedShard>> assigned :
                state.placement().assignments().entrySet()) {
            List<AssignedShard> shards =
                    assigned.getValue().stream().filter(s -> s.modelId().equals(modelId)).toList();
            if (shards.isEmpty()) {
                continue;
            }
            WorkerPresence worker = liveness.apply(assigned.getKey());
            boolean settled =
                    worker.state() == State.CONNECTED
                            && worker.reach() != Reach.TESTING
                            && nowMillis - worker.lastHeardMillis() <= maxSilenceMillis
                            && shards.stream().allMatch(shard -> isSettled(worker, shard));
            if (!settled) {
                return true;
            }
        }
        return false;
    }

    /**
     * True if the shard is served, or has failed, which the planner has already taken into account.
     */
    private static boolean isSettled(WorkerPresence worker, AssignedShard assigned) {
        return worker.shards().stream()
                .filter(shard -> shard.modelId().equals(assigned.modelId()))
                .filter(shard -> shard.span().equals(assigned.span()))
                .anyMatch(shard -> shard.serving() || shard.phase() == ShardStatus.Phase.FAILED);
    }
}
