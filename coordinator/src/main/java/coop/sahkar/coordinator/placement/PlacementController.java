package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.routing.ReplacementFailure;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.AdoptPlacement;
import coop.sahkar.coordinator.state.command.Command.ForgetWorker;
import coop.sahkar.coordinator.state.rules.Transition;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Decides which placement commands to propose. It is polled with snapshots of the pool and replans
 * once the planner's inputs have changed and then settled, so that workers starting together cause
 * one plan. It proposes the plan until it is active. Every coordinator plans, in order to explain
 * shortfalls; only the leader proposes.
 *
 * <p>Deterministic: no threads, clock or log. Its state is soft; losing it costs one plan. The
 * caller submits the returned commands and need not report the result, which shows in the next
 * snapshot.
 */
public final class PlacementController {
    /** How long the inputs must be unchanged before planning. */
    static final int DEBOUNCE_MILLIS = 300;

    /** If the inputs keep changing, a plan is made after this time anyway. */
    public static final int MAX_DEBOUNCE_MILLIS = 1500;

    /** A plan that did not become active is proposed again after this time. */
    static final int RETRY_MILLIS = 1000;

    /** How long an offline worker stays registered in a pool that is less than half full. */
    static final long FORGET_AFTER_MILLIS = 24 * 60 * 60 * 1000L;

    private static final int MAX_FORGOTTEN_PER_TICK = 8;

    /** The minimum time an offline worker stays registered, however full the pool is. */
    static final long MIN_FORGET_AFTER_MILLIS = 60_000;

    private static final long NONE = -1;

    private final ReportHistory history = new ReportHistory();
    private final PlanInputBuilder viewBuilder = new PlanInputBuilder();
    private final LoadOrderBuilder orderBuilder = new LoadOrderBuilder();
    private final BusyShards busyShards = new BusyShards();
    private final ObservedSpeeds speeds = new ObservedSpeeds();
    private final AbsenceGrace absences = new AbsenceGrace();
    private @Nullable PlanInput lastInput;
    private LoadOrder lastOrder = LoadOrder.EMPTY;
    private Set<String> draining = Set.of();
    private @Nullable PlanInput lastSeen;
    private @Nullable PlanInput lastPlanned;
    private @Nullable Plan plan;
    private SortedMap<String, String> unavailableReasons = new TreeMap<>();

    /** The placement generation that is known to equal the plan. */
    private long matchingGeneration = NONE;

    private long plansMade;
    private final SortedMap<String, Long> goneSinceMillis = new TreeMap<>();
    private long changedAtMillis;
    private long unsettledSinceMillis;
    private long proposedAtMillis;
    private boolean proposed;

    /** Returns the commands to propose now, in order; usually none. */
    public List<Command> decide(PlacementSnapshot snapshot) {
        return decide(snapshot, Set.of());
    }

    /**
     * The same for a pool with workers that must get no layers.
     *
     * @param barred their ids; they lend no memory, but others may download from their disks
     */
    public List<Command> decide(PlacementSnapshot snapshot, Set<String> barred) {
        List<WorkerPresence> workers = List.copyOf(snapshot.presence().values());
        history.observe(snapshot, workers);
        observeGone(snapshot, workers);
        PlanInput all = speeds.apply(viewBuilder.build(snapshot, workers, history), snapshot);
        PlanInput view =
                absences.apply(
                        barred.isEmpty()
                                ? all
                                : all.withWorkers(
                                        all.workers().stream()
                                                .map(worker ->
                                                        barred.contains(worker.id())
                                                                ? worker.lendingNothing()
                                                                : worker)
                                                .toList()),
                        snapshot);
        lastInput = view.withDistances(snapshot.distances());
        List<Command> proposals = new ArrayList<>();
        LoadOrder order = orderBuilder.build(snapshot, workers, draining, reasons().keySet());
        if (isSettled(view, snapshot.nowMillis())) {
            Plan target = planFor(view, order, snapshot);
            if (snapshot.isLeader()) {
                proposeIfChanged(snapshot, view, target, proposals);
            }
        }
        if (snapshot.isLeader()) {
            forgetOfflineWorkers(snapshot, proposals);
        }
        return proposals;
    }

    /** Returns why models cannot be fully placed, by model id, as of the last plan. */
    public SortedMap<String, String> shortfalls() {
        return plan == null ? Collections.emptySortedMap() : plan.shortfalls();
    }

    /**
     * Returns the shortfalls, plus reasons for models that are assigned but whose weights are
     * unavailable, and for replacements that would shorten a context.
     */
    public SortedMap<String, String> reasons() {
        SortedMap<String, String> reasons = new TreeMap<>(unavailableReasons);
        reasons.putAll(shortfalls());
        return reasons;
    }

    /**
     * Returns the ids of the models that accept no new requests, because others wait for memory.
     */
    public Set<String> draining() {
        return draining;
    }

    /** Returns why replacements have given up their memory, by model id. */
    public Map<String, ReplacementFailure> failedReplacements() {
        return orderBuilder.failedReplacements();
    }

