package coop.sahkar.coordinator.placement;

import com.google.common.collect.Maps;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.ShardKey;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.routing.ReplacementFailure;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.AdoptPlacement;
import coop.sahkar.coordinator.state.command.Command.ForgetWorker;
import coop.sahkar.coordinator.state.rules.Transition;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Decides which placement commands to propose. It is polled with snapshots of the pool. Once they
 * have settled, so that workers which start together cause one change, it takes a {@link Step}
 * towards the {@link Target}, and proposes it if it passes the {@link ProposalCheck}. Every
 * coordinator does this, in order to explain shortfalls and waits; only the leader proposes.
 *
 * <p>Deterministic: no threads, clock or log. The caller submits the returned commands and need not
 * report the result, which shows in the next snapshot.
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

    private final ReportHistory history = new ReportHistory();
    private final LoadOrderBuilder orderBuilder = new LoadOrderBuilder();
    private final ObservedSpeeds speeds = new ObservedSpeeds();
    private final TargetKeeper keeper = new TargetKeeper();
    private final SortedMap<String, Long> goneSinceMillis = new TreeMap<>();
    private final WaitStarts starts;
    private final AbsenceGrace absences;
    private final Consumer<String> onRefusal;
    private @Nullable PlanInput lastInput;
    private @Nullable PlanInput lastSeen;
    private SortedMap<String, String> reasons = new TreeMap<>();
    private long changedAtMillis;
    private long unsettledSinceMillis;
    private Placement proposed = Placement.EMPTY;
    private long retryAtMillis;
    private boolean refused;

    /**
     * Creates a controller.
     *
     * @param waitStarts when its waits began; it updates the map, which must outlast a restart
     * @param onRefusal receives the violation of each step that it refuses to propose
     */
    public PlacementController(SortedMap<String, Long> waitStarts, Consumer<String> onRefusal) {
        this.starts = new WaitStarts(waitStarts);
        this.absences = new AbsenceGrace(starts);
        this.onRefusal = onRefusal;
    }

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
        PlanInput claimed =
                absences.apply(PlanInputBuilder.build(snapshot, barred, history), snapshot);
        speeds.observe(claimed, snapshot);
        lastInput = speeds.latest(claimed).withDistances(snapshot.distances());
        PlanInput input = speeds.steady(claimed);
        List<Command> proposals = new ArrayList<>();
        LoadOrder order = orderBuilder.build(snapshot, workers, draining(), reasons.keySet());
        if (isSettled(input, snapshot.nowMillis())) {
            advance(input, order, snapshot);
            if (keeper.step().assignments().equals(input.current().assignments())) {
                refused = false;
                starts.endIf(
                        WaitStarts.Kind.SESSIONS,
                        id -> !moves().containsKey(id) && input.allReporting());
            } else if (snapshot.isLeader()) {
                propose(input, snapshot, proposals);
            } else {
                refused =
                        ProposalCheck.violation(input, nextPlacement(input), snapshot::mayUnload)
                                .isPresent();
            }
        }
        if (snapshot.isLeader()) {
            forgetOfflineWorkers(snapshot, proposals);
        }
        return proposals;
    }

    /** Returns why models cannot be fully placed, by model id. */
    public SortedMap<String, String> shortfalls() {
        return keeper.target().shortfalls();
    }

    /** Returns what each model that is off its target does or waits for, by model id. */
    public Map<String, Move> moves() {
        return refused
                ? Maps.transformValues(
                        keeper.step().moves(), move -> new Move(move.goal(), Move.State.REFUSED, 0))
                : keeper.step().moves();
    }

    /**
     * Returns the shortfalls, plus reasons for models that are assigned but whose weights are
     * unavailable, and for replacements that would shorten a context.
     */
    public SortedMap<String, String> reasons() {
        return reasons;
    }

    /**
     * Returns the ids of the models that accept no new requests, until their responses have ended.
     */
    public Set<String> draining() {
        return keeper.step().draining();
    }

    /**
     * Returns, by worker id, the shards that the target lacks and that only their sessions keep.
     */
    public Map<String, List<ShardKey>> outgoing() {
        Set<String> waiting = Maps.filterValues(moves(), Move::waitsForSessions).keySet();
        Map<String, List<ShardKey>> outgoing = new TreeMap<>();
        if (!waiting.isEmpty()) {
            keeper.step()
                    .assignments()
                    .forEach((workerId, shards) ->
                            shards.stream()
                                    .filter(shard ->
                                            waiting.contains(shard.modelId())
                                                    && !target().shardsOf(workerId).contains(shard))
                                    .forEach(shard ->
                                            outgoing.computeIfAbsent(
                                                            workerId, _ -> new ArrayList<>())
                                                    .add(
                                                            new ShardKey(
                                                                    shard.modelId(),
                                                                    shard.span()))));
        }
        return outgoing;
    }

    /** Returns why replacements have given up their memory, by model id. */
    public Map<String, ReplacementFailure> failedReplacements() {
        return orderBuilder.failedReplacements();
    }

    /** Returns the shards that each worker should download ahead of a change, by worker id. */
    public SortedMap<String, List<HeldShard>> prefetches() {
        return keeper.step().prefetches();
    }

    Target target() {
        return keeper.target();
    }

    /** Returns, by model id, each context that is below the wanted one for lack of memory. */
    public SortedMap<String, Target.ShortContext> shortContexts() {
        return keeper.target().shortContexts();
    }

    /** Returns the planner's input for the last snapshot; null before the first. */
    public @Nullable PlanInput lastInput() {
        return lastInput;
    }

    /** Returns the number of targets computed so far. */
    public long plansMade() {
        return keeper.targetsMade();
    }

    private boolean isSettled(PlanInput view, long now) {
        if (!view.equals(lastSeen)) {
            if (lastSeen == null || keeper.hasSeen(lastSeen)) {
                unsettledSinceMillis = now;
            }
            changedAtMillis = now;
            lastSeen = view;
        }
        return now - changedAtMillis >= DEBOUNCE_MILLIS
                || now - unsettledSinceMillis >= MAX_DEBOUNCE_MILLIS;
    }

    private void advance(PlanInput input, LoadOrder order, PlacementSnapshot snapshot) {
        long now = snapshot.unixMillis();
        long before = keeper.targetsMade();
        Map<String, Long> since = starts.of(WaitStarts.Kind.SESSIONS);
        keeper.update(
                input,
                order,
                new Activity(now, history.uses(), since, absences.deadlines()),
                snapshot);
        moves().forEach((id, move) -> {
            if (move.waitsForSessions()) {
                starts.start(WaitStarts.Kind.SESSIONS, id, now);
            }
        });
        if (keeper.targetsMade() > before) {
            reasons = ShortfallMessages.explainUnavailable(input);
            reasons.putAll(Replacements.explainLostContexts(snapshot.state(), keeper.target()));
            reasons.putAll(shortfalls());
        }
    }

    private void propose(PlanInput input, PlacementSnapshot snapshot, List<Command> proposals) {
        Placement next = nextPlacement(input);
        boolean repeated = next.equals(proposed);
        if (repeated && snapshot.nowMillis() < retryAtMillis) {
            return;
        }
        proposed = next;
        retryAtMillis = snapshot.nowMillis() + RETRY_MILLIS;
        Optional<String> violation = ProposalCheck.violation(input, next, snapshot::mayUnload);
        refused = violation.isPresent();
        if (!refused) {
            proposals.add(new AdoptPlacement(next));
        } else if (!repeated) {
            onRefusal.accept(
                    "placement %d %s".formatted(next.generation(), violation.orElseThrow()));
        }
    }

    private Placement nextPlacement(PlanInput input) {
        long parent = input.current().generation();
        return new Placement(parent + 1, parent, keeper.step().assignments());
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
