package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.proto.Span;

/** One shard on one worker during planning. Compared by identity. */
final class PlannedShard {
    private final WorkerAllocation worker;
    private final ModelAllocation model;
    private final Span span;
    private final int kvCells;
    private final long memoryBytes;
    private final long tokenNanos;

    PlannedShard(WorkerAllocation worker, ModelAllocation model, Span span, int kvCells) {
        this.worker = worker;
        this.model = model;
        this.span = span;
        this.kvCells = kvCells;
        this.memoryBytes = model.costs().memoryBytes(span, kvCells, worker);
        this.tokenNanos = (long) model.costs().time(span, kvCells, worker).busy();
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

    /** True if the active placement does not have it. */
    boolean isNew() {
        return !model.wasAssigned(worker, span, kvCells);
    }

    /** True if its worker reports serving it. */
    boolean isServing() {
        return worker.serves(this);
    }

    /**
     * True if its model's primary chain does without it, so that another model may take its memory.
     */
    boolean isSpare() {
        return model.primary().isEmpty()
                ? model.replicaCount(span) > 1
                : !model.primary().contains(this);
    }

    /** True if both have the same worker, span and KV cache size. */
    boolean sameAs(PlannedShard other) {
        return worker == other.worker && span.equals(other.span) && kvCells == other.kvCells;
    }

    AssignedShard toAssignedShard() {
        return new AssignedShard(model.id(), span, kvCells);
    }
}
