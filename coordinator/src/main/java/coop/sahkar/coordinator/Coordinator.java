package coop.sahkar.coordinator;

import coop.sahkar.coordinator.accounts.AccessControl;
import coop.sahkar.coordinator.audit.AuditLoop;
import coop.sahkar.coordinator.audit.ModelFaults;
import coop.sahkar.coordinator.cluster.ClusterMonitor;
import coop.sahkar.coordinator.cluster.ClusterService;
import coop.sahkar.coordinator.cluster.GatewayAddresses;
import coop.sahkar.coordinator.cluster.LeaderTransferMonitor;
import coop.sahkar.coordinator.control.LimitsManager;
import coop.sahkar.coordinator.control.ModelsService;
import coop.sahkar.coordinator.control.PoolService;
import coop.sahkar.coordinator.control.PoolStatusView;
import coop.sahkar.coordinator.control.RelayService;
import coop.sahkar.coordinator.control.RoutesService;
import coop.sahkar.coordinator.control.TicketSigner;
import coop.sahkar.coordinator.control.TicketVerifier;
import coop.sahkar.coordinator.control.VoteLoop;
import coop.sahkar.coordinator.control.WithdrawalLoop;
import coop.sahkar.coordinator.control.WorkerControlService;
import coop.sahkar.coordinator.identity.CoordinatorIdentity;
import coop.sahkar.coordinator.identity.MembershipService;
import coop.sahkar.coordinator.liveness.LatencyTable;
import coop.sahkar.coordinator.liveness.LeaseTable;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.SourceMonitor;
import coop.sahkar.coordinator.placement.PlacementLoop;
import coop.sahkar.coordinator.raft.RaftMembers;
import coop.sahkar.coordinator.raft.RaftNode;
import coop.sahkar.coordinator.raft.RatisLog;
import coop.sahkar.coordinator.relay.RelayManager;
import coop.sahkar.coordinator.relay.RelayTokens;
import coop.sahkar.coordinator.routing.PoolRouteRepairer;
import coop.sahkar.coordinator.routing.PoolRouteSelector;
import coop.sahkar.coordinator.routing.RecentLosses;
import coop.sahkar.coordinator.routing.RepairLog;
import coop.sahkar.coordinator.routing.RepairTracker;
import coop.sahkar.coordinator.routing.RouteRepairer;
import coop.sahkar.coordinator.routing.RouteSelector;
import coop.sahkar.coordinator.routing.TicketSealer;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.LogUnavailableException;
import coop.sahkar.coordinator.state.PoolView;
import coop.sahkar.coordinator.usage.UsageService;
import coop.sahkar.proto.PoolClock;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.ModelStatus;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.SignedTicket;
import io.grpc.BindableService;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.IntSupplier;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * One coordinator without its gateway: the replicated log, who is here, the placement loop, the
 * route desk and the services that the gateway mounts on its port. This is where clocks and
 * randomness come in.
 */
public final class Coordinator implements AutoCloseable {
    private final String id;
    private final Time time;
    private final DataDirectory directory;
    private final RatisLog log;
    private final PlacementLoop placement;
    private final RouteSelector routes;
    private final RepairLog repairLog;
    private final PoolRouteRepairer repairs;
    private final RoutesService repairing;
    private final AuditLoop audits;
    private final ModelFaults modelFaults;
    private final PoolStatusView look;
    private final WorkerControlService workers;
    private final ModelsService models;
    private final WithdrawalLoop withdrawals;
    private final VoteLoop votes;
    private final RelayManager relay;
    private final RelayService relayService;
    private final CoordinatorIdentity identity;
    private final MembershipService members;
    private final LimitsManager limits;
    private final AccessControl gate;
    private final LedgerComponents books;
    private final ClusterService cluster;
    private final ClusterMonitor watch;
    private final String ticketKeyId;
    private final TicketVerifier tickets;
    private final TicketSealer seal;
    private final Liveness attendance;
    private final GatewayAddresses gateways;
    private final LeaderTransferMonitor lead;

