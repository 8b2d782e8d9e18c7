package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.placement.PlacementController;
import coop.sahkar.coordinator.placement.PlacementSnapshot;
import coop.sahkar.coordinator.placement.ProposalCheck;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.AdoptPlacement;
import coop.sahkar.coordinator.state.rules.Outcome;
import coop.sahkar.coordinator.state.rules.Transition;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.worker.engine.SteppedEngine.SessionSnapshot;
import coop.sahkar.worker.stage.HeapBudget;
import coop.sahkar.worker.stage.StageShape;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * The invariants that must hold under any fault. A failed check throws a {@link
 * InvariantViolation}.
 */
final class Invariants {
    private static final int MAX_SHARDS_PER_WORKER = 4096;
    private static final int MAX_CHARS_SHOWN = 2000;

    private final LedgerChecker ledgerChecker = new LedgerChecker();

    LedgerChecker ledgerChecker() {
        return ledgerChecker;
    }

    /** Checks the state after a committed command was applied. */
    void checkApplied(PoolState before, Command command, Outcome outcome) {
        ledgerChecker.onApplied(before, command, outcome);
        PoolState after = outcome.state();
        long oldGeneration = before.placement().generation();
        long newGeneration = after.placement().generation();
        boolean adopts = command instanceof AdoptPlacement && outcome.refusal() == null;
        require(
                newGeneration == (adopts ? oldGeneration + 1 : oldGeneration),
                "placement %d followed %d",
                newGeneration,
                oldGeneration);
        require(
                after.recent().size() <= Transition.MAX_RECENT,
                "%d commands are remembered",
                after.recent().size());
        require(
                after.workers().size() <= Transition.MAX_WORKERS,
                "%d workers are known",
                after.workers().size());
    }

    /** Checks that a duplicate command changes nothing and gets the same result. */
    void checkIdempotent(PoolState state, Outcome first, Outcome second) {
        require(second.state().equals(state), "a duplicate command changed the state again");
        require(
                String.valueOf(first.refusal()).equals(String.valueOf(second.refusal())),
                "a duplicate command got a different result");
    }

    /** Checks that another coordinator reached the same state from the same command. */
    void checkReplicaState(String coordinator, PoolState expected, PoolState actual) {
        require(
                expected.equals(actual),
                "%s reached a different state from the same log",
                coordinator);
    }

    /** Checks the state that a coordinator restored from disk. */
    void checkSnapshotRoundTrip(PoolState written, PoolState read) {
        require(written.equals(read), "the restored snapshot differs from the written state");
    }

    /** Checks a newly adopted placement. */
    void checkPlacement(PlacementSnapshot snapshot, Placement next) {
        next.assignments().forEach((worker, shards) -> checkFits(snapshot.state(), worker, shards));
        Optional<String> violation = ProposalCheck.violation(snapshot, next);
        if (violation.isPresent()) {
            throw new InvariantViolation(
                    "placement %d %s; from %s to %s"
                            .formatted(
                                    next.generation(),
                                    violation.get(),
                                    describe(snapshot.state().placement()),
                                    describe(next)));
        }
    }

    /** Returns a production controller in which a refused proposal fails the simulation. */
    static PlacementController strictController(SortedMap<String, Long> waitStarts) {
        return new PlacementController(
                waitStarts,
                violation -> {
                    throw new InvariantViolation("refused: " + violation);
                });
    }

    static String describe(Placement placement) {
        StringBuilder text = new StringBuilder();
        placement
                .assignments()
                .forEach((worker, shards) -> {
                    text.append(worker);
                    shards.forEach(s ->
                            text.append(' ')
                                    .append(s.modelId(), 0, s.modelId().indexOf('@'))
                                    .append(s.span())
                                    .append('x')
                                    .append(s.kvCells()));
                    text.append("; ");
                });
        return text.substring(0, Math.min(MAX_CHARS_SHOWN, text.length()));
    }

