package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.proto.Span;
import java.util.Map;
import java.util.TreeMap;

/**
 * Computes a model's effective context length: the limit of the policy and the model, capped by the
 * KV caches of its placed shards. Thread-safe.
 */
public final class ContextLimits {
    private volatile KvSizes cached = new KvSizes(Placement.EMPTY, Map.of());

    /** The largest KV cache of each span, in positions, by model id. */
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

    /**
     * Returns the maximum number of prompt and completion tokens.
     *
     * @param shortContexts the last plan's, which also tell what a load would give an unloaded
     *     model
     */
    public int maxTokens(
            PoolState state, ModelRecord model, Map<String, Target.ShortContext> shortContexts) {
        KvSizes sizes = cached;
        if (sizes.placement().generation() != state.placement().generation()) {
            sizes = KvSizes.of(state.placement());
            cached = sizes;
        }
        int cells =
                Chains.maxKvCells(
                        model.manifest().blockCount(),
                        sizes.cells().getOrDefault(model.id(), Map.of()));
        int allowed = state.contextLength(model);
        Target.ShortContext planned = shortContexts.get(model.id());
        int available = cells == 0 && planned != null ? planned.tokens() : cells;
        return available == 0 ? allowed : Math.min(allowed, available);
    }
}
