package coop.sahkar.coordinator.placement;

import static coop.sahkar.coordinator.placement.ModelAllocation.Transition.POSTPONED;
import static coop.sahkar.coordinator.placement.ModelAllocation.Transition.RELOAD;

import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.proto.memory.KvMode;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Decides which worker should serve which span. A pure function: the same input gives the same
 * plan, and an active plan is a fixed point. A chain is a sequence of contiguous spans that covers
 * a model.
 *
 * <p>Constraints: a worker's shards (weights, KV cache and overhead) fit into the memory it
 * contributes, and its llama.cpp is new enough for them; spans are contiguous and split at the
 * model's split points; a shard is assigned only if its weights are available from a published
 * source or a worker; a served model stays served during a change; a model has at least {@code
 * minStages} stages if there are that many workers.
 *
 * <p>The objective, by priority:
 *
 * <ol>
 *   <li>every model is served at its wanted context, in the order of the input, or else at half of
 *       that, or a quarter, and so on;
 *   <li>what runs is not disturbed: a gap is closed with the fewest bytes, no model gives up
 *       context for another, and a new chain is downloaded before the old one stops;
 *   <li>one chat is as fast as possible, by {@link SpanCosts} ({@link ChainPlanner});
 *   <li>the remaining memory holds spares, so that a chain survives the loss of any one worker, and
 *       then adds throughput ({@link ReplicaPlanner}, {@link StandbyPlanner}).
 * </ol>
 *
 * <p>Each head reserves memory for its draft model, unless that would leave a model uncovered or
 * dependent on a single worker.
 *
 * <p>A model with a projector gets a chain whose workers can serve images, unless that would leave
 * a model uncovered or interrupt its service. Further shards may go to any worker.
 *
 * <p>A leaving worker gets no new shards and keeps a shard only until others serve its layers. If
 * no other worker can, it may leave at once.
 *
 * <p>A model that cannot be covered keeps its serving shards and gets an explanation. Offline
 * workers keep the shards that no other worker serves, so that the model recovers when they return
 * even if downloads by others failed. If no publisher offers the model, they keep all its shards.
 */
public final class Planner {
    /** Only this many models, those in most demand, are moved for speed; each costs a search. */
    private static final int MAX_TUNED_MODELS = 8;

    /** The number of successor plans checked for a cycle back to the active placement. */
    private static final int MAX_LOOKAHEAD = 8;

    private final PlanInput input;
    private final Prefetches prefetches;
    private final ChainPlanner chains;
    private final WorkerRoster roster;
    private final Map<String, ModelAllocation> byId = new LinkedHashMap<>();
    private final List<ModelAllocation> models = new ArrayList<>();
    private final SortedMap<String, String> shortfalls = new TreeMap<>();

    /** The ids of the models for which {@link #plan} found a chain for text only. */
    private final List<String> lackingImageChain = new ArrayList<>();

    /** Whether a model cannot move to workers that serve images without downtime. */
    private boolean interruptsService;

    private Planner(PlanInput input) {
        this.input = input;
        this.prefetches = new Prefetches(input);
        this.roster = new WorkerRoster(input);
        this.chains = new ChainPlanner(input, roster.all(), prefetches);
        List<KvMode> modes = input.kvModes();
        input.models().forEach(model -> models.add(new ModelAllocation(model, modes)));
        models.stream()
                .sorted(Comparator.comparing(ModelAllocation::id))
                .forEach(allocation -> byId.put(allocation.id(), allocation));
    }

