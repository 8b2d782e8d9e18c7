package coop.sahkar.coordinator;

import coop.sahkar.base.Release;
import coop.sahkar.base.datafolder.CoordinatorException;
import coop.sahkar.coordinator.accounts.AccessControl;
import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator;
import coop.sahkar.coordinator.audit.AuditCounts;
import coop.sahkar.coordinator.audit.AuditLoop;
import coop.sahkar.coordinator.audit.ModelFaults;
import coop.sahkar.coordinator.cluster.BaselineLog;
import coop.sahkar.coordinator.cluster.ClusterMonitor;
import coop.sahkar.coordinator.cluster.ClusterService;
import coop.sahkar.coordinator.cluster.LeaderTransferMonitor;
import coop.sahkar.coordinator.cluster.SegmentLoop;
import coop.sahkar.coordinator.cluster.SegmentPeers;
import coop.sahkar.coordinator.control.CoordinatorFeatures;
import coop.sahkar.coordinator.control.GatewayAddresses;
import coop.sahkar.coordinator.control.LeaderLoop;
import coop.sahkar.coordinator.control.LimitsManager;
import coop.sahkar.coordinator.control.RecordService;
import coop.sahkar.coordinator.control.RoutesService;
import coop.sahkar.coordinator.control.TicketSigner;
import coop.sahkar.coordinator.control.TicketVerifier;
import coop.sahkar.coordinator.control.VoteLoop;
import coop.sahkar.coordinator.control.models.KeyValueSections;
import coop.sahkar.coordinator.control.models.ModelDemandLoop;
import coop.sahkar.coordinator.control.models.ModelFits;
import coop.sahkar.coordinator.control.models.ModelsService;
import coop.sahkar.coordinator.control.models.WithdrawalLoop;
import coop.sahkar.coordinator.control.status.CoordinatorPeers;
import coop.sahkar.coordinator.control.status.PoolHealth;
import coop.sahkar.coordinator.control.status.PoolService;
import coop.sahkar.coordinator.control.status.PoolStatusView;
import coop.sahkar.coordinator.control.status.ProblemExplainer;
import coop.sahkar.coordinator.control.workers.DirectLinksService;
import coop.sahkar.coordinator.control.workers.NodeExpiry;
import coop.sahkar.coordinator.control.workers.WorkerControlService;
import coop.sahkar.coordinator.dashboard.Dashboard;
import coop.sahkar.coordinator.dashboard.PoolEventLoop;
import coop.sahkar.coordinator.identity.CaKeyReplicator;
import coop.sahkar.coordinator.identity.CoordinatorIdentity;
import coop.sahkar.coordinator.identity.MembershipService;
import coop.sahkar.coordinator.liveness.DistantHeads;
import coop.sahkar.coordinator.liveness.LatencyTable;
import coop.sahkar.coordinator.liveness.LeaseTable;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.PoolScale;
import coop.sahkar.coordinator.operator.AdoptedModels;
import coop.sahkar.coordinator.placement.PlacementLoop;
import coop.sahkar.coordinator.raft.RaftMembers;
import coop.sahkar.coordinator.raft.RaftNode;
import coop.sahkar.coordinator.raft.RatisLog;
import coop.sahkar.coordinator.routing.ModelDemand;
import coop.sahkar.coordinator.routing.OnDemandRoutes;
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
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.ModelTask;
import coop.sahkar.coordinator.state.PoolView;
import coop.sahkar.coordinator.state.WorkerStandings;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.coordinator.usage.UsageService;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.governance.record.SegmentSource;
import coop.sahkar.model.capacity.Candidate;
import coop.sahkar.proto.PoolClock;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.record.Checkpoint;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.CertificateAuthority;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.ListFitsReply;
import coop.sahkar.proto.v1.ModelCopy;
import coop.sahkar.proto.v1.ModelDefaultsStatus;
import coop.sahkar.proto.v1.ModelFit;
import coop.sahkar.proto.v1.ModelStatus;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.SignedTicket;
import io.grpc.BindableService;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.IntSupplier;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * A coordinator without its gateway: the replicated log, worker liveness, the placement loop,
 * routing, and the gRPC services that the gateway mounts on its port. Clocks and randomness are
 * injected from here.
 */
