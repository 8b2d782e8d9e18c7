package coop.sahkar.coordinator.liveness;

import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.WorkerStandings;
import coop.sahkar.proto.ModelDefaults;
import coop.sahkar.proto.ReasoningSupport;
import java.util.Collection;
import java.util.Comparator;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * Derives a model's reasoning settings from its heads' reports, since only a head has the chat
 * template. The leader stores them with the model's defaults, so that they also hold while the
 * model is not loaded. Pure.
 */
public final class ModelReasoning {
    private ModelReasoning() {}

    /**
     * Returns the settings that the reports add to the stored ones, or change.
     *
     * @param holders the workers that have shards of the model
     */
    public static SortedMap<String, String> changes(
            ModelRecord model, Collection<WorkerPresence> holders, WorkerStandings standings) {
        Map<String, String> stored = ModelDefaults.pairs(model.defaults());
        // A guest's worker can report a first value but not change it: each change is recorded.
        boolean isKnown = stored.containsKey(ModelDefaults.REASONING_SUPPORT);
        Optional<ReasoningSupport> reported =
                holders.stream()
                        .filter(worker -> !isKnown || !standings.isStranger(worker.workerId()))
                        .flatMap(worker -> worker.shards().stream())
                        .filter(shard -> shard.modelId().equals(model.id()))
                        .flatMap(shard -> Stream.ofNullable(shard.reasoning()))
                        .max(Comparator.naturalOrder());
        SortedMap<String, String> changes = new TreeMap<>();
        if (reported.isEmpty()) {
            return changes;
        }
        if (reported.get() != ModelDefaults.reasoningSupport(stored)) {
            changes.put(ModelDefaults.REASONING_SUPPORT, reported.get().wireName());
        }
        if (reported.get() != ReasoningSupport.NONE
                && model.phase().isIncomplete()
                && !stored.containsKey(ModelDefaults.AUTO_REASONING)) {
            changes.put(ModelDefaults.AUTO_REASONING, "on");
        }
        return changes;
    }
}