    /**
     * Makes a plan. Workers whose hours end soon keep their shards and get no new ones, while the
     * others prepare to serve without them, unless that would leave another model uncovered.
     */
    public static Plan plan(PlanInput input) {
        Plan usual = planWithoutOscillation(input);
        List<PlanWorker> stopping = input.stoppingSoon();
        if (stopping.isEmpty()) {
            return usual;
        }
        Plan ahead = planWithoutOscillation(input.atScheduledStop());
        if (!usual.shortfalls().keySet().containsAll(ahead.shortfalls().keySet())) {
            return usual;
        }
        SortedMap<String, List<AssignedShard>> assignments = new TreeMap<>(ahead.assignments());
        for (PlanWorker worker : stopping) {
            // What the usual plan drops is withdrawn, or no longer fits.
            List<AssignedShard> kept =
                    input.current().of(worker.id()).stream()
                            .filter(shard ->
                                    usual.assignments()
                                                    .getOrDefault(worker.id(), List.of())
                                                    .contains(shard)
                                            || ahead.assignments()
                                                    .getOrDefault(worker.id(), List.of())
                                                    .contains(shard))
                            .toList();
            assignments.compute(worker.id(), (_, _) -> kept.isEmpty() ? null : kept);
        }
        return ahead.withAssignments(assignments);
    }

    /**
     * If the successors of a plan would lead back to the active placement, that placement is kept,
     * unless more layers get assigned on the way.
     */
    private static Plan planWithoutOscillation(PlanInput input) {
        SortedMap<String, List<AssignedShard>> current = input.current().assignments();
        long currentBlocks = assignedBlocks(current);
        Plan plan = planOnce(input);
        PlanInput future = input;
        Plan next = plan;
        for (int i = 0; i < MAX_LOOKAHEAD && !next.assignments().equals(current); i++) {
            if (assignedBlocks(next.assignments()) > currentBlocks) {
                return plan;
            }
            future = future.afterApplying(next);
            Plan following = planOnce(future);
            if (following.assignments().equals(next.assignments())) {
                return plan;
            }
            next = following;
        }
        return next.assignments().equals(current) ? plan.withAssignments(current) : plan;
    }

    /** Returns the models by id, each with the primary chain that it has in the end. */
    static Map<String, ModelAllocation> foresee(PlanInput input) {
        Planner planner = new Planner(input.withoutDrafts());
        planner.placeChains(_ -> ChainPlanner.Mode.FORESEE);
        boolean failed = input.workers().stream().anyMatch(worker -> !worker.failed().isEmpty());
        return failed && !planner.models.stream().allMatch(ModelAllocation::isCovered)
                ? foresee(input.ignoringFailures())
                : planner.byId;
    }

    private void placeChains(Function<ModelAllocation, ChainPlanner.Mode> mode) {
        new PlacementSeeder(input, roster, byId).seed();
        models.forEach(chains::choosePrimary);
        models.forEach(model -> chains.place(model, mode.apply(model)));
    }

    private static long assignedBlocks(SortedMap<String, List<AssignedShard>> assignments) {
        return assignments.values().stream()
                .flatMap(List::stream)
                .mapToLong(shard -> shard.span().length())
                .sum();
    }

    private static Plan planOnce(PlanInput input) {
        Attempt attempt = preferMoreModels(planAvoidingFailures(input));
        if (input.hasDrafts()) {
            Attempt withoutDrafts = planAvoidingFailures(input.withoutDrafts());
            attempt = attempt.isWorseThan(withoutDrafts) ? withoutDrafts : attempt;
        }
        return preferImageChains(attempt).plan();
    }

    /**
     * Plans again with the models that found no room first, in case the others then fit around
     * them.
     */
    private static Attempt preferMoreModels(Attempt usual) {
        PlanInput input = usual.planner.input;
        List<PlanModel> reordered =
                input.models().stream()
                        .sorted(
                                Comparator.comparing(
                                        model -> !usual.plan.shortfalls().containsKey(model.id())))
                        .toList();
        if (reordered.equals(input.models())) {
            return usual;
        }
        Attempt other = Attempt.of(input.withModels(reordered));
        boolean better =
                other.plan.shortfalls().isEmpty()
                        && usual.plan
                                .shortfalls()
                                .keySet()
                                .containsAll(other.plan.shortContexts().keySet());
        return better ? other : usual;
    }