    private static void checkFits(PoolState state, String worker, List<AssignedShard> shards) {
        WorkerRecord record = state.workers().get(worker);
        require(record != null, "unknown worker %s is in the placement", worker);
        long bytes = 0;
        for (AssignedShard shard : shards) {
            ModelRecord model = state.models().get(shard.modelId());
            if (model == null) {
                throw new InvariantViolation("a shard of an unknown model is placed: " + shard);
            }
            ModelFootprint footprint = model.footprint();
            bytes += footprint.memoryBytes(shard.span(), shard.kvCells(), KvMode.LEGACY);
        }
        require(
                record != null && bytes <= record.memoryBytes(),
                "worker %s is assigned %d bytes, more than it lends",
                worker,
                bytes);
    }

    /** Checks a worker after it acted on its assignment. */
    void checkReconciled(VirtualWorker worker) {
        require(
                worker.desired().generation() >= worker.newestGeneration(),
                "%s acts on placement %d although it has received %d",
                worker.id,
                worker.desired().generation(),
                worker.newestGeneration());
        long bytes = 0;
        for (VirtualShard shard : worker.shards()) {
            boolean inMemory =
                    switch (shard.phase) {
                        case FETCHING, FETCHED, FAILED -> false;
                        case LOADING, LOADED, SERVING, DRAINING, DRAINED -> true;
                    };
            bytes += inMemory ? shard.memoryBytes : 0;
        }
        require(
                bytes <= worker.hardware.memoryBytes(),
                "%s holds %d bytes, more than it lends",
                worker.id,
                bytes);
        require(
                worker.shards().size() <= MAX_SHARDS_PER_WORKER,
                "%s has %d shards",
                worker.id,
                worker.shards().size());
    }

    /**
     * Checks a worker that a head or a gateway wants to replace. At real size the network never
     * fails, so only a dead or a leaving worker qualifies.
     */
    void checkDeclaredLost(World world, String workerId, String reason) {
        VirtualWorker worker = world.worker(workerId);
        if (world.scenario().realSize() != null
                && worker != null
                && worker.isAvailableAndStaying()) {
            world.reportViolation(
                    "the live worker %s is declared lost: %s".formatted(workerId, reason));
        }
    }

    /** Checks the rows that wait at a worker against the shares of its heap. */
    void checkQueues(World world, VirtualWorker worker) {
        RealSize size = world.scenario().realSize();
        if (size == null) {
            return;
        }
        // Counted in rows, so that the check does not rely on the engine's own count of bytes. A
        // head's rows are tokens.
        long rows =
                worker.stages().stream()
                        .filter(stage -> !stage.model().shape().isHead())
                        .mapToLong(stage -> stage.engine().queuedRows())
                        .sum();
        long inbound = rows * size.width() * Float.BYTES + world.ring().unreadBytes(worker);
        long outbound = world.ring().outboundBytes(worker);
        world.stats().recordQueues(inbound, outbound);
        HeapBudget budget = HeapBudget.DEFAULT;
        if (inbound > budget.inboundBytes()) {
            world.reportViolation(
                    "%d received bytes wait at %s, whose budget is %d"
                            .formatted(inbound, worker.id, budget.inboundBytes()));
        } else if (outbound > budget.outboundBytes()) {
            world.reportViolation(
                    "%d bytes wait in the send queues of %s, whose budget is %d"
                            .formatted(outbound, worker.id, budget.outboundBytes()));
        }
    }

    /** Checks everything that can be recomputed from scratch. */
    void checkAll(World world) {
        for (VirtualWorker worker : world.workers()) {
            checkBoundaryLogs(worker, world.scenario().logBytes());
            require(
                    worker.queuedCount() <= ControlPath.MAX_QUEUED,
                    "%d messages wait for %s",
                    worker.queuedCount(),
                    worker.id);
        }
        require(
                world.ring().maxQueued() <= VirtualLink.MAX_QUEUED,
                "%d messages wait on a link",
                world.ring().maxQueued());
        for (String model : world.log().committed().models().keySet()) {
            SortedMap<Span, Integer> counted = new TreeMap<>();
            for (VirtualWorker worker : world.workers()) {
                if (worker.isAvailable()) {
                    worker.shards().stream()
                            .filter(s -> s.isServing() && s.key.modelId().equals(model))
                            .forEach(s -> counted.merge(s.key.span(), 1, Integer::sum));
                }
            }
            require(
                    counted.equals(world.coverage().replicaCounts(model)),
                    "the simulation's replica counts for %s are wrong",
                    model);
        }
    }

