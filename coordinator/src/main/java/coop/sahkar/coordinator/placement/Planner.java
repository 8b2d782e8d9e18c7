package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.state.AssignedShard;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Decides which worker should serve which span. A pure function of the view; the same view gives
 * the same plan, and a plan in force gives itself.
 *
 * <p>Must hold: a worker's shards (weights, KV and overhead) fit into the memory it lends, and its
 * llama.cpp is new enough for them; spans are contiguous and cut at multiples of the grain; a shard
 * is given only to a worker that can have its bytes, from a published source or from a worker that
 * serves them; a model that is served stays served while it changes; a model has at least {@code
 * minStages} stages if there are as many workers.
 *
 * <p>Goals, the weightier first:
 *
 * <ol>
 *   <li>every block of every model is covered, older models first;
 *   <li>what stands stays: gaps are mended where they are, by idle workers, then by others with
 *       room, then in place of further copies; a model is built anew only if that does not do;
 *   <li>KV caches hold as many positions as the policy wants, or half, or a quarter, …;
 *   <li>as many tokens per second for each model as are asked of it;
 *   <li>whichever worker goes, a chain of the others is left;
 *   <li>as many tokens per second as possible for the model that gets least of what is asked of it,
 *       with as few stages as do;
 *   <li>workers left over serve the weakest spans.
 * </ol>
 *
 * <p>Beside a head is room for its draft model, unless a model would go without a chain for that,
 * or depend on a single worker.
 *
 * <p>A worker that is about to leave is given nothing, and keeps a shard only until others serve
 * its blocks; where nobody can, it may go at once.
 *
 * <p>A model that cannot be covered keeps what serves it, and is explained in a sentence. Workers
 * that are away keep the parts that nobody serves, so that a model heals when they return, whatever
 * became of the attempt to have others fetch them; and if no publisher offers its bytes, all.
 */
public final class Planner {
    /** A plan is refined until that finds nothing more, so that the next finds nothing either. */
    private static final int MOST_ROUNDS = 6;

    /** How many further plans are looked at, in search of one that leads back. */
    private static final int MOST_AHEAD = 8;

    private final PlanInput view;
    private final WorkerRoster roster;
    private final Map<String, ModelAllocation> byId = new LinkedHashMap<>();
    private final List<ModelAllocation> models = new ArrayList<>();
    private final SortedMap<String, String> shortfalls = new TreeMap<>();

    private Planner(PlanInput view) {
        this.view = view;
        this.roster = new WorkerRoster(view.workers(), view.leaving());
        view.models().forEach(model -> models.add(new ModelAllocation(model)));
        models.stream()
                .sorted(Comparator.comparing(ModelAllocation::id))
                .forEach(holding -> byId.put(holding.id(), holding));
    }

    /**
     * Makes a plan. One whose own successors would lead back to what is in force is not worth the
     * way, unless it holds more blocks: what is in force stays then.
     */
    public static Plan plan(PlanInput view) {
        SortedMap<String, List<AssignedShard>> now = view.current().assignments();
        long held = blocks(now);
        Plan plan = made(view);
        PlanInput then = view;
        Plan next = plan;
        for (int i = 0; i < MOST_AHEAD && !next.assignments().equals(now); i++) {
            if (blocks(next.assignments()) > held) {
                return plan;
            }
            then = then.after(next);
            Plan following = made(then);
            if (following.assignments().equals(next.assignments())) {
                return plan;
            }
            next = following;
        }
        return next.assignments().equals(now) ? new Plan(now, plan.shortfalls()) : plan;
    }

    private static long blocks(SortedMap<String, List<AssignedShard>> assignments) {
        return assignments.values().stream()
                .flatMap(List::stream)
                .mapToLong(shard -> shard.span().length())
                .sum();
    }

    private static Plan made(PlanInput view) {
        Attempt made = sparing(view);
        if (view.drafts()) {
            Attempt alone = sparing(view.withoutDrafts());
            made = made.worseThan(alone) ? alone : made;
        }
        return made.plan();
    }

    /** A plan and who made it. */
    private record Attempt(Planner planner, Plan plan) {
        static Attempt of(PlanInput view) {
            Planner planner = new Planner(view);
            return new Attempt(planner, planner.plan());
        }

        boolean worseThan(Attempt other) {
            int more = plan.shortfalls().size() - other.plan.shortfalls().size();
            return more > 0
                    || (more == 0 && planner.indispensable() > other.planner.indispensable());
        }
    }

    /**
     * Workers are not given again what they failed with lately, unless a model would go without.
     */
    private static Attempt sparing(PlanInput view) {
        Attempt made = Attempt.of(view);
        boolean failed = view.workers().stream().anyMatch(worker -> !worker.failed().isEmpty());
        if (failed && !made.plan().shortfalls().isEmpty()) {
            Attempt again = Attempt.of(view.forgiving());
            int shortfalls = made.plan().shortfalls().size();
            return again.plan().shortfalls().size() < shortfalls ? again : made;
        }
        return made;
    }

