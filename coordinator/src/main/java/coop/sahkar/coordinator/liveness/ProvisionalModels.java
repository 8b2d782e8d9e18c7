package coop.sahkar.coordinator.liveness;

import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.proto.Span;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;

/**
 * The models that publishers have announced and are still reading, with the shards that workers
 * download meanwhile. Soft state that the publishers renew. Thread-safe.
 */
public final class ProvisionalModels {
    public static final int MAX_MODELS = 4;

    /** An announcement is forgotten unless it is renewed within this time. */
    public static final long TIMEOUT_MILLIS = 90_000;

    private final Map<String, Lease> leases = new LinkedHashMap<>();

    /**
     * An announced model.
     *
     * @param model the record that it would have; its manifest has no checksums
     * @param spans the shards to download, by worker id
     * @param plannedWorkers the ids of all workers at the time when the shards were chosen
     */
    public record Entry(
            ModelRecord model, SortedMap<String, List<Span>> spans, List<String> plannedWorkers) {}

    private record Lease(Entry entry, long expiresAtMillis) {}

    /** Adds or renews a model; false if there are too many. */
    public synchronized boolean put(Entry entry, long nowMillis) {
        if (leases.size() >= MAX_MODELS && !leases.containsKey(entry.model().id())) {
            return false;
        }
        leases.put(entry.model().id(), new Lease(entry, nowMillis + TIMEOUT_MILLIS));
        return true;
    }

    public synchronized Optional<Entry> find(String modelId) {
        return Optional.ofNullable(leases.get(modelId)).map(Lease::entry);
    }

    /** Forgets the expired and the published models, and returns the others. */
    public synchronized List<Entry> prune(PoolState state, long nowMillis) {
        leases.values()
                .removeIf(lease ->
                        nowMillis >= lease.expiresAtMillis()
                                || isPublished(lease.entry().model(), state));
        return leases.values().stream().map(Lease::entry).toList();
    }

    /**
     * True if the pool has this file, or a version with tensors of the same sizes. Workers probably
     * have most of those already, which only the checksums can tell.
     */
    public static boolean isPublished(ModelRecord model, PoolState state) {
        return state.models().values().stream()
                .anyMatch(other ->
                        hasSameFile(other, model)
                                || (other.manifest().name().equals(model.manifest().name())
                                        && tensorSizes(other).equals(tensorSizes(model))));
    }

    private static boolean hasSameFile(ModelRecord one, ModelRecord other) {
        return one.manifest().fileBytes() == other.manifest().fileBytes()
                && !Collections.disjoint(one.sources(), other.sources());
    }

    private static List<Long> tensorSizes(ModelRecord model) {
        return model.manifest().tensors().stream().map(ModelManifest.Tensor::bytes).toList();
    }
}