public final class Coordinator implements GatewayPool, AutoCloseable {
    private final String id;
    private final Time time;
    private final DataDirectory directory;
    private final RatisLog log;

    /** The log for the components that take no part in changes of membership. */
    private final ReplicatedLog servingLog;

    private final PlacementLoop placement;
    private final OnDemandRoutes routes;
    private final ModelDemandLoop demand;
    private final RepairLog repairLog;

    private final RoutesService routesService;
    private final AuditLoop audits;
    private final ModelFaults modelFaults;
    private final PoolStatusView statusView;
    private volatile Supplier<CompletableFuture<?>> modelFilesCheck =
            GatewayPool.super::checkModelFiles;
    private final WorkerControlService workerControl;
    private final ModelsService models;

    private final WithdrawalLoop withdrawals;
    private final VoteLoop votes;
    private final LeaderLoop expiry;
    private final ObservationSaver observations;
    private final AdoptedModels adoptedModels;
    private final RelayComponents relay;
    private final CoordinatorIdentity identity;
    private final MembershipService members;
    private final CoordinatorFeatures features = new CoordinatorFeatures();
    private final CaKeyReplicator caKey;
    private final LimitsManager limits;
    private final CoordinatorPeers peers;
    private final AccessControl accessControl;
    private final LedgerComponents ledger;
    private final PoolEventLoop events;
    private final RecordService publicRecord;
    private final ClusterService cluster;
    private final ClusterMonitor clusterMonitor;
    private final SegmentLoop segments;
    private final String ticketKeyId;
    private final TicketVerifier tickets;
    private final TicketSealer sealer;
    private final Liveness liveness;
    private final GatewayAddresses gateways;
    private final LeaderTransferMonitor leaderMonitor;

    /** Returns whether a running coordinator holds the data directory. */
    public static boolean isRunningIn(Path dataDirectory) {
        return DataDirectory.isInUse(dataDirectory);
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
        this.liveness = new Liveness(log, leases, time::monotonicMillis);
        LatencyTable latencies = new LatencyTable();
        RecentLosses losses = new RecentLosses();
        this.id = options.id();
        this.directory = directory;
        this.identity = identity;
        this.log = log;
        this.servingLog = new BaselineLog(log);
        this.gateways = new GatewayAddresses(id, options.advertised(), log);
        this.relay = RelayComponents.of(id, gateways, log, liveness, random, unixMillis, time);
        this.placement = createPlacementLoop(latencies);

        this.tickets = new TicketVerifier(log, unixMillis);
        this.sealer = signer;
        this.repairLog = new RepairLog(time::monotonicMillis);
        PoolRouteRepairer repairs = repairs(log, latencies, losses, signer, clock);

        RouteSelector selector =
                createRouter(
                        log, liveness, latencies, losses, placement::reason, signer, random, clock);
        this.routes =
                new OnDemandRoutes(
                        servingLog, liveness, placement, selector, repairs, time::unixMillis);
        this.demand = new ModelDemandLoop(servingLog, routes, liveness, time);
        this.routesService = new RoutesService(tickets, repairs, repairLog);
        this.audits = new AuditLoop(servingLog, liveness, unixMillis, time);
        this.modelFaults = new ModelFaults(model -> log.state().models().containsKey(model), time);
        this.members = createMembership(unixMillis, random);
        this.caKey = new CaKeyReplicator(identity, log, features, time);
        this.workerControl = createWorkerControl(latencies, unixMillis);
        this.statusView = createStatusView(latencies);
        this.adoptedModels = createAdoptedModels(latencies);
        this.models = createModelsService(unixMillis);
        this.withdrawals =
                new WithdrawalLoop(
                        servingLog, liveness, unixMillis, workerControl::setRemoved, time);
        this.votes = new VoteLoop(servingLog, unixMillis, time);
        this.expiry = NodeExpiry.loop(servingLog, liveness, time);
        this.observations = createObservationSaver();
        this.publicRecord = new RecordService(log, signer);
        this.cluster = createClusterService(leases);
        this.segments = new SegmentLoop(log, time);
        this.leaderMonitor =
                new LeaderTransferMonitor(id, log, identity.transport(), leases::attached, time);
        this.ticketKeyId = signer.publicKey().keyId();
        this.clusterMonitor =
                new ClusterMonitor(
                        id, log, directory.path(), transport(), this::saveMembership, time);
        this.limits =
                createLimits(servingLog, signer, identity.transport(), gateways, unixMillis, time);
        this.peers = createPeers();
        this.accessControl = limits.createAccessControl(hostKeyHash, random);
        this.ledger = LedgerComponents.of(id, servingLog, liveness, random, unixMillis, time);
        this.events = new PoolEventLoop(servingLog, ledger.dashboard(), liveness, repairLog, time);
    }

