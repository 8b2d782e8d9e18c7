package coop.sahkar.coordinator.placement;

import com.google.common.collect.Maps;
import coop.sahkar.coordinator.cost.Pipeline;
import coop.sahkar.coordinator.cost.Turn;
import coop.sahkar.coordinator.state.AssignedShard;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * One candidate for the {@link Target}. It starts from the active placement, and gives out memory
 * in the order of the objective: primary chains, spares, and larger KV caches.
 */
final class Layout {

    /** Only this many models, those in most demand, are moved for speed; each costs a search. */
    private static final int MAX_TUNED_MODELS = 8;

    private final PlanInput input;
    private final ActiveShards active;
    private final List<WorkerAllocation> workers = new ArrayList<>();
    private final Map<String, ModelAllocation> models;
    private final PrimaryChains chains;

    /** The most memory that a model's primary shard may take on a worker. */
    record Limit(String modelId, String workerId, long bytes) {}

    private Layout(PlanInput input, Set<Limit> limits) {
        this.input = input;
        this.active = new ActiveShards(input);
        this.models = ModelAllocation.of(input);
        input.workers().stream()
                .sorted(Comparator.comparing(PlanWorker::id))
                .forEachOrdered(spec ->
                        workers.add(
                                seed(
                                        input,
                                        models,
                                        spec,
                                        workers.size(),
                                        active.assigned(spec.id()))));
        models().forEach(model -> model.reconnectOrphans(workers));
        this.chains = new PrimaryChains(input, active, workers);
        limits.forEach(limit ->
                model(limit.modelId).memoryLimits.merge(limit.workerId, limit.bytes, Math::min));
        models().forEach(chains::choose);
    }

    /** Places the primary chains; {@link #complete} adds the rest. */
    static Layout of(PlanInput input, Set<Limit> limits) {
        Layout layout = new Layout(input, limits);
        layout.models().forEach(layout.chains::place);
        layout.models().stream()
                .sorted(Comparator.comparingLong(model -> -model.spec().demand()))
                .limit(MAX_TUNED_MODELS)
                .filter(model -> !input.untuned().contains(model.id()))
                .forEachOrdered(layout.chains::tune);
        layout.models().forEach(layout.chains::placeForImages);
        return layout;
    }

    /** Places the primary chains that the models have after all downloads and waits. */
    static Layout foresee(PlanInput input) {
        Layout layout =
                new Layout(
                        input.withModels(
                                input.models().stream()
                                        .map(model ->
                                                model.withDraftBytes(0)
                                                        .withAbsence(PlanModel.Absence.NONE))
                                        .toList()),
                        Set.of());
        layout.models().forEach(layout.chains::place);
        return layout;
    }

    /**
     * Returns a worker with the assigned shards that it can keep. A serving shard is kept despite
     * earlier failures. A disconnected worker keeps all, because its GPU memory is unknown.
     */
    static WorkerAllocation seed(
            PlanInput input,
            Map<String, ModelAllocation> models,
            PlanWorker spec,
            int index,
            List<AssignedShard> assigned) {
        assigned.removeIf(shard -> !models.containsKey(shard.modelId()));
        assigned.sort(Comparator.comparing(shard -> !spec.serves(shard)));
        WorkerAllocation worker =
                new WorkerAllocation(spec, index, assigned, input.spareDiskBytes(spec));
        for (AssignedShard shard : assigned) {
            ModelAllocation model = Objects.requireNonNull(models.get(shard.modelId()));
            int cells = model.plannedCells(shard);
            long bytes = model.costs().memoryBytes(shard.span(), cells, worker);
            if ((spec.serves(shard) || worker.mayKeep(model, shard.span()))
                    && (!spec.reporting() || bytes <= worker.freeBytes())) {
                model.assign(worker, shard.span(), cells);
            }
        }
        return worker;
    }

    /** Adds the spares, and sizes the KV caches. */
    Layout complete() {
        ExtraCache extra = new ExtraCache(input, active);
        models().forEach(model -> model.shards().forEach(extra::keepIfEssential));
        List<ModelAllocation> placed =
                models().stream().filter(model -> !model.primary().isEmpty()).toList();
        placed.forEach(ModelAllocation::removeOrphans);
        new ReplicaPlanner(placed, workers, chains, input.hasConstantChurn()).addReplicas();
        models().stream()
                .filter(ModelAllocation::isCovered)
                .forEach(model -> new StandbyPlanner(model, workers, input).add());
        workers.forEach(extra::distribute);
        return this;
    }

    Collection<ModelAllocation> models() {
        return models.values();
    }

    ModelAllocation model(String id) {
        return Objects.requireNonNull(models.get(id));
    }

    /** Returns the times of a model's primary chain in this turn. */
    Pipeline pipeline(ModelAllocation model, Turn turn) {
        return chains.pipeline(model, turn);
    }

    /** Returns the ids of the models that have no chain, and wait for no absent worker. */
    List<String> leftOut() {
        return models().stream()
                .filter(model -> !model.isCovered() && model.awaited == PlanModel.Absence.NONE)
                .map(ModelAllocation::id)
                .toList();
    }

    SortedMap<String, String> shortfalls() {
        return new TreeMap<>(
                Maps.toMap(leftOut(), id -> ShortfallMessages.explain(model(id), workers)));
    }

    /** Returns each worker's shards. One whose hours end soon keeps those that it serves. */
    SortedMap<String, List<AssignedShard>> assignments() {
        SortedMap<String, List<AssignedShard>> all = new TreeMap<>();
        for (ModelAllocation model : models()) {
            List<Replica> replicas = new ArrayList<>(active.serving(model.spec()));
            replicas.removeIf(one ->
                    active.isStaying(one.workerId()) || !active.worker(one).traits().stopsSoon());
            replicas.addAll(PlannedShard.replicas(model.shards()));
            replicas.forEach(one ->
                    all.computeIfAbsent(one.workerId(), _ -> new ArrayList<>()).add(one.shard()));
        }
        all.values().forEach(shards -> shards.sort(WorkerAllocation.SHARD_ORDER));
        return all;
    }
}