    /** Returns the shards that each worker should download ahead of a change, by worker id. */
    public SortedMap<String, List<HeldShard>> prefetches() {
        return plan == null ? Collections.emptySortedMap() : plan.prefetches();
    }

    /** Returns, by model id, each context that is below the wanted one for lack of memory. */
    public SortedMap<String, Plan.ShortContext> shortContexts() {
        return plan == null ? Collections.emptySortedMap() : plan.shortContexts();
    }

    /** Returns the planner's input for the last snapshot; null before the first. */
    public @Nullable PlanInput lastInput() {
        return lastInput;
    }

    /** Returns the number of plans made so far. */
    public long plansMade() {
        return plansMade;
    }

    private boolean isSettled(PlanInput view, long now) {
        if (!view.equals(lastSeen)) {
            if (lastSeen == null || lastSeen.equals(lastPlanned)) {
                unsettledSinceMillis = now;
            }
            changedAtMillis = now;
            lastSeen = view;
        }
        return now - changedAtMillis >= DEBOUNCE_MILLIS
                || now - unsettledSinceMillis >= MAX_DEBOUNCE_MILLIS;
    }

    private Plan planFor(PlanInput view, LoadOrder order, PlacementSnapshot snapshot) {
        Plan target = plan;
        if (target == null || !view.equals(lastPlanned) || !order.isEquivalent(lastOrder)) {
            Residency.Result result =
                    Residency.plan(view.withDistances(snapshot.distances()), order);
            target = result.plan();
            draining = result.draining();
            lastOrder = order;
            plan = target;
            unavailableReasons = ShortfallMessages.explainUnavailable(view);
            unavailableReasons.putAll(Replacements.explainLostContexts(snapshot.state(), target));
            plansMade++;
            matchingGeneration = NONE;
            lastPlanned = view;
            proposed = false;
        }
        return target;
    }

    private void proposeIfChanged(
            PlacementSnapshot snapshot, PlanInput view, Plan target, List<Command> proposals) {
        Placement current = snapshot.state().placement();
        boolean retryPending = proposed && snapshot.nowMillis() - proposedAtMillis < RETRY_MILLIS;
        if (isActive(target, current)) {
            busyShards.clear();
            return;
        }
        if (retryPending) {
            return;
        }
        SortedMap<String, List<AssignedShard>> next = busyShards.postpone(target, view, snapshot);
        if (next.equals(current.assignments())) {
            return;
        }
        long parent = current.generation();
        proposals.add(new AdoptPlacement(new Placement(parent + 1, parent, next)));
        proposed = true;
        proposedAtMillis = snapshot.nowMillis();
    }

    /** True if the plan equals the current placement. A match is cached per plan and generation. */
    private boolean isActive(Plan target, Placement current) {
        long generation = current.generation();
        if (matchingGeneration != generation
                && target.assignments().equals(current.assignments())) {
            matchingGeneration = generation;
        }
        return matchingGeneration == generation;
    }

    private void observeGone(PlacementSnapshot snapshot, List<WorkerPresence> workers) {
        goneSinceMillis
                .keySet()
                .removeIf(id -> {
                    WorkerPresence worker = snapshot.presence().get(id);
                    return worker == null || worker.state() != State.GONE;
                });
        for (WorkerPresence worker : workers) {
            if (worker.state() == State.GONE) {
                goneSinceMillis.putIfAbsent(worker.workerId(), snapshot.nowMillis());
            }
        }
    }

    /**
     * Unregisters the workers that have been offline longest, once their delay has passed. A full
     * pool admits no workers, so this must keep up with departures even if the pool never settles.
     */
    private void forgetOfflineWorkers(PlacementSnapshot snapshot, List<Command> proposals) {
        long delayMillis = forgetAfterMillis(snapshot.state().workers().size());
        goneSinceMillis.entrySet().stream()
                .filter(gone -> snapshot.nowMillis() - gone.getValue() >= delayMillis)
                .filter(gone -> snapshot.state().workers().containsKey(gone.getKey()))
                .filter(gone -> snapshot.state().placement().of(gone.getKey()).isEmpty())
                .sorted(Map.Entry.comparingByValue())
                .limit(MAX_FORGOTTEN_PER_TICK)
                .forEach(gone -> proposals.add(new ForgetWorker(gone.getKey())));
    }

    /**
     * Returns the delay before an offline worker is unregistered. It shrinks as the pool fills, so
     * that a pool with high churn does not fill up with departed workers.
     */
    static long forgetAfterMillis(int workerCount) {
        double headroom = 2.0 * (Transition.MAX_WORKERS - workerCount) / Transition.MAX_WORKERS;
        double fraction = Math.clamp(headroom, 0, 1);
        long millis = (long) (FORGET_AFTER_MILLIS * fraction * fraction * fraction);
        return Math.max(MIN_FORGET_AFTER_MILLIS, millis);
    }
}