    private ObservationSaver createObservationSaver() {
        return new ObservationSaver(
                directory, log, liveness.availability(), relay.manager().budget(), time);
    }

    private CoordinatorPeers createPeers() {
        return new CoordinatorPeers(
                id,
                log,
                transport(),
                () -> identity.authority().isPresent(),
                limits.passes(),
                statusView,
                time);
    }

    private WorkerControlService createWorkerControl(
            LatencyTable latencies, LongSupplier unixMillis) {
        return new WorkerControlService(
                id,
                gateways,
                relay.sources(),
                servingLog,
                liveness,
                latencies,
                unixMillis,
                relay.tokens(),
                identity.transport(),
                model -> placement.shortfall(model).isEmpty(),
                time);
    }

    private MembershipService createMembership(LongSupplier unixMillis, SecureRandom random) {
        long lifetime = CertificateAuthority.USUAL_LIFETIME_MILLIS;
        return new MembershipService(
                identity, log, gateways::shared, unixMillis, random, lifetime, time);
    }

    private ClusterService createClusterService(LeaseTable leases) {
        SegmentPeers peers = new SegmentPeers(id, log, identity.transport(), time);
        log.segments().setPeers(peers);
        return new ClusterService(id, log, leases::attached, peers, time);
    }

    private void saveMembership(boolean alone) {
        StartupSteps.saveMembership(directory.path(), raftEndpoint(log), alone);
    }

    private static PoolRouteSelector createRouter(
            RatisLog log,
            Liveness liveness,
            LatencyTable latencies,
            RecentLosses losses,
            Function<String, String> shortfalls,
            TicketSigner signer,
            SecureRandom random,
            PoolClock clock) {
        return new PoolRouteSelector(
                log,
                liveness,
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
                liveness,
                latencies,
                losses,
                placement::shortfall,
                signer,
                clock::latestUnixMillis);
    }

    private PlacementLoop createPlacementLoop(LatencyTable latencies) {
        SavedNumbers waits = new SavedNumbers(directory.waits());
        return new PlacementLoop(
                servingLog, liveness, relay.monitor(), latencies, waits.read(), waits::write, time);
    }

    private PoolStatusView createStatusView(LatencyTable latencies) {
        return new PoolStatusView(
                id,
                Release.current().name(),
                log,
                liveness,
                latencies,
                repairLog,
                audits.counts(),
                modelFaults,
                workerControl.loadTests(),
                routes.outcome(),
                placement::target,
                placement::moves,
                time::unixMillis,
                relay.manager());
    }

    private AdoptedModels createAdoptedModels(LatencyTable latencies) {
        return new AdoptedModels(
                servingLog,
                () ->
                        new DistantHeads(log.state(), latencies, liveness.clockMillis())
                                .missingDraftModels(),
                time);
    }

