package coop.sahkar.coordinator.placement;

import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.List;

/** Changes that can be taken back: shards given and evicted while something is tried. */
final class UndoLog {
    private final List<PlannedShard> given = new ArrayList<>();
    private final List<PlannedShard> evicted = new ArrayList<>();

    void give(ModelAllocation holding, WorkerAllocation load, Span span, int kvCells) {
        given.add(holding.give(load, span, kvCells));
    }

    void evict(PlannedShard shard) {
        shard.model().take(shard);
        evicted.add(shard);
    }

    /** Makes it as if nothing had been tried. */
    void undo() {
        given.reversed().forEach(shard -> shard.model().take(shard));
        evicted.reversed().forEach(shard -> shard.model().put(shard));
        given.clear();
        evicted.clear();
    }
}