    /** Workers that models stand and fall with. */
    private int indispensable() {
        return models.stream()
                .filter(ModelAllocation::covered)
                .mapToInt(model -> Redundancy.indispensable(model.blocks(), model.shards()))
                .sum();
    }

    private Plan plan() {
        new PlacementSeeder(view, roster, byId).keep();
        CoveragePlanner coverer = new CoveragePlanner(view, roster.all());
        models.forEach(coverer::cover);
        for (int round = 0; round < MOST_ROUNDS; round++) {
            List<ModelAllocation> covered =
                    models.stream().filter(ModelAllocation::covered).toList();
            covered.forEach(coverer::improve);
            new ReplicaPlanner(covered, roster.all()).add();
            if (!refine(round)) {
                break;
            }
        }
        List<ModelAllocation> uncovered =
                models.stream().filter(model -> !model.covered()).toList();
        models.stream()
                .filter(ModelAllocation::covered)
                .forEach(model -> StandbyPlanner.add(model, roster.all(), view));
        models.forEach(Planner::handOver);
        roster.all().forEach(Planner::fit);
        return written(uncovered);
    }

    private boolean refine(int round) {
        List<ModelAllocation> free =
                models.stream().filter(m -> m.covered() || m.shards().isEmpty()).toList();
        return new PlanRefiner(free, roster.all(), view.minKvPositions(), view.kvPositions())
                .refine(round == 0);
    }

    /** One that is about to leave waits only for what will come. */
    private static void handOver(ModelAllocation model) {
        if (model.onlyGrew() && model.leaving().isEmpty()) {
            return; // nobody gives anything up
        }
        Handover handover = new Handover(model);
        if (!model.covered() || !handover.completes()) {
            model.letGo();
            handover = new Handover(model);
        }
        handover.stage();
    }

    /** What must stay a while can leave too little room for what is new: that waits. */
    private static void fit(WorkerAllocation load) {
        if (load.freeBytes() >= 0) {
            return;
        }
        for (PlannedShard shard : List.copyOf(load.shards()).reversed()) {
            boolean stood = shard.model().before().stream().anyMatch(shard::same);
            if (load.freeBytes() < 0 && !stood) {
                shard.model().take(shard);
            }
        }
    }

    private Plan written(List<ModelAllocation> uncovered) {
        SortedMap<String, List<AssignedShard>> assignments = assignments();
        for (ModelAllocation model : uncovered) {
            shortfalls.put(
                    model.id(), ShortfallMessages.of(model, roster.all(), view.minKvPositions()));
        }
        keepForThoseAway(assignments);
        return new Plan(assignments, shortfalls);
    }

    /** The placement in force, changed where it changes. */
    private SortedMap<String, List<AssignedShard>> assignments() {
        SortedMap<String, List<AssignedShard>> assignments =
                new TreeMap<>(view.current().assignments());
        assignments.keySet().removeIf(worker -> !roster.has(worker));
        SortedMapCursor<List<AssignedShard>> current =
                new SortedMapCursor<>(view.current().assignments());
        for (WorkerAllocation load : roster.all()) {
            assign(assignments, load, current.of(load.id()));
        }
        roster.leaving().forEach(load -> assign(assignments, load, null));
        return assignments;
    }

    private static void assign(
            SortedMap<String, List<AssignedShard>> assignments,
            WorkerAllocation load,
            @Nullable List<AssignedShard> had) {
        List<AssignedShard> shards = load.assigned();
        if (shards.isEmpty()) {
            if (had != null) {
                assignments.remove(load.id());
            }
        } else if (!shards.equals(had)) {
            assignments.put(load.id(), shards);
        }
    }

    private void keepForThoseAway(SortedMap<String, List<AssignedShard>> assignments) {
        view.current()
                .assignments()
                .forEach((worker, shards) -> {
                    if (roster.has(worker)) {
                        return;
                    }
                    for (AssignedShard shard : shards) {
                        ModelAllocation model = byId.get(shard.modelId());
                        if (model != null && waitedFor(model, shard, roster.leaves(worker))) {
                            add(assignments, worker, shard);
                        }
                    }
                });
    }

    /**
     * Whether a part is kept for one that is away: it may turn out that nobody else can have it.
     */
    private boolean waitedFor(ModelAllocation model, AssignedShard shard, boolean leaves) {
        boolean unserved = !leaves && !model.servedNow(shard.span());
        return unserved || (!model.model().sourced() && shortfalls.containsKey(model.id()));
    }

    private static void add(
            SortedMap<String, List<AssignedShard>> assignments,
            String worker,
            AssignedShard shard) {
        List<AssignedShard> more = new ArrayList<>(assignments.getOrDefault(worker, List.of()));
        more.add(shard);
        more.sort(WorkerAllocation.SHARDS);
        assignments.put(worker, more);
    }
}