    /** Whether a coordinator runs with a data directory already. */
    public static boolean runsIn(Path dataDirectory) {
        return DataDirectory.inUse(dataDirectory);
    }

    private Coordinator(
            CoordinatorOptions options,
            DataDirectory directory,
            RatisLog log,
            TicketSigner signer,
            CoordinatorIdentity identity,
            String hostKeyHash,
            SecureRandom random,
            Time time) {
        this.time = time;
        PoolClock clock = PoolClock.from(time);
        LongSupplier unixMillis = clock::earliestUnixMillis;
        LeaseTable leases = new LeaseTable(time.monotonicMillis(), time.timeoutFactor());
        this.attendance = new Liveness(log, leases, time::monotonicMillis);
        LatencyTable latencies = new LatencyTable();
        RecentLosses losses = new RecentLosses();
        this.id = options.id();
        this.directory = directory;
        this.identity = identity;
        this.log = log;
        this.placement = new PlacementLoop(log, attendance, new SourceMonitor(log, time), time);
        this.routes =
                desk(log, attendance, latencies, losses, placement::reason, signer, random, clock);
        RelayTokens tokens = new RelayTokens(HmacSecret.draw(random));
        this.relay = relay(options, leases, log, time);
        this.relayService = new RelayService(relay, tokens, attendance, log, unixMillis);
        this.tickets = new TicketVerifier(log, unixMillis);
        this.seal = signer;
        this.repairLog = new RepairLog(time::monotonicMillis);
        this.repairs = repairs(log, latencies, losses, signer, clock);
        this.repairing = new RoutesService(tickets, repairs, repairLog);
        this.audits = new AuditLoop(log, attendance, unixMillis, time);
        this.modelFaults = new ModelFaults(model -> log.state().models().containsKey(model), time);
        this.look = look(log, attendance, latencies, repairLog, placement::reason, relay);
        this.gateways = new GatewayAddresses(id, options.advertised(), log);
        this.members = new MembershipService(identity, log, gateways, unixMillis, random, time);
        this.workers =
                new WorkerControlService(
                        id,
                        gateways,
                        log,
                        attendance,
                        latencies,
                        unixMillis,
                        tokens,
                        identity.transport(),
                        model -> placement.shortfall(model).isEmpty(),
                        time);
        this.models = new ModelsService(log, look, unixMillis);
        this.withdrawals = new WithdrawalLoop(log, attendance, unixMillis, time);
        this.votes = new VoteLoop(log, unixMillis, time);
        this.cluster = new ClusterService(id, log, leases::attached);
        this.lead =
                new LeaderTransferMonitor(id, log, identity.transport(), leases::attached, time);
        this.ticketKeyId = signer.publicKey().keyId();
        this.watch =
                new ClusterMonitor(
                        id,
                        log,
                        alone -> StartupSteps.remember(directory.path(), raft(log), alone),
                        time);
        this.limits = limits(log, signer, identity.transport(), gateways, unixMillis, time);
        this.gate = limits.gate(hostKeyHash, random);
        this.books = LedgerComponents.of(id, log, random.nextLong(), unixMillis, time);
    }

    private static PoolRouteSelector desk(
            RatisLog log,
            Liveness workersHere,
            LatencyTable latencies,
            RecentLosses losses,
            Function<String, String> shortfalls,
            TicketSigner signer,
            SecureRandom random,
            PoolClock clock) {
        return new PoolRouteSelector(
                log,
                workersHere,
                latencies,
                losses,
                shortfalls,
                signer,
                () -> new SessionId(random.nextLong(), random.nextLong()),
                clock);
    }

    private PoolRouteRepairer repairs(
            PoolView pool,
            LatencyTable latencies,
            RecentLosses losses,
            TicketSigner signer,
            PoolClock clock) {
        return new PoolRouteRepairer(
                pool,
                attendance,
                latencies,
                losses,
                placement::shortfall,
                signer,
                clock::latestUnixMillis);
    }

    private PoolStatusView look(
            RatisLog its,
            Liveness workersHere,
            LatencyTable latencies,
            RepairLog mending,
            Function<String, String> shortfalls,
            RelayManager relays) {
        return new PoolStatusView(
                id,
                software(),
                its,
                workersHere,
                latencies,
                mending,
                audits.counts(),
                modelFaults,
                shortfalls,
                relays::bytes);
    }