    /** Plans again with only capable workers for each model that has no chain for images. */
    private static Attempt preferImageChains(Attempt usual) {
        Attempt best = usual;
        if (usual.planner.lackingImageChain.isEmpty()
                || usual.planner.roster.all().stream().noneMatch(WorkerAllocation::encodesImages)) {
            return best;
        }
        for (String modelId : usual.planner.lackingImageChain) {
            Planner planner = new Planner(usual.planner.input);
            Planner previous = best.planner;
            planner.models.stream()
                    .filter(model ->
                            model.id().equals(modelId) || previous.requiresImageSupport(model.id()))
                    .forEach(ModelAllocation::requireImageSupport);
            Plan plan = planner.plan();
            if (!planner.interruptsService
                    && usual.plan.shortfalls().keySet().containsAll(plan.shortfalls().keySet())) {
                best = new Attempt(planner, plan);
            }
        }
        return best;
    }

    private boolean requiresImageSupport(String modelId) {
        return Objects.requireNonNull(byId.get(modelId)).requiresImageSupport();
    }

    /** A plan and the planner state that produced it. */
    private record Attempt(Planner planner, Plan plan) {
        static Attempt of(PlanInput input) {
            Planner planner = new Planner(input);
            return new Attempt(planner, planner.plan());
        }

        boolean isWorseThan(Attempt other) {
            int extraShortfalls = plan.shortfalls().size() - other.plan.shortfalls().size();
            return extraShortfalls > 0
                    || (extraShortfalls == 0
                            && planner.criticalWorkers() > other.planner.criticalWorkers());
        }
    }

    /**
     * Avoids reassigning shards that a worker recently failed on, unless that leaves a model
     * uncovered.
     */
    private static Attempt planAvoidingFailures(PlanInput input) {
        Attempt attempt = Attempt.of(input);
        boolean failed = input.workers().stream().anyMatch(worker -> !worker.failed().isEmpty());
        if (failed && !attempt.plan().shortfalls().isEmpty()) {
            Attempt retry = Attempt.of(input.ignoringFailures());
            int shortfalls = attempt.plan().shortfalls().size();
            return retry.plan().shortfalls().size() < shortfalls ? retry : attempt;
        }
        return attempt;
    }

    /** Counts the single points of failure over all covered models. */
    private int criticalWorkers() {
        return models.stream()
                .filter(ModelAllocation::isCovered)
                .mapToInt(model -> Redundancy.criticalWorkers(model.blockCount(), model.shards()))
                .sum();
    }

    private Plan plan() {
        List<ModelAllocation> tuned =
                models.stream()
                        .sorted(Comparator.comparingLong(model -> -model.spec().demand()))
                        .limit(MAX_TUNED_MODELS)
                        .toList();
        placeChains(
                model -> tuned.contains(model) ? ChainPlanner.Mode.TUNE : ChainPlanner.Mode.KEEP);
        addSpares();
        List<ModelAllocation> uncovered =
                models.stream()
                        .filter(model -> !model.isCovered() && model.transition() != POSTPONED)
                        .toList();

        for (ModelAllocation model : models) {
            if (model.lacksImageChain()) {
                lackingImageChain.add(model.id());
            }
            interruptsService |=
                    model.requiresImageSupport()
                            && (model.transition() == POSTPONED
                                    || !new Handover(model).canComplete());
        }
        models.forEach(Planner::handOver);
        roster.all().forEach(Planner::trimToMemory);
        return toPlan(uncovered);
    }

    /** Spares leave room for the outgoing shards, or a handover could wait forever. */
    private void addSpares() {
        List<ModelAllocation> settled =
                models.stream()
                        .filter(model ->
                                !model.primary().isEmpty() && model.transition() != POSTPONED)
                        .toList();
        settled.forEach(model -> model.orphans().forEach(model::remove));
        List<PlannedShard> outgoing =
                settled.stream()
                        .filter(model ->
                                model.transition() != RELOAD
                                        && !model.primary().stream()
                                                .allMatch(PlannedShard::isServing))
                        .flatMap(model -> new Handover(model).bridge().stream())
                        .toList();
        outgoing.forEach(shard -> shard.worker().reserve(shard.memoryBytes()));
        new ReplicaPlanner(settled, roster.all(), chains).addReplicas();
        models.stream()
                .filter(ModelAllocation::isCovered)
                .forEach(model -> StandbyPlanner.add(model, roster.all(), input));
        outgoing.forEach(shard -> shard.worker().reserve(-shard.memoryBytes()));
    }

