package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

/** The memory that placed models occupy. Replicas are not counted: a new model evicts them. */
public final class PlacedMemory {
    private PlacedMemory() {}

    /** Bytes by model id, for the models that have a shard assigned. */
    public static SortedMap<String, Long> byModel(PoolState state) {
        SortedMap<String, SortedMap<Span, Integer>> kvCells = new TreeMap<>();
        for (List<AssignedShard> shards : state.placement().assignments().values()) {
            for (AssignedShard shard : shards) {
                kvCells.computeIfAbsent(shard.modelId(), _ -> new TreeMap<>())
                        .merge(shard.span(), shard.kvCells(), Math::max);
            }
        }
        SortedMap<String, Long> bytes = new TreeMap<>();
        kvCells.forEach((id, spans) -> {
            ModelRecord model = state.models().get(id);
            if (model != null) {
                spans.forEach((span, cells) ->
                        bytes.merge(
                                id,
                                model.footprint().memoryBytes(span, cells, KvMode.F16),
                                Long::sum));
            }
        });
        return bytes;
    }
}
