package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.proto.Span;
import java.util.Map;
import java.util.TreeMap;

/**
 * How long a session with a model may get: what policy and the model allow, and what its parts have
 * room for where they are placed. Thread-safe.
 */
public final class ContextLimits {
    private volatile KvSizes last = new KvSizes(Placement.EMPTY, Map.of());

    /** The KV positions of each model's spans, in the largest cache that a span has. */
    private record KvSizes(Placement placement, Map<String, Map<Span, Integer>> cells) {
        static KvSizes of(Placement placement) {
            Map<String, Map<Span, Integer>> cells = new TreeMap<>();
            placement
                    .assignments()
                    .values()
                    .forEach(shards ->
                            shards.forEach(shard ->
                                    cells.computeIfAbsent(shard.modelId(), _ -> new TreeMap<>())
                                            .merge(shard.span(), shard.kvCells(), Math::max)));
            return new KvSizes(placement, cells);
        }
    }

    /** Most tokens of a prompt and its answer. */
    public int most(PoolState state, ModelRecord model) {
        KvSizes placed = last;
        if (placed.placement().generation() != state.placement().generation()) {
            placed = KvSizes.of(state.placement());
            last = placed;
        }
        int cells =
                Chains.cells(
                        model.manifest().blockCount(),
                        placed.cells().getOrDefault(model.id(), Map.of()));
        int allowed = state.contextLength(model);
        return cells == 0 ? allowed : Math.min(allowed, cells);
    }
}
