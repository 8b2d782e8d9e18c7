package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.memory.KvMode;
import java.util.List;
import java.util.SortedMap;
import java.util.stream.Stream;

/**
 * All inputs of the planner.
 *
 * @param workers the live workers, sorted by id
 * @param leaving workers that are shutting down: they get no new shards and keep theirs only until
 *     others serve them
 * @param models in order of priority for memory
 * @param current the active placement
 * @param kvPositions the target KV cache size of every shard
 * @param minKvPositions the smallest KV cache with which a model is still placed
 * @param distances the latencies between the workers
 * @param published all models, also those that get no memory now but are on the workers' disks
 */
public record PlanInput(
        List<PlanWorker> workers,
        List<PlanWorker> leaving,
        List<PlanModel> models,
        Placement current,
        int kvPositions,
        int minKvPositions,
        Distances distances,
        List<PlanModel> published) {
    public PlanInput {
        workers = List.copyOf(workers);
        leaving = List.copyOf(leaving);
        models = List.copyOf(models);
        published = List.copyOf(published);
    }

    /** Creates an input without latencies. */
    public PlanInput(
            List<PlanWorker> workers,
            List<PlanWorker> leaving,
            List<PlanModel> models,
            Placement current,
            int kvPositions,
            int minKvPositions) {
        this(
                workers,
                leaving,
                models,
                current,
                kvPositions,
                minKvPositions,
                Distances.NONE,
                models);
    }

    /** Returns a copy with these latencies. */
    public PlanInput withDistances(Distances known) {
        return new PlanInput(
                workers, leaving, models, current, kvPositions, minKvPositions, known, published);
    }

    /** Creates an input with no leaving workers. */
    public PlanInput(
            List<PlanWorker> workers,
            List<PlanModel> models,
            Placement current,
            int kvPositions,
            int minKvPositions) {
        this(workers, List.of(), models, current, kvPositions, minKvPositions);
    }

    /** True if all reporting workers can serve several stages of one route. */
    boolean supportsMultiStage() {
        return workers.stream()
                .filter(PlanWorker::reporting)
                .allMatch(worker -> worker.traits().has(Capability.SEVERAL_STAGES));
    }

    /** True if all workers have reported their state. */
    boolean allReporting() {
        return workers.stream().allMatch(PlanWorker::reporting);
    }

    /** Returns the input as it will be once the plan is carried out. */
    PlanInput afterApplying(Plan plan) {
        SortedMap<String, List<AssignedShard>> planned = plan.assignments();
        List<PlanWorker> serving =
                workers.stream()
                        .map(worker -> worker.serving(planned.getOrDefault(worker.id(), List.of())))
                        .toList();
        Placement placement = new Placement(current.generation() + 1, 0, planned);
        return new PlanInput(
                serving,
                leaving,
                models,
                placement,
                kvPositions,
                minKvPositions,
                distances,
                published);
    }

    /** True if any model reserves memory for a draft model. */
    boolean hasDrafts() {
        return models.stream().anyMatch(model -> model.draftBytes() > 0);
    }

    PlanInput withoutDrafts() {
        return withModels(models.stream().map(PlanModel::withoutDraft).toList());
    }

    /** Returns a copy without the workers' recent failures. */
    PlanInput ignoringFailures() {
        return withWorkers(workers.stream().map(PlanWorker::withoutFailures).toList());
    }

    /** Returns the KV modes that the reporting workers use by default. */
    List<KvMode> kvModes() {
        List<KvMode> modes =
                workers.stream()
                        .filter(PlanWorker::reporting)
                        .map(worker -> KvMode.usualFor(worker.traits()::has))
                        .distinct()
                        .toList();
        return modes.isEmpty() ? List.of(KvMode.LEGACY) : modes;
    }

    /** Returns the workers whose hours end soon. */
    List<PlanWorker> stoppingSoon() {
        return workers.stream().filter(worker -> worker.traits().stopsSoon()).toList();
    }

    /** Returns the input as it will be when those workers begin to leave. */
    PlanInput atScheduledStop() {
        return new PlanInput(
                workers.stream().filter(worker -> !worker.traits().stopsSoon()).toList(),
                Stream.concat(leaving.stream(), stoppingSoon().stream()).toList(),
                models,
                current,
                kvPositions,
                minKvPositions,
                distances,
                published);
    }

    PlanInput withModels(List<PlanModel> newModels) {
        return new PlanInput(
                workers,
                leaving,
                newModels,
                current,
                kvPositions,
                minKvPositions,
                distances,
                published);
    }

    /** True if the workers serve a complete chain of the model now. */
    boolean isServed(PlanModel model) {
        return Chains.minStages(
                        model.cuts().blockCount(),
                        workers.stream()
                                .flatMap(worker -> worker.serving().stream())
                                .filter(shard -> shard.modelId().equals(model.id()))
                                .map(AssignedShard::span)
                                .toList())
                > 0;
    }

    /**
     * Returns the bytes that a worker can download without evicting a model that is not loaded,
     * which only its disk keeps ready.
     */
    long spareDiskBytes(PlanWorker worker) {
        long stored = 0;
        boolean holdsUnloaded = false;
        for (HeldShard shard :
                published.size() == models.size() ? List.<HeldShard>of() : worker.onDisk()) {
            for (PlanModel model : published) {
                if (model.id().equals(shard.modelId()) && model.cuts().allow(shard.span())) {
                    stored += model.footprint().weightBytes(shard.span());
                    holdsUnloaded |=
                            models.stream().noneMatch(loaded -> loaded.id().equals(model.id()));
                }
            }
        }
        return holdsUnloaded && worker.diskBytes() > 0
                ? worker.diskBytes() - stored
                : Long.MAX_VALUE;
    }

    PlanInput withWorkers(List<PlanWorker> newWorkers) {
        return new PlanInput(
                newWorkers,
                leaving,
                models,
                current,
                kvPositions,
                minKvPositions,
                distances,
                published);
    }
}