    private ModelsService createModelsService(LongSupplier unixMillis) {
        ModelFits fits = new ModelFits(log, placement::lastInput, statusView::status, time);
        return new ModelsService(
                servingLog,
                statusView,
                fits,
                liveness,
                this::coordinators,
                adoptedModels,
                new KeyValueSections(log, this::sourcesOf, identity.transport(), time),
                unixMillis);
    }

    /** Skips the first gateway, which is this coordinator's own; only the others are queried. */
    private static LimitsManager createLimits(
            ReplicatedLog log,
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

    private String raftEndpoint(RatisLog raftLog) {
        return raftLog.members().view().members().stream()
                .filter(member -> member.id().equals(id))
                .map(RaftMembers.Member::raft)
                .findFirst()
                .orElse("");
    }

    /**
     * Starts a coordinator and waits until its log is ready.
     *
     * @throws CoordinatorException with a user-facing message, if it cannot start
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
                        () -> StartupSteps.newIdentity(options, identity.transport(), time));
        RatisLog log = null;
        try {
            TicketSigner signer = TicketSigner.open(directory.ticketKey());
            RaftNode raftNode = RaftNodeResolver.resolve(options, directory);
            log =
                    RatisLog.open(
                            raftNode,
                            directory.log(),
                            () -> new CommandId(random.nextLong(), random.nextLong()),
                            identity.transport(),
                            time);
            StartupSteps.join(options, identity.transport(), directory, raftNode, log, time);
            StartupSteps.catchUp(options, identity.transport(), directory, log, time);
            identity.attach(log);
            StartupSteps.initializeAccess(log, options.initialAccess());
            StartupSteps.publishKeyAndPolicy(log, signer.publicKey(), options);
            ClusterMonitor.raiseLevelIfAlone(options.id(), signer.publicKey().keyId(), log);
            Coordinator coordinator =
                    new Coordinator(
                            options,
                            directory,
                            log,
                            signer,
                            identity,
                            StartupSteps.createHostKey(options, random),
                            random,
                            time);
            coordinator.caKey.start(options.joinAddress() != null);
            identity.startRenewal(coordinator.gateways);
            coordinator.relay.onSourcesChanged(coordinator.workerControl::requestSend);
            coordinator.startLoops();
            return coordinator;
        } catch (LogUnavailableException | CoordinatorException e) {
            if (log != null) {
                log.close();
            }
            directory.close();
            throw e instanceof CoordinatorException coordinatorFailure
                    ? coordinatorFailure
                    : new CoordinatorException(String.valueOf(e.getMessage()), e);
        }
    }

    private void startLoops() {
        observations.start();
        expiry.start();
        workerControl.start(statusView::status, members::revocationOfWorker);
        placement.start();
        demand.start();
        limits.start();
        peers.start();
        ledger.loop().start();
        events.start();
        clusterMonitor.start();
        leaderMonitor.start();
        withdrawals.start();
        votes.start();
        segments.start();
    }

    /** Replaces this coordinator's certificate if it does not have exactly these host names. */
    public void setCertificateHosts(List<String> hosts) {
        identity.setHosts(
                hosts, () -> List.copyOf(log.state().cluster().gatewaysExcept(id).values()));
    }

    /**
     * Announces the address at which workers, clients and other coordinators reach this one.
     *
     * @param gateway {@code host:port}
     */
    public void announce(String gateway) {
        announce(gateway, false, new TreeMap<>());
    }

    /**
     * Announces this coordinator's address.
     *
     * @param explicit whether to use exactly this address, even if it is only reachable locally and
     *     the pool knows a better one
     * @param settings see {@link CoordinatorRecord#settings}
     */
    public void announce(String gateway, boolean explicit, SortedMap<String, String> settings) {
        gateways.setBoundAddress(gateway);
        features.announce(
                settings,
                all ->
                        clusterMonitor.announce(
                                new CoordinatorRecord(
                                        id, gateway, FeatureLevel.SUPPORTED, ticketKeyId, all),
                                explicit));
    }

    /** Returns the features that this coordinator announces. */
    public CoordinatorFeatures features() {
        return features;
    }

    /**
     * Returns a future that completes with a message when this coordinator is removed from the
     * pool.
     */
    public CompletableFuture<String> removed() {
        return clusterMonitor.removed();
    }

    /** Removes this coordinator from the Raft group; see {@link RaftMembers#remove}. */
    public void leave() {
        log.members().remove(id);
    }

    /** See {@link ClusterService#setRestartCommand}. */
    public void setRestartCommand(UnaryOperator<String> command) {
        cluster.setRestartCommand(command);
    }

    /** Returns the service that selects routes. */
    @Override
    public RouteSelector routes() {
        return routes;
    }

    /** Returns the sink for repairs of running generations, which the status displays. */
    @Override
    public RepairTracker repairLog() {
        return repairLog;
    }

    /** Returns the service that selects replacement routes for running sessions. */
    @Override
    public RouteRepairer repairs() {
        return routes;
    }

    @Override
    public ModelDemand demand() {
        return demand.demand();
    }

    @Override
    public OptionalInt loadPercent(String modelId) {
        return routes.loadPercent(modelId);
    }

    @Override
    public Problem explain(Problem problem) {
        return ProblemExplainer.explain(problem, log.state(), liveness);
    }

    @Override
    public Map<String, List<String>> aliases() {
        return log.state().accounts().access().models().aliases();
    }

    /** True if a publisher currently serves the model through this coordinator. */
    public boolean isOffered(String modelId) {
        return relay.publishers().isOffered(modelId);
    }

    /** Returns the sources from which this coordinator can download a model now. */
    public List<String> sourcesOf(String modelId) {
        return relay.localSources(modelId, log.state(), liveness.snapshotWithoutEngines().values());
    }

    /**
     * Supplies the status with the state of this coordinator's copy of each model, by id.
     *
     * @param check implements {@link #checkModelFiles}
     */
    public void setCopies(
            Function<String, Optional<ModelCopy>> copies, Supplier<CompletableFuture<?>> check) {
        modelFilesCheck = check;
        statusView.setCopies(copies);
        relay.sources()
                .setCopies(id -> copies.apply(id).filter(ModelCopy::getComplete).isPresent());
    }

    @Override
    public CompletableFuture<?> checkModelFiles() {
        return modelFilesCheck.get();
    }

    /**
     * Tells the workers that a copy has become complete or is gone, which decides what they may
     * evict.
     */
    public void onCopyChanged() {
        workerControl.requestSend();
    }

    /** Sets the bytes that this coordinator relays per month; 0 for no limit. */
    public void setRelayBudget(long bytes) {
        relay.manager().budget().setMonthlyBytes(bytes);
    }

    /**
     * Marks the pool as a home pool.
     *
     * @param workerId the worker on this coordinator's machine; empty if there is none
     */
    public void setHome(String workerId) {
        statusView.setHome(workerId);
    }

    /** Announces a new address while the coordinator runs; see {@link #announce}. */
    public void moveTo(String gateway, SortedMap<String, String> settings) {
        gateways.moveTo(gateway);
        announce(gateway, true, settings);
        workerControl.requestSend();
    }

    /** The replicated state. */
    public PoolView pool() {
        return log;
    }

    /** The record's sealed segments. */
    public SegmentSource segments() {
        return log.segments();
    }

    /** Returns the transport (plaintext or TLS) for connections to other nodes. */
    @Override
    public Transport transport() {
        return identity.transport();
    }

    /** Returns the service that maps callers to paying accounts and records their usage. */
    @Override
    public UsageService usage() {
        return ledger.recorder();
    }

    @Override
    public Dashboard dashboard() {
        return ledger.dashboard();
    }

    /**
     * WorkerControl, Models, Pool, Relay, Publishers, Routes, Limits, Ledger, PublicRecord, Cluster
     * and Identity, to be mounted on the gateway's port.
     */
    @Override
    public List<BindableService> services() {
        return List.of(
                workerControl,
                models,
                new PoolService(statusView, this::checkModelFiles, time),
                relay.service(),
                relay.publishers(),
                new DirectLinksService(relay.service(), workerControl, log),
                routesService,
                limits.service(),
                ledger.service(),
                publicRecord,
                cluster,
                caKey,
                members);
    }

    @Override
    public Optional<IndexReplicas> indexReplicas() {
        return Optional.of(
                new IndexReplicas(directory.prefixIndex(), gateways::peers, limits.passes()));
    }

    @Override
    public Optional<Path> responsesFile() {
        return Optional.of(directory.responses());
    }

    @Override
    public Optional<CoordinatorPeers> peers() {
        return Optional.of(peers);
    }

    @Override
    public Optional<AdoptedModels> adoptedModels() {
        return Optional.of(adoptedModels);
    }

    @Override
    public Optional<Checkpoint> checkpoint(MerkleLog record) {
        return publicRecord.checkpoint(record);
    }

    /** Creates a single-line token with which one worker can join the co-operative. */
    @Override
    public String createJoinToken(Actor issuer, int minutes) {
        if (transport().tls().isEmpty()) {
            throw new IllegalArgumentException(NO_JOIN_TOKENS);
        }
        return members.createJoinToken(issuer, Role.WORKER, "", minutes);
    }

    @Override
    public String createAccountToken(Actor owner, Role role, int minutes) {
        return members.createJoinToken(owner, role, owner.account(), minutes);
    }

    /** Returns the authentication and rate limiting for API requests. */
    @Override
    public AccessControl accessControl() {
        return accessControl;
    }

    /**
     * Returns the local address of a worker that is relayed through this coordinator; empty for any
     * other worker.
     */
    @Override
    public Optional<InetSocketAddress> relayAddress(String workerId) {
        return relay.manager().proxyAddress(workerId);
    }

    /** Returns the ticket of a running session; null if no coordinator has signed it. */
    @Override
    public @Nullable Ticket verifyTicket(SignedTicket signed) {
        return tickets.verify(signed) instanceof Tickets.Valid(SealedTicket sealed)
                ? sealed.ticket()
                : null;
    }

    /**
     * Returns whether workers assigned to a model are expected to reconnect to this coordinator
     * shortly.
     */
    @Override
    public boolean isAwaitingWorkers(String model) {
        return statusView.awaitsWorkers(model);
    }

    /** Signs a ticket. */
    @Override
    public SealedTicket signTicket(Ticket ticket) {
        return sealer.seal(ticket);
    }

    /** Returns the {@code host:port} of every coordinator in the pool, this one first. */
    @Override
    public List<String> coordinators() {
        return gateways.get();
    }

    /** Returns a snapshot of the pool's status. */
    @Override
    public PoolStatus status() {
        return statusView.status();
    }

    @Override
    public PoolHealth health() {
        return statusView.health();
    }

    /** Lists the models, sorted by name, with their readiness. */
    @Override
    public List<ModelStatus> models() {
        return statusView.models();
    }

    @Override
    public CompletableFuture<ModelFit> fit(Candidate model) {
        return models.fits().fit(model, 0);
    }

    @Override
    public CompletableFuture<ListFitsReply> listFits() {
        return models.fits().list();
    }

    /** Returns the maximum number of tokens in a session with a model; 0 if unknown. */
    @Override
    public int contextLength(String idOrName) {
        return statusView.contextLength(idOrName);
    }

    @Override
    public boolean readsImages(String modelId) {
        ModelRecord model = log.state().models().get(modelId);
        return model != null && model.manifest().readsImages();
    }

    @Override
    public ModelDefaultsStatus defaults(String modelId) {
        return statusView.defaults(modelId);
    }

    @Override
    public ModelTask task(String modelId) {
        ModelRecord model = log.state().models().get(modelId);
        return model == null ? ModelTask.GENERATION : ModelTask.of(model.manifest());
    }

    @Override
    public Optional<String> unreadiness() {
        return log.stall()
                .or(() ->
                        log.leaderId().isEmpty()
                                        || log.ageMillis()
                                                > ApiKeyAuthenticator.MAX_STALENESS_MILLIS
                                ? Optional.of(NO_LEADER)
                                : Optional.empty())
                .or(this::belowBaseline)
                .or(() ->
                        statusView.isGenerationBroken()
                                ? Optional.of(
                                        "no model works, although workers have tried; 'sahkar status' shows the cause")
                                : Optional.empty());
    }

    @Override
    public Optional<String> belowBaseline() {
        return BaselineLog.belowBaseline(log.state());
    }

    @Override
    public Optional<UUID> groupId() {
        return Optional.of(directory.identity().groupId());
    }

    /**
     * Returns a future that completes with a message when the log becomes unwritable. The
     * coordinator then still serves reads but accepts no changes; its owner should close and
     * restart it.
     */
    public CompletableFuture<String> logFailure() {
        return log.failure().thenApply(failure -> String.valueOf(failure.getMessage()));
    }

    /** Returns the free space on the data directory's disk; 0 if unknown. */
    @Override
    public OptionalLong freeDiskBytes() {
        return OptionalLong.of(directory.path().toFile().getUsableSpace());
    }

    /** Stops all further placement changes, for a pool that is about to shut down. */
    public void freezePlacement() {
        placement.freeze();
    }

    /** The clock of this coordinator and its gateway. */
    @Override
    public Time time() {
        return time;
    }

    public String id() {
        return id;
    }

    /**
     * Supplies the status with the numbers of running generations and queued requests on this
     * coordinator.
     */
    public void setLoadGauges(IntSupplier running, IntSupplier waiting) {
        statusView.setLoadGauges(running, waiting);
    }

    /**
     * Returns the loop that detects workers with wrong results; it is idle until given a way to
     * query them.
     */
    public AuditLoop audits() {
        return audits;
    }

    @Override
    public AuditCounts auditCounts() {
        return audits.counts();
    }

    @Override
    public void modelFailed(String modelId, String cause) {
        modelFaults.record(modelId, cause);
    }

    @Override
    public void modelResponded(String modelId) {
        modelFaults.clear(modelId);
    }

    @Override
    public long sunsetAtMillis(String model) {
        List<ModelRecord> found = log.state().modelsNamed(model);
        return found.size() == 1 ? found.getFirst().withdrawnAtMillis() : 0;
    }

    @Override
    public WorkerStandings standings() {
        return liveness.standings(log.state());
    }

    @Override
    public int maxConcurrentGenerations() {
        return PoolScale.placed(log.state())
                .maxRunning(log.state().policy(), Runtime.getRuntime().maxMemory());
    }

    @Override
    public int maxWaitingGenerations() {
        return PoolScale.placed(log.state())
                .maxWaiting(log.state().policy(), Runtime.getRuntime().maxMemory());
    }

    @Override
    public int maxWaitMillis() {
        return log.state().policy().maxWaitMillis();
    }

    @Override
    public int defaultMaxTokens() {
        return log.state().policy().defaultMaxTokens();
    }

    @Override
    public int sessionCacheMillis() {
        return log.state().policy().prefixCacheMillis();
    }

    /** The models that fail on every route. */
    public ModelFaults modelFaults() {
        return modelFaults;
    }

    /**
     * Closes the workers' streams, stops planning, posts the remaining usage and closes the log.
     * Committed state is preserved.
     */
    @Override
    public void close() {
        caKey.close();
        events.close();
        audits.close();
        modelFaults.close();
        workerControl.close();
        relay.manager().close();
        models.close();

        withdrawals.close();
        demand.close();
        votes.close();
        segments.close();
        cluster.close();
        clusterMonitor.close();
        leaderMonitor.close();
        placement.close();
        expiry.close();
        observations.close();
        identity.close();
        limits.close();
        peers.close();
        ledger.loop().close();
        log.close();
        directory.close();
    }
}
