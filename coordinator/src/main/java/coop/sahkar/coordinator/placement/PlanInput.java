package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.proto.memory.KvMode;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.BiPredicate;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;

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
 * @param untuned the ids of the models that do not move for speed now
 */
public record PlanInput(
        List<PlanWorker> workers,
        List<PlanWorker> leaving,
        List<PlanModel> models,
        Placement current,
        int kvPositions,
        int minKvPositions,
        Distances distances,
        List<PlanModel> published,
        Set<String> untuned) {

    /** In a larger pool, some worker is always arriving or leaving. */
    private static final int MAX_QUIET_WORKERS = 24;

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
                models,
                Set.of());
    }

    /** Returns a copy with these latencies. */
    public PlanInput withDistances(Distances known) {
        return new PlanInput(
                workers,
                leaving,
                models,
                current,
                kvPositions,
                minKvPositions,
                known,
                published,
                untuned);
    }

    /** True if all workers have reported their state. */
    boolean allReporting() {
        return workers.stream().allMatch(PlanWorker::reporting);
    }

    boolean hasConstantChurn() {
        return workers.size() > MAX_QUIET_WORKERS;
    }

    PlanInput withUntuned(Set<String> ids) {
        return new PlanInput(
                workers,
                leaving,
                models,
                current,
                kvPositions,
                minKvPositions,
                distances,
                published,
                ids);
    }

    PlanInput withoutDrafts() {
        return withModels(models.stream().map(model -> model.withDraftBytes(0)).toList());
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

    /** Returns the input as it will be when the workers whose hours end soon begin to leave. */
    PlanInput atScheduledStop() {
        List<PlanWorker> staying = new ArrayList<>();
        List<PlanWorker> going = new ArrayList<>(leaving);
        workers.forEach(worker -> (worker.traits().stopsSoon() ? going : staying).add(worker));
        return with(staying, going, models);
    }

    PlanInput withModels(List<PlanModel> newModels) {
        return with(workers, leaving, newModels);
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

    PlanInput mapWorkers(UnaryOperator<PlanWorker> change) {
        return with(
                workers.stream().map(change).toList(),
                leaving.stream().map(change).toList(),
                models);
    }

    /** Returns the input as if only these models, by id, were published. */
    PlanInput restrictedTo(Predicate<String> modelIds) {
        List<PlanModel> some = models.stream().filter(model -> modelIds.test(model.id())).toList();
        Placement placement = filterShards((_, shard) -> modelIds.test(shard.modelId())).current;
        return new PlanInput(
                workers,
                leaving,
                some,
                placement,
                kvPositions,
                minKvPositions,
                distances,
                some,
                untuned);
    }

    /** Returns a copy whose placement has only these shards, by worker id. */
    PlanInput filterShards(BiPredicate<String, AssignedShard> visible) {
        SortedMap<String, List<AssignedShard>> kept = new TreeMap<>(current.assignments());
        kept.replaceAll(
                (id, shards) -> shards.stream().filter(shard -> visible.test(id, shard)).toList());
        kept.values().removeIf(List::isEmpty);
        return new PlanInput(
                workers,
                leaving,
                models,
                new Placement(0, 0, kept),
                kvPositions,
                minKvPositions,
                distances,
                published,
                untuned);
    }

    PlanInput withWorkers(List<PlanWorker> newWorkers) {
        return with(newWorkers, leaving, models);
    }

    private PlanInput with(List<PlanWorker> staying, List<PlanWorker> going, List<PlanModel> some) {
        return new PlanInput(
                staying,
                going,
                some,
                current,
                kvPositions,
                minKvPositions,
                distances,
                published,
                untuned);
    }
}
