package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.Span;

/**
 * A shard on a worker.
 *
 * @param multiStage whether the worker can serve several stages of one route
 */
public record Replica(String workerId, boolean multiStage, AssignedShard shard) {

    Replica(PlanWorker worker, AssignedShard shard) {
        this(worker.id(), worker.mayHave(Capability.SEVERAL_STAGES), shard);
    }

    Replica(WorkerPresence worker, ShardStatus status) {
        this(
                worker.workerId(),
                worker.multiStage(),
                new AssignedShard(status.modelId(), status.span(), status.kvCells()));
    }

    public Span span() {
        return shard.span();
    }

    String modelId() {
        return shard.modelId();
    }

    HeldShard file() {
        return new HeldShard(modelId(), span());
    }
}
