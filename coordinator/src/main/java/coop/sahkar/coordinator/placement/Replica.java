package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.proto.Span;

/** A shard on a worker. */
public record Replica(String workerId, AssignedShard shard) {

    Replica(PlanWorker worker, AssignedShard shard) {
        this(worker.id(), shard);
    }

    Replica(WorkerPresence worker, ShardStatus status) {
        this(
                worker.workerId(),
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
