package coop.sahkar.worker.agent;

import coop.sahkar.base.ModelFilter;
import coop.sahkar.proto.v1.AssignedShard;
import coop.sahkar.proto.v1.Assignment;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.function.Supplier;

/**
 * Removes from the coordinators' assignments every model that the donor does not allow, so that the
 * donor's choice holds whatever a coordinator sends. Thread-safe.
 */
final class AssignmentFilter {
    private final Supplier<Set<String>> storedModels;
    private final BiConsumer<String, Assignment> receiver;

    /** By coordinator. They are applied again when the filter changes. */
    private final Map<String, Assignment> latest = new LinkedHashMap<>();

    private ModelFilter filter;

    /**
     * @param storedModels returns the ids of the models on this worker's disk
     * @param receiver gets each coordinator's address and its filtered assignment
     */
    AssignmentFilter(
            ModelFilter filter,
            Supplier<Set<String>> storedModels,
            BiConsumer<String, Assignment> receiver) {
        this.filter = filter;
        this.storedModels = storedModels;
        this.receiver = receiver;
    }

    synchronized void onAssignment(String coordinator, Assignment assignment) {
        latest.put(coordinator, assignment);
        receiver.accept(coordinator, filtered(assignment));
    }

    synchronized void onDetached(String coordinator) {
        latest.remove(coordinator);
    }

    synchronized void setFilter(ModelFilter next) {
        if (!next.equals(filter)) {
            filter = next;
            latest.forEach((coordinator, assignment) ->
                    receiver.accept(coordinator, filtered(assignment)));
        }
    }

    /**
     * Only refused models are deleted. The files of one that is merely not listed stay until their
     * space is needed, so that a misspelt name does not cost hours of downloads.
     */
    private Assignment filtered(Assignment assignment) {
        Assignment.Builder kept =
                assignment.toBuilder()
                        .clearShards()
                        .addAllShards(allowed(assignment.getShardsList()))
                        .clearLastCopies()
                        .addAllLastCopies(
                                assignment.getLastCopiesList().stream()
                                        .filter(held -> filter.allows(held.getModelId()))
                                        .toList())
                        .addAllRemovedModels(
                                storedModels.get().stream().filter(filter::refuses).toList());
        if (assignment.hasPrefetches()) {
            kept.getPrefetchesBuilder()
                    .clearShards()
                    .addAllShards(allowed(assignment.getPrefetches().getShardsList()));
        }
        if (assignment.hasChecks()) {
            kept.getChecksBuilder()
                    .clearTasks()
                    .addAllTasks(
                            assignment.getChecks().getTasksList().stream()
                                    .filter(task -> filter.allows(task.getLayers().getModelId()))
                                    .toList());
        }
        return kept.build();
    }

    private List<AssignedShard> allowed(List<AssignedShard> shards) {
        return shards.stream()
                .filter(shard -> filter.allows(shard.getModelId()))
                .map(shard ->
                        filter.allows(shard.getDraft().getModelId())
                                ? shard
                                : shard.toBuilder().clearDraft().build())
                .toList();
    }
}
