package coop.sahkar.coordinator.placement;

import com.google.common.collect.Sets;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.ShardKey;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.routing.ReplacementFailure;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerStandings;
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
 * Decides which placement commands to propose. It is polled with snapshots of the pool. It proposes
 * the steps of a {@link Planner}, which sees only members' workers if a {@link GuestPlanner} adds
 * the guests. Every coordinator does this, in order to explain shortfalls and waits; only the
 * leader proposes.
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

    private final SortedMap<String, Long> goneSinceMillis = new TreeMap<>();
    private final SortedMap<String, Long> waitStarts;
    private final Consumer<String> onRefusal;
    private final Planner planner;

    /** Null in a pool without guests, and in one whose requests need no consent to use them. */
    private @Nullable GuestPlanner guests;

    private @Nullable WorkerStandings standings;
    private Placement proposed = Placement.EMPTY;
    private long retryAtMillis;

    /**
     * Creates a controller.
     *
     * @param waitStarts when its waits began; it updates the map, which must outlast a restart
     * @param onRefusal receives the violation of each step that it refuses to propose
     */
    public PlacementController(SortedMap<String, Long> waitStarts, Consumer<String> onRefusal) {
        this.waitStarts = waitStarts;
        this.planner = new Planner(new WaitStarts(waitStarts, ""), onRefusal);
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
        observeGone(snapshot);
        Optional<SortedMap<String, List<AssignedShard>>> next = plan(snapshot, barred);
        List<Command> proposals = new ArrayList<>();
        if (snapshot.isLeader()) {
            next.ifPresent(assignments -> propose(assignments, snapshot, proposals));
            forgetOfflineWorkers(snapshot, proposals);
        }
        return proposals;
    }

    /** Returns the next assignments; empty until the inputs have settled. */
    private Optional<SortedMap<String, List<AssignedShard>>> plan(
            PlacementSnapshot snapshot, Set<String> barred) {
        Set<String> guestIds = snapshot.guests(() -> standings(snapshot.state()));
        if (!guestIds.isEmpty()) {
            guests = guests == null ? new GuestPlanner(planner, waitStarts, onRefusal) : guests;
            return guests.plan(snapshot, barred, guestIds);
        }
        if (guests != null) {
            guests.end(waitStarts);
            guests = null;
        }
        PlanInput input = planner.observe(snapshot, barred);
        if (!planner.isSettled(input, snapshot.nowMillis())) {
            return Optional.empty();
        }
        planner.advance(input, snapshot);
        return Optional.of(planner.assignments());
    }

    private WorkerStandings standings(PoolState state) {
        if (standings == null || !standings.holdFor(state)) {
            standings = new WorkerStandings(state);
        }
        return standings;
    }

    /** Returns why models cannot be fully placed, by model id. */
    public SortedMap<String, String> shortfalls() {
        return target().shortfalls();
    }

    /** Returns what each model that is off its target does or waits for, by model id. */
    public Map<String, Move> moves() {
        return guests == null ? planner.moves() : guests.byModel(Planner::moves);
    }

    /**
     * Returns the shortfalls, plus reasons for models that are assigned but whose weights are
     * unavailable, and for replacements that would shorten a context.
     */
    public SortedMap<String, String> reasons() {
        return guests == null ? planner.reasons() : guests.byModel(Planner::reasons);
    }

    /**
     * Returns the ids of the models that accept no new requests, until their responses have ended.
     */
    public Set<String> draining() {
        Set<String> own = planner.step().draining();
        return guests == null ? own : Sets.union(own, guests.overflow().step().draining());
    }

    /**
     * Returns, by worker id, the shards that the target lacks and that only their sessions keep.
     */
    public Map<String, List<ShardKey>> outgoing() {
        return guests == null ? planner.outgoing() : guests.byWorker(Planner::outgoing);
    }

    /** Returns why replacements have given up their memory, by model id. */
    public Map<String, ReplacementFailure> failedReplacements() {
        return guests == null
                ? planner.failedReplacements()
                : guests.byModel(Planner::failedReplacements);
    }

    /** Returns the shards that each worker should download ahead of a change, by worker id. */
    public SortedMap<String, List<HeldShard>> prefetches() {
        return guests == null
                ? planner.step().prefetches()
                : guests.byWorker(one -> one.step().prefetches());
    }

    Target target() {
        return guests == null ? planner.target() : guests.target();
    }

    /** Returns, by model id, each context that is below the wanted one for lack of memory. */
    public SortedMap<String, Target.ShortContext> shortContexts() {
        return target().shortContexts();
    }

    /**
     * Returns the planner's input for the last snapshot; null before the first. It includes the
     * guests, since a model that members cannot hold uses everyone.
     */
    public @Nullable PlanInput lastInput() {
        return (guests == null ? planner : guests.overflow()).latestInput();
    }

    /** Returns the number of targets computed so far. */
    public long plansMade() {
        return planner.targetsMade();
    }

    private void propose(
            SortedMap<String, List<AssignedShard>> assignments,
            PlacementSnapshot snapshot,
            List<Command> proposals) {
        Placement current = snapshot.state().placement();
        if (assignments.equals(current.assignments())) {
            return;
        }
        Placement next = new Placement(current.generation() + 1, current.generation(), assignments);
        if (!next.equals(proposed) || snapshot.nowMillis() >= retryAtMillis) {
            proposed = next;
            retryAtMillis = snapshot.nowMillis() + RETRY_MILLIS;
            proposals.add(new AdoptPlacement(next));
        }
    }

    private void observeGone(PlacementSnapshot snapshot) {
        goneSinceMillis
                .keySet()
                .removeIf(id -> {
                    WorkerPresence worker = snapshot.presence().get(id);
                    return worker == null || worker.state() != State.GONE;
                });
        for (WorkerPresence worker : snapshot.presence().values()) {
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