    /**
     * Stages the transition. A leaving worker is kept waiting only if the handover can complete, or
     * the plan relies on a disconnected worker and so will soon change.
     */
    private static void handOver(ModelAllocation model) {
        if (model.keepsInitialShards() && model.leavingShards().isEmpty()) {
            return; // No shard is removed.
        }
        if (model.transition() == RELOAD) {
            return;
        }
        Handover handover = new Handover(model);
        boolean settled = model.shards().stream().allMatch(shard -> shard.worker().isReporting());
        if (model.transition() != POSTPONED
                && (!model.isCovered() || (settled && !handover.canComplete()))) {
            model.releaseLeaving();
            handover = new Handover(model);
        }
        handover.applyNextStep();
    }

    /** Defers new shards that do not fit next to those retained for a handover. */
    private static void trimToMemory(WorkerAllocation worker) {
        if (worker.freeBytes() >= 0) {
            return;
        }
        for (PlannedShard shard : List.copyOf(worker.shards()).reversed()) {
            boolean wasAssigned = shard.model().initialShards().stream().anyMatch(shard::sameAs);
            if (worker.freeBytes() < 0 && !wasAssigned) {
                shard.model().remove(shard);
            }
        }
    }

    private Plan toPlan(List<ModelAllocation> uncovered) {
        SortedMap<String, List<AssignedShard>> assignments = assignments();
        for (ModelAllocation model : uncovered) {
            shortfalls.put(model.id(), ShortfallMessages.explain(model, roster.all()));
        }
        keepOfflineAssignments(assignments);
        SortedMap<String, Plan.ShortContext> shortContexts = new TreeMap<>();
        models.forEach(model ->
                model.shortContext().ifPresent(context -> shortContexts.put(model.id(), context)));
        return new Plan(assignments, shortfalls, prefetches.byWorker(), shortContexts);
    }

    /** Returns the active placement with the planned changes applied. */
    private SortedMap<String, List<AssignedShard>> assignments() {
        SortedMap<String, List<AssignedShard>> assignments =
                new TreeMap<>(input.current().assignments());
        assignments.keySet().removeIf(worker -> !roster.isActive(worker));
        SortedMapCursor<List<AssignedShard>> current =
                new SortedMapCursor<>(input.current().assignments());
        for (WorkerAllocation worker : roster.all()) {
            assign(assignments, worker, current.seek(worker.id()));
        }
        roster.leaving().forEach(worker -> assign(assignments, worker, null));
        return assignments;
    }

    private static void assign(
            SortedMap<String, List<AssignedShard>> assignments,
            WorkerAllocation worker,
            @Nullable List<AssignedShard> previous) {
        List<AssignedShard> shards = worker.assignedShards();
        if (shards.isEmpty()) {
            if (previous != null) {
                assignments.remove(worker.id());
            }
        } else if (!shards.equals(previous)) {
            assignments.put(worker.id(), shards);
        }
    }

    private void keepOfflineAssignments(SortedMap<String, List<AssignedShard>> assignments) {
        input.current()
                .assignments()
                .forEach((worker, shards) -> {
                    if (roster.isActive(worker)) {
                        return;
                    }
                    for (AssignedShard shard : shards) {
                        ModelAllocation model = byId.get(shard.modelId());
                        if (model != null && shouldKeep(model, shard, roster.isLeaving(worker))) {
                            add(assignments, worker, shard);
                        }
                    }
                });
    }

    /**
     * True if an absent worker keeps this shard, because it may turn out that no other worker can
     * obtain it.
     */
    private boolean shouldKeep(ModelAllocation model, AssignedShard shard, boolean isLeaving) {
        boolean unserved = !isLeaving && !model.isServed(shard.span());
        return unserved || (!model.spec().hasSource() && shortfalls.containsKey(model.id()));
    }

    private static void add(
            SortedMap<String, List<AssignedShard>> assignments,
            String worker,
            AssignedShard shard) {
        List<AssignedShard> updated = new ArrayList<>(assignments.getOrDefault(worker, List.of()));
        updated.add(shard);
        updated.sort(WorkerAllocation.SHARD_ORDER);
        assignments.put(worker, updated);
    }
}
