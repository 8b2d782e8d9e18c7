package coop.sahkar.coordinator.liveness;

import coop.sahkar.coordinator.cost.Pipeline;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.DraftChoice;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import java.util.List;
import java.util.Map;

/** Tells where a draft model gains: at a head that is far from a worker with later layers. */
public record DistantHeads(PoolState state, LatencyTable latencies, long nowMillis) {
    /** Only measured links count, by their lowest latency, which no short load raises. */
    public boolean isDistant(String workerId, AssignedShard head) {
        return latencies.of(workerId, nowMillis).entrySet().stream()
                .filter(link -> link.getValue() != LatencyTable.UNREACHABLE)
                .map(Map.Entry::getKey)
                .filter(peer ->
                        state.placement().of(peer).stream()
                                .anyMatch(shard ->
                                        shard.modelId().equals(head.modelId())
                                                && shard.span().first() >= head.span().end()))
                .anyMatch(peer ->
                        latencies.steadyMicros(workerId, peer, nowMillis) >= Pipeline.LOCAL_MICROS);
    }

    /** Returns the hub references of the draft models that the pool lacks for such heads. */
    public List<String> missingDraftModels() {
        return state.models().values().stream()
                .flatMap(model ->
                        DraftChoice.toAdd(state, model).filter(_ -> hasDistantHead(model)).stream())
                .map(DraftChoice.BuiltIn::reference)
                .distinct()
                .toList();
    }

    private boolean hasDistantHead(ModelRecord model) {
        return state.placement().assignments().entrySet().stream()
                .anyMatch(worker ->
                        worker.getValue().stream()
                                .anyMatch(shard ->
                                        shard.modelId().equals(model.id())
                                                && shard.span().isHead()
                                                && isDistant(worker.getKey(), shard)));
    }
}
