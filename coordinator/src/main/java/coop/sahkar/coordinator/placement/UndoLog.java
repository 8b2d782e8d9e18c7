package coop.sahkar.coordinator.placement;

import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.List;

/** Records tentative shard assignments and evictions so that they can be rolled back. */
final class UndoLog {
    private final List<PlannedShard> assigned = new ArrayList<>();
    private final List<PlannedShard> evicted = new ArrayList<>();

    PlannedShard assign(ModelAllocation model, WorkerAllocation worker, Span span, int kvCells) {
        assigned.add(model.assign(worker, span, kvCells));
        return assigned.getLast();
    }

    void evict(PlannedShard shard) {
        shard.model().remove(shard);
        evicted.add(shard);
    }

    /** Reverts all recorded changes. */
    void undo() {
        assigned.reversed().forEach(shard -> shard.model().remove(shard));
        evicted.reversed().forEach(shard -> shard.model().add(shard));
        assigned.clear();
        evicted.clear();
    }
}
