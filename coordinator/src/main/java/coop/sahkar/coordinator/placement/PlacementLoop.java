package coop.sahkar.coordinator.placement;

import coop.sahkar.base.PeriodicTask;
import coop.sahkar.coordinator.liveness.LatencyTable;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.PacedScan;
import coop.sahkar.coordinator.liveness.PlannedPrefetches;
import coop.sahkar.coordinator.liveness.SourceMonitor;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.routing.PlanOutcome;
import coop.sahkar.coordinator.routing.ReplacementFailure;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.AdoptPlacement;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.proto.time.Time;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Periodically passes a pool snapshot to {@link PlacementController} and proposes the commands it
 * returns. Confined to one thread.
 */
public final class PlacementLoop implements PlanOutcome, AutoCloseable {
    private static final int TICK_MILLIS = 100;
    private static final Logger LOG = LoggerFactory.getLogger(PlacementLoop.class);

    private final ReplicatedLog log;
    private final Liveness liveness;
    private final LatencyTable latencies;
    private final SourceMonitor sources;
    private final PeriodicTask loop;

    private final PlacementController controller;
    private final SortedMap<String, Long> waitStarts;
    private final Consumer<SortedMap<String, Long>> saveWaits;
    private volatile Map<String, Move> moves = Map.of();
    private final Time time;
    private boolean wasLeader;
    private volatile Set<String> draining = Set.of();
    private volatile Map<String, ReplacementFailure> failedReplacements = Map.of();
    private volatile boolean frozen;
    private volatile @Nullable PlanInput lastInput;
    private volatile Target target = Target.NONE;
    private SortedSet<String> liveWorkers = new TreeSet<>();
    private volatile SortedMap<String, String> shortfalls = new TreeMap<>();
    private volatile SortedMap<String, String> reasons = new TreeMap<>();

    /**
     * Creates a loop that resumes the saved waits, and passes them to {@code saveWaits} after each
     * tick.
     */
    public PlacementLoop(
            ReplicatedLog log,
            Liveness liveness,
            SourceMonitor sources,
            LatencyTable latencies,
            SortedMap<String, Long> savedWaits,
            Consumer<SortedMap<String, Long>> saveWaits,
            Time time) {
        this.waitStarts = new TreeMap<>(savedWaits);
        this.saveWaits = saveWaits;
        this.controller =
                new PlacementController(
                        waitStarts,
                        violation -> LOG.error("refused: {}; please report this bug", violation));
        this.latencies = latencies;
        this.log = log;
        this.time = time;
        this.liveness = liveness;
        this.sources = sources;
        this.loop = new PeriodicTask("sahkar-placement", time);
    }

    /** Starts the loop and the source monitor. */
    public void start() {
        sources.start();
        liveness.awaitWorkers();
        loop.start(new PacedScan(liveness, 1, this::tick), TICK_MILLIS);
    }

    /** Stops proposing. Planning continues, so that shortfalls are still reported. */
    public void freeze() {
        frozen = true;
    }

    /** Returns why a model cannot be fully placed, as of the last plan; empty if it can. */
    public String shortfall(String modelId) {
        return shortfalls.getOrDefault(modelId, "");
    }

    /** Returns the planner's latest input; empty before the first tick. */
    public Optional<PlanInput> lastInput() {
        return Optional.ofNullable(lastInput);
    }

    public Target target() {
        return target;
    }

    /** Returns what each model that is off its target does or waits for, by model id. */
    public Map<String, Move> moves() {
        return moves;
    }

    @Override
    public boolean isMoving(String modelId) {
        Move move = moves.get(modelId);
        return move != null && move.goal() != Move.Goal.UNLOAD;
    }

    @Override
    public String reason(String modelId) {
        return reasons.getOrDefault(modelId, "");
    }

    @Override
    public boolean isDraining(String modelId) {
        return draining.contains(modelId);
    }

    @Override
    public Optional<ReplacementFailure> failure(ModelRecord model) {
        return Optional.ofNullable(failedReplacements.get(model.id()))
                .filter(failure -> failure.concerns(model));
    }

    @Override
    public boolean isFrozen() {
        return frozen;
    }

    private void tick() {
        try {
            boolean isLeader = log.isLeader() && !frozen;
            if (isLeader && !wasLeader) {
                liveness.awaitWorkers();
            }
            wasLeader = isLeader;
            if (liveness.isPoolReconnecting()) {
                return;
            }
            PoolState state = log.state();
            SortedMap<String, WorkerPresence> presence = liveness.snapshotWithoutEngines();
            pollSourcesOnWorkerLoss(presence);
            liveness.availability().observe(presence.values(), time.unixMillis());
            PlacementSnapshot snapshot =
                    new PlacementSnapshot(
                            state,
                            presence,
                            sources.modelsWithoutSource(),
                            isLeader,
                            liveness.clockMillis(),
                            Distances.measured(latencies, state, presence, liveness.clockMillis()),
                            time.unixMillis(),
                            liveness.modelsInOutage(AbsenceGrace.OUTAGE_MILLIS),
                            liveness::resumesAtMillis);
            var proposals = controller.decide(snapshot, liveness.barred(state, presence.values()));
            lastInput = controller.lastInput();
            target = controller.target();
            shortfalls = controller.shortfalls();
            reasons = controller.reasons();
            failedReplacements = controller.failedReplacements();
            draining = frozen ? Set.of() : controller.draining();
            moves = frozen ? Map.of() : controller.moves();
            liveness.setOutgoing(frozen ? Map.of() : controller.outgoing());
            saveWaits.accept(waitStarts);
            proposals.forEach(this::propose);
            // After the proposals, so that a prefetch is assigned before it leaves the list.
            liveness.prefetches()
                    .set(
                            new PlannedPrefetches.Snapshot(
                                    controller.prefetches(),
                                    isLeader,
                                    liveness.prefetches()
                                            .provisional()
                                            .prune(state, liveness.clockMillis())));
        } catch (LogUnavailableException e) {
            LOG.warn(
                    "a placement could not be adopted and will be tried again: {}", e.getMessage());
        }
    }

    /**
     * Rechecks the sources when a worker is lost, so that the recovery plan does not rely on a
     * publisher that has exited.
     */
    private void pollSourcesOnWorkerLoss(SortedMap<String, WorkerPresence> presence) {
        SortedSet<String> current = new TreeSet<>();
        presence.forEach((id, worker) -> {
            if (worker.state() == State.CONNECTED) {
                current.add(id);
            }
        });
        if (!current.containsAll(liveWorkers)) {
            sources.pollNow();
        }
        liveWorkers = current;
    }

    private void propose(Command command) {
        Optional<Refusal> refusal = log.propose(command);
        if (command instanceof AdoptPlacement adopt) {
            long generation = adopt.placement().generation();
            refusal.ifPresentOrElse(
                    r -> LOG.info("placement {} was not adopted: {}", generation, r.message()),
                    () -> LOG.info("placement {} is adopted", generation));
        }
    }

    @Override
    public void close() {
        loop.close();
        sources.close();
    }
}