    /** The first gateway is this one's own; the others are asked. */
    private static LimitsManager limits(
            RatisLog log,
            TicketSigner signer,
            Transport transport,
            Supplier<List<String>> gateways,
            LongSupplier unixMillis,
            Time time) {
        return new LimitsManager(
                log,
                signer,
                transport,
                () -> gateways.get().stream().skip(1).toList(),
                unixMillis,
                time);
    }

    private static RelayManager relay(
            CoordinatorOptions options, LeaseTable leases, RatisLog log, Time time) {
        return new RelayManager(
                options.advertised().stream().findFirst().orElse(""),
                leases,
                () -> log.state().policy().relayBytesPerSecond(),
                time);
    }

    private String raft(RatisLog its) {
        return its.members().view().members().stream()
                .filter(member -> member.id().equals(id))
                .map(RaftMembers.Member::raft)
                .findFirst()
                .orElse("");
    }

    /**
     * Starts a coordinator and waits until its log is ready.
     *
     * @throws CoordinatorException in a sentence, when it cannot
     */
    public static Coordinator start(CoordinatorOptions options, Time time) {
        SecureRandom random = new SecureRandom();
        RaftNodeResolver.checkId(options.id());
        CoordinatorIdentity identity =
                CoordinatorIdentity.read(options.dataDirectory(), options.id(), time);
        DataDirectory directory =
                DataDirectory.open(
                        options.dataDirectory(),
                        options.id(),
                        () -> StartupSteps.newcomer(options, identity.transport(), time));
        RatisLog log = null;
        try {
            TicketSigner signer = TicketSigner.open(directory.ticketKey());
            RaftNode place = RaftNodeResolver.of(options, directory);
            log =
                    RatisLog.open(
                            place,
                            directory.log(),
                            () -> new CommandId(random.nextLong(), random.nextLong()),
                            identity.transport(),
                            time);
            StartupSteps.join(options, identity.transport(), directory, place, log, time);
            StartupSteps.catchUp(options, identity.transport(), directory, log, time);
            identity.attach(log);
            StartupSteps.announce(log, signer.publicKey(), options.policy());
            Coordinator coordinator =
                    new Coordinator(
                            options,
                            directory,
                            log,
                            signer,
                            identity,
                            StartupSteps.hostKey(options, random),
                            random,
                            time);
            identity.keepFresh(coordinator.gateways);
            coordinator.placement.start();
            coordinator.limits.start();
            coordinator.books.loop().start();
            coordinator.watch.start();
            coordinator.lead.start();
            coordinator.withdrawals.start();
            coordinator.votes.start();
            return coordinator;
        } catch (LogUnavailableException | CoordinatorException e) {
            if (log != null) {
                log.close();
            }
            directory.close();
            throw e instanceof CoordinatorException known
                    ? known
                    : new CoordinatorException(String.valueOf(e.getMessage()), e);
        }
    }

    /**
     * Says to the pool where workers, clients and the other coordinators reach this one.
     *
     * @param gateway {@code host:port}
     */
    public void announce(String gateway) {
        announce(gateway, false);
    }

    /**
     * The same.
     *
     * @param asked whether this very address is wanted, also if only this machine can reach it
     *     while others know a better one
     */
    public void announce(String gateway, boolean asked) {
        gateways.announced(gateway);
        watch.announce(new CoordinatorRecord(id, gateway, FeatureLevel.KNOWN, ticketKeyId), asked);
    }

    /** Done, with a sentence, when this coordinator is a member of the pool no more. */
    public CompletableFuture<String> removed() {
        return watch.removed();
    }

    private static String software() {
        String version = Coordinator.class.getPackage().getImplementationVersion();
        return version == null ? "development" : version;
    }

    /** Draws routes. */
    public RouteSelector routes() {
        return routes;
    }

    /** Where repairs of running generations are told, to be shown in the status. */
    public RepairTracker repairLog() {
        return repairLog;
    }

