package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.liveness.LeaseTable;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.placement.Distances;
import coop.sahkar.coordinator.placement.PlacementController;
import coop.sahkar.coordinator.placement.PlacementSnapshot;
import coop.sahkar.coordinator.state.Cluster;
import coop.sahkar.coordinator.state.DashboardState;
import coop.sahkar.coordinator.state.Membership;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.Governance;
import coop.sahkar.governance.ledger.Ledger;
import coop.sahkar.governance.vote.ProposalRegistry;
import coop.sahkar.proto.Span;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * Checks that no model stays uncovered for long while there is memory for it and all its weights
 * are obtainable. A gap may last while a worker fetches or loads a missing shard, or until the
 * deadline of an announced wait, plus a bounded time.
 */
final class GapMonitor {
    /** The longest time that a gap may go without any work to close it. */
    private static final long MAX_IDLE_MILLIS = 60_000;

    /**
     * A model must fit only if it fits in this fraction of the memory; fragmentation may waste the
     * rest.
     */
    private static final double USABLE_MEMORY_FRACTION = 0.7;

    /** Demand decays after the last request, which may cause a few more placements. */
    private static final int MAX_LATE_PLACEMENTS = 3;

    private static final long PLANNER_QUIET_MILLIS = 10_000;

    private final World world;
    private final SortedMap<String, Long> idleSince = new TreeMap<>();
    private final SortedMap<String, Boolean> wasCoverable = new TreeMap<>();
    private long stableGeneration;

    GapMonitor(World world) {
        this.world = world;
    }

    /** Restarts a model's timer, because a fault may have set back the work on its gap. */
    void resetTimer(String modelId) {
        idleSince.remove(modelId);
        wasCoverable.remove(modelId);
    }

    void tick() {
        long now = world.nowMillis();
        List<String> gaps = world.coverage().uncoveredModels();
        idleSince.keySet().retainAll(gaps);
        wasCoverable.keySet().retainAll(gaps);
        for (String model : gaps) {
            if (isBeingClosed(model)) {
                resetTimer(model);
                continue;
            }
            long idle = now - idleSince.computeIfAbsent(model, _ -> now);
            if (idle >= MAX_IDLE_MILLIS / 2 && !wasCoverable.containsKey(model)) {
                wasCoverable.put(model, isCoverable(model));
            }
            if (idle >= MAX_IDLE_MILLIS) {
                if (wasCoverable.getOrDefault(model, false) && isCoverable(model)) {
                    throw new InvariantViolation(
                            "%s has a gap, there is memory for it, and no worker has fetched or loaded it for %d s"
                                    .formatted(modelName(model), idle / 1000));
                }
                resetTimer(model);
            }
        }
    }

    private boolean isBeingClosed(String model) {
        if (world.coordinators().stream().anyMatch(one -> one.awaitsWorker(model))) {
            return true;
        }
        for (VirtualWorker worker : world.workers()) {
            if (worker.isAvailableAndStaying()) {
                if (worker.isPrefetching(model)) {
                    return true;
                }
                for (VirtualShard shard : worker.shards()) {
                    if (shard.key.modelId().equals(model) && shard.isStarting()) {
                        return true;
                    }
                }
            }
        }
        return false;
    }

    /**
     * Whether a plan from scratch for the live workers covers this model in addition to all models
     * that are covered or about to be. The planner need not evict one model for another.
     */
    private boolean isCoverable(String model) {
        return fits(model, shortfalls());
    }

    private boolean fits(String model, SortedMap<String, String> shortfalls) {
        List<String> gaps = world.coverage().uncoveredModels();
        Span whole = new Span(0, world.footprint(model).blockCount());
        return world.publishers().isFetchable(model, whole)
                && !shortfalls.containsKey(model)
                && shortfalls.keySet().stream()
                        .allMatch(other -> gaps.contains(other) && !isBeingClosed(other));
    }

    private SortedMap<String, String> shortfalls() {
        PoolState state = world.log().committed();
        SortedMap<String, WorkerRecord> liveWorkers = new TreeMap<>();
        LeaseTable leases = new LeaseTable(world.nowMillis());
        for (WorkerRecord record : state.workers().values()) {
            VirtualWorker worker = world.worker(record.id());
            if (worker != null && worker.isAvailableAndStaying()) {
                liveWorkers.put(record.id(), withUsableMemory(record));
                leases.attached(record.id(), world.nowMillis());
            }
        }
        PoolState fresh =
                new PoolState(
                        state.policy(),
                        liveWorkers,
                        state.models(),
                        Placement.EMPTY,
                        state.ticketKeys(),
                        AccountRegistry.EMPTY,
                        Ledger.EMPTY,
                        Cluster.EMPTY,
                        Membership.EMPTY,
                        ProposalRegistry.EMPTY,
                        Governance.EMPTY,
                        DashboardState.EMPTY,
                        List.of());
        var presence = new Liveness(() -> fresh, leases, world::nowMillis).snapshot();
        PlacementController decision = Invariants.strictController(new TreeMap<>());
        for (int round = 0; round < 2; round++) {
            long millis = world.nowMillis() + round * PLANNER_QUIET_MILLIS;
            var _ =
                    decision.decide(
                            new PlacementSnapshot(
                                    fresh,
                                    presence,
                                    new TreeSet<>(),
                                    false,
                                    millis,
                                    Distances.NONE,
                                    millis,
                                    new TreeSet<>(),
                                    _ -> 0));
        }
        return decision.shortfalls();
    }

    private static WorkerRecord withUsableMemory(WorkerRecord w) {
        return new WorkerRecord(
                w.id(),
                w.endpoint(),
                w.software(),
                w.library(),
                (long) (w.memoryBytes() * USABLE_MEMORY_FRACTION),
                w.decodeBytesPerSecond(),
                w.threads(),
                w.registeredAtMillis(),
                "",
                "");
    }

    boolean isPlacementStable() {
        return world.log().committed().placement().generation() - stableGeneration
                <= MAX_LATE_PLACEMENTS;
    }

    /** Checks, after the faults have stopped, that the placement has stabilized. */
    void checkPlacementStable() {
        long changes = world.log().committed().placement().generation() - stableGeneration;
        if (!isPlacementStable()) {
            throw new InvariantViolation(
                    "the world has healed and the placement still changes: %d times recently"
                            .formatted(changes));
        }
    }

    /** Whether a worker is still fetching or loading a missing shard, perhaps on a slow disk. */
    boolean isAnyGapClosing() {
        return world.coverage().uncoveredModels().stream().anyMatch(this::isBeingClosed);
    }

    /** Checks, after the faults have stopped, that every model that fits is covered. */
    void checkCovered() {
        SortedMap<String, String> shortfalls = shortfalls();
        for (String model : world.coverage().uncoveredModels()) {
            if (fits(model, shortfalls)) {
                throw new InvariantViolation(
                        "the world has healed, there is memory for %s, and it still has a gap"
                                .formatted(modelName(model)));
            }
        }
    }

    /**
     * Marks the point after which the placement should hardly change: returning workers have been
     * placed.
     */
    void expectStablePlacement() {
        stableGeneration = world.log().committed().placement().generation();
    }

    private static String modelName(String model) {
        return model.substring(0, model.indexOf('@'));
    }
}
