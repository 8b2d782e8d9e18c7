package coop.sahkar.coordinator.placement;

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
 * <p>Goals, by priority:
 *
 * <ol>
 *   <li>every layer of every model is covered, in the order of the input;
 *   <li>existing shards stay: gaps are filled by idle workers, then by others with free memory,
 *       then by evicting replicas; a model is rebuilt only if that fails;
 *   <li>KV caches have the size that the policy asks for, or half, or a quarter, and so on;
 *   <li>each model's throughput meets its demand;
 *   <li>a chain remains after the loss of any one worker;
 *   <li>the throughput of the worst-served model relative to its demand is maximal, with as few
 *       stages as possible;
 *   <li>remaining workers replicate the bottleneck spans.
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
    /** A plan is refined until it converges, so that the next plan finds nothing to change. */
    private static final int MAX_ROUNDS = 6;

    /** The number of successor plans checked for a cycle back to the active placement. */
    private static final int MAX_LOOKAHEAD = 8;

    private final PlanInput input;
    private final boolean localSearch;
    private final WorkerRoster roster;
    private final Map<String, ModelAllocation> byId = new LinkedHashMap<>();
    private final List<ModelAllocation> models = new ArrayList<>();
    private final SortedMap<String, String> shortfalls = new TreeMap<>();

    /** The ids of the models for which {@link #plan} found a chain for text only. */
    private final List<String> lackingImageChain = new ArrayList<>();

    /** Whether a model cannot move to workers that serve images without downtime. */
    private boolean interruptsService;

    private Planner(PlanInput input, boolean localSearch) {
        this.input = input;
        this.localSearch = localSearch;
        this.roster = new WorkerRoster(input.workers(), input.leaving());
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
        return new Plan(assignments, ahead.shortfalls());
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
        return next.assignments().equals(current) ? new Plan(current, plan.shortfalls()) : plan;
    }

    /**
     * Makes one plan and returns the tokens per second of all its routes together, according to the
     * cost model.
     *
     * @param localSearch if false, a small pool is planned by the heuristics alone, like a large
     *     one
     */
    public static double plannedThroughput(PlanInput input, boolean localSearch) {
        Planner planner = new Planner(input, localSearch);
        planner.plan();
        return planner.models.stream().mapToDouble(Planner::throughput).sum();
    }

    /** Covers the models once, without replicas or a handover, and returns them by id. */
    static Map<String, ModelAllocation> cover(PlanInput input) {
        Planner planner = new Planner(input.withoutDrafts().ignoringFailures(), false);
        planner.cover();
        return planner.byId;
    }

    private CoveragePlanner cover() {
        new PlacementSeeder(input, roster, byId).seed();
        CoveragePlanner coverage = new CoveragePlanner(input, roster.all());
        models.forEach(coverage::cover);
        return coverage;
    }

    private static double throughput(ModelAllocation model) {
        double[][] rates = new double[model.blockCount() + 1][model.blockCount() + 1];
        for (PlannedShard shard : model.shards()) {
            rates[shard.span().first()][shard.span().end()] += SpanCapacities.rate(shard);
        }
        return MaxFlow.compute(rates);
    }

    private static long assignedBlocks(SortedMap<String, List<AssignedShard>> assignments) {
        return assignments.values().stream()
                .flatMap(List::stream)
                .mapToLong(shard -> shard.span().length())
                .sum();
    }

    private static Plan planOnce(PlanInput input) {
        Attempt attempt = planAvoidingFailures(input);
        if (input.hasDrafts()) {
            Attempt withoutDrafts = planAvoidingFailures(input.withoutDrafts());
            attempt = attempt.isWorseThan(withoutDrafts) ? withoutDrafts : attempt;
        }
        return preferImageChains(attempt).plan();
    }

    /** Plans again with only capable workers for each model that has no chain for images. */
    private static Attempt preferImageChains(Attempt usual) {
        Attempt best = usual;
        if (usual.planner.lackingImageChain.isEmpty()
                || usual.planner.roster.all().stream().noneMatch(WorkerAllocation::encodesImages)) {
            return best;
        }
        for (String modelId : usual.planner.lackingImageChain) {
            Planner planner = new Planner(usual.planner.input, true);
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
            Planner planner = new Planner(input, true);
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
        CoveragePlanner coverage = cover();
        for (int round = 0; round < MAX_ROUNDS; round++) {
            List<ModelAllocation> covered =
                    models.stream().filter(ModelAllocation::isCovered).toList();
            covered.forEach(coverage::improve);
            new ReplicaPlanner(covered, roster.all()).addReplicas(localSearch);
            if (!localSearch || !refine(round)) {
                break;
            }
        }
        List<ModelAllocation> uncovered =
                models.stream().filter(model -> !model.isCovered()).toList();
        models.stream()
                .filter(ModelAllocation::isCovered)
                .forEach(model -> StandbyPlanner.add(model, roster.all(), input));
        for (ModelAllocation model : models) {
            if (model.lacksImageChain()) {
                lackingImageChain.add(model.id());
            }
            interruptsService |= model.requiresImageSupport() && !new Handover(model).canComplete();
        }
        models.forEach(Planner::handOver);
        roster.all().forEach(Planner::trimToMemory);
        return toPlan(uncovered);
    }

    private boolean refine(int round) {
        List<ModelAllocation> refinable =
                models.stream()
                        .filter(m -> (m.isCovered() || m.shards().isEmpty()) && !m.startsFromDisk())
                        .toList();
        return new PlanRefiner(refinable, roster.all(), input.minKvPositions(), input.kvPositions())
                .refine(round == 0);
    }

    /**
     * Stages the transition. A leaving worker is kept waiting only if the handover can complete, or
     * the plan relies on a disconnected worker and so will soon change.
     */
    private static void handOver(ModelAllocation model) {
        if (model.keepsInitialShards() && model.leavingShards().isEmpty()) {
            return; // No shard is removed.
        }
        Handover handover = new Handover(model);
        boolean settled = model.shards().stream().allMatch(shard -> shard.worker().isReporting());
        if (!model.isCovered() || (settled && !handover.canComplete())) {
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
        return new Plan(assignments, shortfalls);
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