    /** Draws the next routes of running sessions. */
    public RouteRepairer repairs() {
        return repairs;
    }

    /** The replicated state. */
    public PoolView pool() {
        return log;
    }

    /** How this coordinator speaks with other nodes. */
    public Transport transport() {
        return identity.transport();
    }

    /** Who pays for callers, and where what they use is counted. */
    public UsageService usage() {
        return books.desk();
    }

    /**
     * WorkerControl, Models, Pool, Relay, Routes, Limits, Ledger, Cluster and Identity, to be
     * mounted on the gateway's port.
     */
    public List<BindableService> services() {
        return List.of(
                workers,
                models,
                new PoolService(look, time),
                relayService,
                repairing,
                limits.service(),
                books.service(),
                cluster,
                members);
    }

    /** A token, in one line, with which one worker joins the co-operative. */
    public String invitation(int minutes) {
        return members.invitation(minutes);
    }

    /** Who may ask, and how much. */
    public AccessControl gate() {
        return gate;
    }

    /** Where this process reaches a worker that is relayed to here; empty for any other. */
    public Optional<InetSocketAddress> relayDoor(String workerId) {
        return relay.door(workerId);
    }

    /** The ticket of a session that runs; null if no coordinator has signed it. */
    public @Nullable Ticket ticketOf(SignedTicket signed) {
        return tickets.open(signed) instanceof Tickets.Valid(SealedTicket sealed)
                ? sealed.ticket()
                : null;
    }

    /** Whether workers that should serve a model may come back to this coordinator any moment. */
    public boolean awaitsWorkers(String model) {
        return look.awaitsWorkers(model);
    }

    /** Signs a ticket. */
    public SealedTicket seal(Ticket ticket) {
        return seal.seal(ticket);
    }

    /** Where the coordinators of the pool are reached, {@code host:port}, this one first. */
    public List<String> gateways() {
        return gateways.get();
    }

    /** One look at everything. */
    public PoolStatus status() {
        return look.status();
    }

    /** The models, by name, and whether each can be used now. */
    public List<ModelStatus> models() {
        return look.models();
    }

    /** Most tokens of a session with a model; 0 when that is not known. */
    public int contextLength(String idOrName) {
        return look.contextLength(idOrName);
    }

    /** Whether the log has a leader; its state was applied here before {@link #start} returned. */
    public boolean ready() {
        return !log.leaderId().isEmpty();
    }

    /**
     * Done, with a sentence, when its log can be written no more. It still answers what it knows,
     * but takes no change: whoever runs it should close it and start again.
     */
    public CompletableFuture<String> logFailure() {
        return log.failure().thenApply(failure -> String.valueOf(failure.getMessage()));
    }

    /** Room on the disk that holds its data folder, in bytes; 0 also where nobody can tell. */
    public long freeDiskBytes() {
        return directory.path().toFile().getUsableSpace();
    }

    /** Leaves every part where it is from now on: for a pool that is about to end. */
    public void freezePlacement() {
        placement.freeze();
    }

    /** The clock of this coordinator and its gateway. */
    public Time time() {
        return time;
    }

    /** This coordinator's id. */
    public String id() {
        return id;
    }

    /**
     * Tells the status where to read how many generations run here, and how many requests wait for
     * room.
     */
    public void count(IntSupplier running, IntSupplier waiting) {
        look.count(running, waiting);
    }

    /** Finds workers that compute wrongly, once it is given somebody who asks them. */
    public AuditLoop audits() {
        return audits;
    }

    /** The models that fail on every route. */
    public ModelFaults modelFaults() {
        return modelFaults;
    }

    /**
     * Ends the workers' streams, stops planning, posts the last usage, closes the log. Committed
     * state stays.
     */
    @Override
    public void close() {
        audits.close();
        modelFaults.close();
        workers.close();
        relay.close();
        models.close();
        withdrawals.close();
        votes.close();
        cluster.close();
        watch.close();
        lead.close();
        placement.close();
        identity.close();
        limits.close();
        books.loop().close();
        log.close();
        directory.close();
    }
}
