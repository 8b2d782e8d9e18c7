package coop.sahkar.coordinator.placement;

import static coop.sahkar.coordinator.placement.ModelAllocation.Transition.POSTPONED;
import static coop.sahkar.coordinator.placement.ModelAllocation.Transition.RELOAD;

import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.proto.memory.KvMode;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.Queue;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.stream.Stream;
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

    /** The number of plans that may be tried to make room for a model that was left out. */
    private static final int MAX_PACKING_PLANS = 32;

    private final PlanInput input;
    private final PlanConstraints constraints;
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

    private Planner(PlanInput input, PlanConstraints constraints) {
        this.input = input;
        this.constraints = constraints;
        this.prefetches = new Prefetches(input);
        this.roster = new WorkerRoster(input);
        this.chains = new ChainPlanner(input, roster.all(), prefetches);
        List<KvMode> modes = input.kvModes();
        input.models().forEach(model -> models.add(new ModelAllocation(model, modes, constraints)));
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
        Planner planner = new Planner(input.withoutDrafts(), PlanConstraints.NONE);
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
     * Searches for a plan that also serves the models that found no room, and slows the others
     * least. One candidate places those models first. In a small pool, a candidate that still
     * leaves one out branches: some new shard of the other models has to be smaller.
     */
    private static Attempt preferMoreModels(Attempt usual) {
        PlanInput input = usual.planner.input;
        Set<String> leftOut = usual.plan.shortfalls().keySet();
        List<PlanModel> reordered =
                input.models().stream()
                        .sorted(Comparator.comparing(model -> !leftOut.contains(model.id())))
                        .toList();
        if (reordered.equals(input.models())) {
            return usual;
        }
        Queue<Attempt> candidates =
                new PriorityQueue<>(
                        Comparator.comparingDouble(attempt -> attempt.tokenNanosWithout(leftOut)));
        candidates.add(Attempt.of(input.withModels(reordered)));
        candidates.add(usual);
        int budget =
                input.workers().size() <= ChainFinder.MAX_EXHAUSTIVE_WORKERS
                        ? MAX_PACKING_PLANS
                        : 0;
        Set<PlanConstraints> tried = new LinkedHashSet<>();
        while (!candidates.isEmpty()) {
            Attempt best = candidates.remove();
            if (!leftOut.containsAll(best.plan.shortfalls().keySet())
                    || !leftOut.containsAll(best.plan.shortContexts().keySet())) {
                continue;
            }
            if (best.plan.shortfalls().isEmpty()) {
                return best;
            }
            for (PlanConstraints branch : best.branchesWithout(leftOut)) {
                if (tried.size() < budget && tried.add(branch)) {
                    candidates.add(Attempt.of(input, branch));
                }
            }
        }
        return usual;
    }

    /** Plans again with only capable workers for each model that has no chain for images. */
    private static Attempt preferImageChains(Attempt usual) {
        Attempt best = usual;
        if (usual.planner.lackingImageChain.isEmpty()
                || usual.planner.roster.all().stream().noneMatch(WorkerAllocation::encodesImages)) {
            return best;
        }
        for (String modelId : usual.planner.lackingImageChain) {
            Attempt other =
                    Attempt.of(
                            usual.planner.input, best.planner.constraints.requiringImages(modelId));
            if (!other.planner.interruptsService
                    && usual.plan
                            .shortfalls()
                            .keySet()
                            .containsAll(other.plan.shortfalls().keySet())) {
                best = other;
            }
        }
        return best;
    }

    /** A plan and the planner state that produced it. */
    private record Attempt(Planner planner, Plan plan) {
        static Attempt of(PlanInput input) {
            return of(input, PlanConstraints.NONE);
        }

        static Attempt of(PlanInput input, PlanConstraints constraints) {
            Planner planner = new Planner(input, constraints);
            Plan plan = planner.plan();
            for (ModelAllocation model : planner.models) {
                // A reload stops its model, so it must not start with a stage that was deferred.
                if (model.transition() == RELOAD && !model.shards().containsAll(model.primary())) {
                    return of(input, constraints.blockingReload(model.id()));
                }
            }
            return new Attempt(planner, plan);
        }

        private Stream<ModelAllocation> modelsWithout(Set<String> ids) {
            return planner.byId.values().stream().filter(model -> !ids.contains(model.id()));
        }

        double tokenNanosWithout(Set<String> ids) {
            return modelsWithout(ids).mapToDouble(planner.chains::tokenNanos).sum();
        }

        /** Returns, for each new shard of a primary chain, the constraints that rule it out. */
        List<PlanConstraints> branchesWithout(Set<String> ids) {
            return modelsWithout(ids)
                    .flatMap(model -> model.primary().stream())
                    .filter(PlannedShard::isNew)
                    .map(planner.constraints::excluding)
                    .toList();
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
            if (worker.freeBytes() < 0 && shard.isNew()) {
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