    private static void checkBoundaryLogs(VirtualWorker worker, long maxBytes) {
        long logged = 0;
        for (VirtualStage stage : worker.stages()) {
            for (SessionSnapshot session : stage.engine().sessions()) {
                logged += session.logBytes();
            }
        }
        require(logged <= maxBytes, "the boundary logs of %s have %d bytes", worker.id, logged);
    }

    /**
     * Checks, after a stage received messages or computed, that its sessions share no resources.
     */
    void checkSessions(String workerId, VirtualStage stage) {
        StageShape shape = stage.model().shape();
        Set<Integer> sequences = new TreeSet<>();
        int held = 0;
        int reserved = 0;
        List<SessionSnapshot> sessions = stage.engine().sessions();
        for (SessionSnapshot session : sessions) {
            reserved += session.reservedCells();
            require(
                    session.end() <= session.reservedCells(),
                    "on %s session %s has %d positions, but has reserved %d",
                    workerId,
                    session.session(),
                    session.end(),
                    session.reservedCells());
            if (session.isOffloaded()) {
                continue; // migrating to another worker
            }
            held += checkKvSequence(workerId, stage, session, sequences);
        }
        for (SessionSnapshot cached : stage.engine().cachedSessions()) {
            held += cached.isOffloaded() ? 0 : checkKvSequence(workerId, stage, cached, sequences);
        }
        require(
                stage.model().usedCells() == held && reserved <= shape.kvCells(),
                "on %s the KV cache has %d positions, but its sessions hold %d and have reserved %d of %d",
                workerId,
                stage.model().usedCells(),
                held,
                reserved,
                shape.kvCells());
        require(
                stage.model().openSamplers() <= sessions.size(),
                "on %s %d samplers are open for %d sessions",
                workerId,
                stage.model().openSamplers(),
                sessions.size());
    }

    /**
     * Checks that a session has its KV cache sequence to itself, and returns its position count.
     */
    private static int checkKvSequence(
            String workerId, VirtualStage stage, SessionSnapshot session, Set<Integer> sequences) {
        boolean exclusive = sequences.add(session.sequence());
        int cells = stage.model().cells(session.sequence());
        require(
                exclusive && cells == session.held(),
                "on %s session %s reports %d positions held and %d queued; the KV cache has %d",
                workerId,
                session.session(),
                session.held(),
                session.end() - session.held(),
                cells);
        return session.held() + checkDraftLanes(workerId, stage, session, sequences);
    }

    /** Checks that a session has its borrowed sequences to itself, and returns their positions. */
    private static int checkDraftLanes(
            String workerId, VirtualStage stage, SessionSnapshot session, Set<Integer> sequences) {
        int positions = 0;
        for (long rest = session.draftLanes(); rest != 0; rest &= rest - 1) {
            int lane = Long.numberOfTrailingZeros(rest);
            require(
                    sequences.add(lane),
                    "on %s the drafts of session %s use sequence %d, which has another owner",
                    workerId,
                    session.session(),
                    lane);
            positions += stage.model().cells(lane);
        }
        return positions;
    }

    /**
     * Checks that a stage holds no resources once the world has healed and all generations have
     * ended.
     */
    void checkReleased(VirtualStage stage) {
        require(
                stage.engine().isIdle()
                        && stage.model().usedCells() == 0
                        && stage.model().offloadedCount() == 0
                        && stage.engine().stats().kvReserved() == 0
                        && stage.engine().waitingRows() == 0
                        && stage.model().openSamplers() == 0,
                "%s still has sessions %s although all generations have ended",
                stage.shard().displayName(),
                stage.engine().sessions());
    }

    @SuppressWarnings({"FormatStringAnnotation", "AnnotateFormatMethod"})
    private static void require(boolean condition, String format, Object... values) {
        if (!condition) {
            throw new InvariantViolation(format.formatted(values));
        }
    }
}
