package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.cost.StageTime;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.proto.Span;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** One shard on one worker during planning. Compared by identity. */
final class PlannedShard {
    private final WorkerAllocation worker;
    private final ModelAllocation model;
    private final Span span;
    private final int kvCells;
    private final long tokenNanos;
    private long memoryBytes;
    private int finalCells;

    PlannedShard(WorkerAllocation worker, ModelAllocation model, Span span, int kvCells) {
        this.worker = worker;
        this.model = model;
        this.span = span;
        this.kvCells = kvCells;
        this.memoryBytes = model.costs().memoryBytes(span, kvCells, worker);
        StageTime time = model.costs().time(span, kvCells, worker);
        this.tokenNanos = (long) model.costs().busyNanos(span, time);
        this.finalCells = kvCells;
    }

    WorkerAllocation worker() {
        return worker;
    }

    ModelAllocation model() {
        return model;
    }

    Span span() {
        return span;
    }

    int kvCells() {
        return kvCells;
    }

    long memoryBytes() {
        return memoryBytes;
    }

    /** Returns its time per token on an otherwise idle worker. */
    long tokenNanos() {
        return tokenNanos;
    }

    /** Returns its entry in the active placement, whose cache may be larger; null if it is new. */
    @Nullable AssignedShard active() {
        return worker.assigned(model, span, kvCells);
    }

    /** True if its worker reports serving it. */
    boolean isServing() {
        AssignedShard active = active();
        return active != null && worker.spec().serves(active);
    }

    /** True if its model does without it, so that another model may take its memory. */
    boolean isSpare() {
        if (!model.primary().isEmpty()) {
            return !model.primary().contains(this);
        }
        List<PlannedShard> earlier = model.shards().subList(0, model.shards().indexOf(this));
        return earlier.stream().anyMatch(other -> other.span.equals(span)) && !model.isCovered();
    }

    /** Gives it a larger KV cache than the planned one, unless its worker lacks the memory. */
    void enlarge(int cells) {
        long extra = model.costs().memoryBytes(span, cells, worker) - memoryBytes;
        if (extra <= worker.freeBytes() || !worker.isReporting()) {
            worker.reserve(extra);
            memoryBytes += extra;
            finalCells = cells;
        }
    }

    Replica replica() {
        return new Replica(worker.spec(), new AssignedShard(model.id(), span, finalCells));
    }

    static List<Replica> replicas(List<PlannedShard> shards) {
        return shards.stream().map(PlannedShard::replica).toList();
    }
}
