package coop.sahkar.coordinator.placement;

import com.google.common.collect.ImmutableMap;
import com.google.common.collect.ImmutableSet;
import java.util.Map;
import java.util.Set;

/**
 * What an attempt at a plan must avoid, because an earlier attempt for the same input fell short.
 *
 * @param memoryLimits the bytes that a new shard of a primary chain may take
 * @param imageModels the ids of the models that get only workers which can serve images
 * @param blockedReloads the ids of the models whose reload waits for another model's handover
 */
record PlanConstraints(
        Map<Holder, Long> memoryLimits, Set<String> imageModels, Set<String> blockedReloads) {
    static final PlanConstraints NONE = new PlanConstraints(Map.of(), Set.of(), Set.of());

    /** A model on a worker. */
    record Holder(String modelId, String workerId) {}

    long memoryLimit(String modelId, String workerId) {
        return memoryLimits.getOrDefault(new Holder(modelId, workerId), Long.MAX_VALUE);
    }

    /** Rules out this shard, and larger ones of its model on its worker. */
    PlanConstraints excluding(PlannedShard shard) {
        Holder holder = new Holder(shard.model().id(), shard.worker().id());
        return new PlanConstraints(
                ImmutableMap.<Holder, Long>builder()
                        .putAll(memoryLimits)
                        .put(holder, shard.memoryBytes() - 1)
                        .buildKeepingLast(),
                imageModels,
                blockedReloads);
    }

    PlanConstraints requiringImages(String modelId) {
        return new PlanConstraints(memoryLimits, plus(imageModels, modelId), blockedReloads);
    }

    PlanConstraints blockingReload(String modelId) {
        return new PlanConstraints(memoryLimits, imageModels, plus(blockedReloads, modelId));
    }

    private static Set<String> plus(Set<String> ids, String id) {
        return ImmutableSet.<String>builder().addAll(ids).add(id).build();
    }
}
