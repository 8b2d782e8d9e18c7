package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.proto.Span;

/** One shard while a plan is made. Compared by identity. */
final class PlannedShard {
    private final WorkerAllocation load;
    private final ModelAllocation model;
    private final Span span;
    private final int kvCells;
    private final long bytes;
    private final long nanos;

    PlannedShard(WorkerAllocation load, ModelAllocation model, Span span, int kvCells) {
        this.load = load;
        this.model = model;
        this.span = span;
        this.kvCells = kvCells;
        this.bytes = model.costs().bytes(span, kvCells);
        this.nanos = model.costs().nanos(span, load);
    }

    WorkerAllocation load() {
        return load;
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

    /** Memory it takes. */
    long bytes() {
        return bytes;
    }

    /** Time of one token in it when its worker does nothing else. */
    long nanos() {
        return nanos;
    }

    /** Whether its worker reports that it serves it now. */
    boolean serving() {
        return load.serves(this);
    }

    /** Whether it is the same shard of the same worker. */
    boolean same(PlannedShard other) {
        return load == other.load && span.equals(other.span) && kvCells == other.kvCells;
    }

    AssignedShard assigned() {
        return new AssignedShard(model.id(), span, kvCells);
    }
}
