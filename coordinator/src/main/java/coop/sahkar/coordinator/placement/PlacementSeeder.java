package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.state.AssignedShard;
import java.util.List;
import java.util.Map;

/**
 * Seeds a plan with the active placement, for the workers that are present and can still hold their
 * shards.
 */
final class PlacementSeeder {
    private final PlanInput input;
    private final WorkerRoster roster;
    private final Map<String, ModelAllocation> models;

    /**
     * Creates a seeder for one plan.
     *
     * @param models by id, sorted by id
     */
    PlacementSeeder(PlanInput input, WorkerRoster roster, Map<String, ModelAllocation> models) {
        this.input = input;
        this.roster = roster;
        this.models = models;
    }

    /** Assigns every worker the shards it already has. */
    void seed() {
        markAvailability(input, models);
        SortedMapCursor<List<AssignedShard>> current =
                new SortedMapCursor<>(input.current().assignments());
        for (WorkerAllocation worker : roster.all()) {
            List<AssignedShard> assigned = current.seek(worker.id());
            if (assigned != null) {
                seed(worker, assigned, true);
                seed(worker, assigned, false);
            }
        }
        roster.leaving().forEach(this::seedLeaving);
        models.values().forEach(ModelAllocation::markInitial);
        models.values().forEach(PlacementSeeder::dropTextOnlyShards);
    }

    /** Records in each model which layers workers serve or have on disk. */
    static void markAvailability(PlanInput input, Map<String, ModelAllocation> models) {
        input.workers().forEach(worker -> markAvailability(worker, models));
        input.leaving().forEach(worker -> markAvailability(worker, models));
    }

    private static void markAvailability(PlanWorker worker, Map<String, ModelAllocation> models) {
        for (AssignedShard served : worker.serving()) {
            ModelAllocation model = models.get(served.modelId());
            if (model != null) {
                model.markServed(served.span());
            }
        }
        for (HeldShard held : worker.onDisk()) {
            ModelAllocation model = models.get(held.modelId());
            if (model != null) {
                model.markStored(held.span());
            }
        }
    }

    /**
     * Records what a leaving worker still serves. Shards it was already told to drop are not
     * restored.
     */
    private void seedLeaving(WorkerAllocation worker) {
        for (AssignedShard shard : input.current().of(worker.id())) {
            ModelAllocation model = models.get(shard.modelId());
            if (model != null && worker.serves(shard.modelId(), shard.span())) {
                model.addLeaving(new PlannedShard(worker, model, shard.span(), shard.kvCells()));
            }
        }
    }

    /**
     * Restores a worker's serving or not yet serving shards. A serving shard is kept despite
     * earlier failures. A disconnected worker keeps its shards without a memory check, because its
     * GPU memory is unknown until it reports again.
     */
    private void seed(WorkerAllocation worker, List<AssignedShard> assigned, boolean serving) {
        for (AssignedShard shard : assigned) {
            ModelAllocation model = models.get(shard.modelId());
            boolean matchesPass =
                    model != null && worker.serves(shard.modelId(), shard.span()) == serving;
            if (model != null
                    && matchesPass
                    && model.spec().cuts().allow(shard.span())
                    && (serving || worker.mayKeep(model, shard.span()))
                    && (!worker.isReporting()
                            || model.costs().memoryBytes(shard.span(), shard.kvCells(), worker)
                                    <= worker.freeBytes())) {
                model.assign(worker, shard.span(), shard.kvCells());
            }
        }
    }

    private static void dropTextOnlyShards(ModelAllocation model) {
        if (model.requiresImageSupport()) {
            model.shards().stream()
                    .filter(shard -> !shard.worker().supportsImages(shard.span()))
                    .toList()
                    .forEach(model::remove);
        }
    }
}
