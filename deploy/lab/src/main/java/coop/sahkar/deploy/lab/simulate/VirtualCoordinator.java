package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.control.workers.FirstAssignment;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.LatencyTable;
import coop.sahkar.coordinator.liveness.LeaseTable;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerTraits;
import coop.sahkar.coordinator.placement.Distances;
import coop.sahkar.coordinator.placement.Move;
import coop.sahkar.coordinator.placement.PlacementSnapshot;
import coop.sahkar.coordinator.routing.PoolRouteRepairer;
import coop.sahkar.coordinator.routing.PoolRouteSelector;
import coop.sahkar.coordinator.routing.RecentLosses;
import coop.sahkar.coordinator.routing.RouteRepairer;
import coop.sahkar.coordinator.routing.RouteSelector;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.AdoptPlacement;
import coop.sahkar.coordinator.state.command.Command.RegisterWorker;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.proto.PoolClock;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.agent.reconcile.DesiredShard;
import coop.sahkar.worker.agent.reconcile.DesiredState;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * A simulated coordinator: the production lease, placement and routing code over a log replica.
 * Only the log and the starts of waits survive a restart.
 */
final class VirtualCoordinator {
    private static final long SEND_DELAY_MILLIS = 20;

    final String id;
    private final World world;
    private final VirtualLog.Replica log;
    private final VirtualUsagePoster usagePoster;
    private final SeededRandom random;
    private final SortedMap<String, ControlPath> attached = new TreeMap<>();
    private LeaseTable leases;
    private Liveness liveness;
    private final PlacementStrategy placement;
    private RecentLosses losses = new RecentLosses();
    private RouteSelector routeService;
    private RouteRepairer repairs;
    private boolean up;
    private boolean sendPending;
    private int boot;

    VirtualCoordinator(
            String id,
            World world,
            VirtualLog.Replica log,
            VirtualUsagePoster usagePoster,
            SeededRandom random) {
        this.id = id;
        this.world = world;
        this.log = log;
        this.usagePoster = usagePoster;
        this.random = random;
        this.leases = new LeaseTable(world.nowMillis());
        this.liveness = new Liveness(log, leases, world::nowMillis);
        this.placement = world.newPlacementStrategy();
        this.routeService = newRouteService();
        this.repairs = newRepairService();
    }

    void start() {
        up = true;
        boot++;
        leases = new LeaseTable(world.nowMillis());
        liveness = new Liveness(log, leases, world::nowMillis);
        placement.restart();
        losses = new RecentLosses();
        routeService = newRouteService();
        repairs = newRepairService();
        log.start();
        usagePoster.start();
        log.onChange(this::scheduleAssignments);
        tick(boot);
    }

    private RouteSelector newRouteService() {

        return new PoolRouteSelector(
                log,
                liveness,
                new LatencyTable(),
                losses,
                model -> placement.shortfalls().getOrDefault(model, ""),
                this::seal,
                () -> new SessionId(random.nextLong(), random.nextLong()),
                PoolClock.of(world::nowMillis));
    }

    private RouteRepairer newRepairService() {

        return new PoolRouteRepairer(
                log,
                liveness,
                new LatencyTable(),
                losses,
                model -> placement.shortfalls().getOrDefault(model, ""),
                this::seal,
                world::nowMillis);
    }

    private SealedTicket seal(Ticket ticket) {
        long workers = ticket.stages().stream().map(RouteStage::workerId).distinct().count();
        world.stats().recordRoute(workers < ticket.stages().size());
        return new SealedTicket(ticket, new byte[0], new byte[0], id);
    }

    /** Kills the process; peers see their streams close. */
    void crash() {
        world.trace().log(id, "dies");
        up = false;
        for (ControlPath path : List.copyOf(attached.values())) {
            long brokenStream = path.admittedStream;
            path.admittedStream = 0;
            path.sendDown(() -> path.worker.control().onStreamBroken(path, brokenStream));
        }
        attached.clear();
        world.workload().onGatewayDied(this);
        usagePoster.stop();
        log.stop();
    }

    /** The number of starts so far. */
    int boot() {
        return boot;
    }

    boolean isUp() {
        return up;
    }

    /** True if it leads, and announces a wait for a model's absent worker that is not overdue. */
    boolean awaitsWorker(String modelId) {
        Move move = placement.moves().get(modelId);
        return up
                && log.isLeader()
                && move != null
                && move.state() == Move.State.ABSENT_WORKER
                && world.nowMillis() < move.deadlineMillis();
    }

    RouteSelector routeService() {
        return routeService;
    }

    RouteRepairer repairs() {
        return repairs;
    }

    VirtualLog.Replica log() {
        return log;
    }

    VirtualUsagePoster usagePoster() {
        return usagePoster;
    }

    Liveness liveness() {
        return liveness;
    }

    private void tick(int atBoot) {
        if (!up || boot != atBoot) {
            return;
        }
        PlacementSnapshot snapshot =
                new PlacementSnapshot(
                        log.state(),
                        liveness.snapshot(),
                        world.publishers().unreachable(),
                        log.isLeader(),
                        world.nowMillis(),
                        Distances.NONE,
                        world.nowMillis(),
                        new TreeSet<>(),
                        liveness::resumesAtMillis);
        long plans = placement.plansMade();
        PlanTime startTime = PlanTime.now();
        List<Command> proposals = placement.decide(snapshot);
        liveness.setOutgoing(placement.outgoing());
        if (placement.plansMade() > plans) {
            world.stats().recordPlan(startTime.elapsed(placement.plansMade()));
        }
        try {
            proposals.forEach(command -> propose(snapshot, command));
        } catch (LogUnavailableException e) {
            world.trace().log(id, "cannot commit its plan: " + e.getMessage());
        }
        attached.values().forEach(this::sendPrefetches);
        world.scheduler().after(world.scenario().planIntervalMillis(), () -> tick(atBoot));
    }

    /** Only the leader's prefetches count. */
    private void sendPrefetches(ControlPath path) {
        List<HeldShard> shards =
                log.isLeader()
                        ? placement.prefetches().getOrDefault(path.worker.id, List.of())
                        : null;
        if (shards != null && !shards.equals(path.lastPrefetches)) {
            long stream = path.admittedStream;
            path.sendDown(() -> path.worker.prefetch(path, stream, shards));
        }
        path.lastPrefetches = shards;
    }

    private void propose(PlacementSnapshot snapshot, Command command) {
        Optional<Refusal> refusal = log.propose(command);
        if (refusal.isPresent()) {
            world.trace().log(id, "has a proposal rejected: " + refusal.get().message());
        } else if (command instanceof AdoptPlacement adopt) {
            world.trace()
                    .log(
                            id,
                            "adopts placement "
                                    + adopt.placement().generation()
                                    + ": "
                                    + Invariants.describe(adopt.placement()));
            world.invariants().checkPlacement(snapshot, adopt.placement());
        }
    }

    /** Handles a worker's handshake on a new stream. */
    void onHello(ControlPath path, long stream, WorkerRecord worker) {
        if (!up) {
            path.sendDown(() -> path.worker.control().onStreamBroken(path, stream));
            return;
        }
        Optional<Problem.Kind> refusal = register(worker);
        if (refusal.isPresent()) {
            path.sendDown(() -> path.worker.control().onRejected(path, stream, refusal.get()));
            return;
        }
        path.admittedAtMillis = world.nowMillis();
        path.admittedStream = stream;
        path.lastAssignment = null;
        path.lastPrefetches = null;
        path.draining = false;

        path.lease = leases.attached(worker.id(), WorkerTraits.NONE, world.nowMillis());
        attached.put(worker.id(), path);
        path.sendDown(() -> path.worker.control().onWelcome(path, stream));
        assign(path);
        scheduleAssignments();
        world.scheduler().after(FirstAssignment.DELAY_MILLIS, this::scheduleAssignments);
    }

    private Optional<Problem.Kind> register(WorkerRecord worker) {
        try {
            WorkerRecord known = log.state().workers().get(worker.id());
            if (known != null && known.sameAs(worker)) {
                return Optional.empty();
            }
            Optional<Refusal> refusal = log.propose(new RegisterWorker(worker));
            refusal.ifPresent(_ -> world.stats().recordRejectedWorker());
            return refusal.map(_ -> Problem.Kind.OVERLOADED);
        } catch (LogUnavailableException e) {
            return Optional.of(Problem.Kind.NOT_LEADER);
        }
    }

    void onReport(
            ControlPath path,
            long stream,
            long generation,
            List<ShardStatus> shards,
            List<HeldShard> held) {
        if (up && path.admittedStream == stream) {
            boolean changed =
                    leases.onReport(
                            path.worker.id,
                            path.lease,
                            generation,
                            shards,
                            held,
                            world.nowMillis());
            if (changed) {
                scheduleAssignments();
            }
        }
    }

    void onLeaving(ControlPath path, long stream) {
        if (up && path.admittedStream == stream) {
            leases.onLeaving(path.worker.id, path.lease);
            path.draining = true;
        }
    }

    void onStreamClosed(ControlPath path, long stream) {
        if (up && stream != 0 && path.admittedStream == stream) {
            leases.onStreamClosed(path.worker.id, path.lease, world.nowMillis());
            path.admittedStream = 0;
            attached.remove(path.worker.id, path);
        }
    }

    private void scheduleAssignments() {
        if (!sendPending) {
            sendPending = true;
            world.scheduler().after(SEND_DELAY_MILLIS, this::sendAssignments);
        }
    }

    private void sendAssignments() {
        sendPending = false;
        if (up) {
            attached.values().forEach(this::assign);
        }
    }

    /** Sends a worker its assignment, unless it already has the same one. */
    private void assign(ControlPath path) {
        PoolState state = log.state();
        long generation = state.placement().generation();
        List<AssignedShard> shards = state.placement().of(path.worker.id);
        boolean alreadySent =
                path.lastAssignment instanceof DesiredState sent && sent.generation() == generation;
        if (alreadySent && !path.draining) {
            return;
        }
        boolean first = path.lastAssignment == null;
        long attachedMillis = world.nowMillis() - path.admittedAtMillis;
        if (first && FirstAssignment.shouldDelay(shards.isEmpty(), attachedMillis)) {
            return;
        }
        DesiredState desired =
                new DesiredState(
                        generation,
                        shards.stream()
                                .filter(s -> state.models().containsKey(s.modelId()))
                                .filter(s -> !path.draining || isPlaceable(s.modelId()))
                                .map(VirtualCoordinator::desired)
                                .toList());
        if (desired.equals(path.lastAssignment)) {
            return;
        }
        path.lastAssignment = desired;
        long stream = path.admittedStream;
        path.sendDownUnreliably(() -> path.worker.assign(path, stream, desired));
    }

    /**
     * Whether a model can be placed without the draining workers; only then do they wait for
     * replacements.
     */
    private boolean isPlaceable(String modelId) {
        return !placement.shortfalls().containsKey(modelId);
    }

    static DesiredShard desired(AssignedShard shard) {
        return new DesiredShard(
                new ShardKey(shard.modelId(), shard.span()), shard.kvCells(), List.of());
    }
}
