package coop.sahkar.coordinator.control.workers;

import com.google.protobuf.UnsafeByteOperations;
import coop.sahkar.base.net.AddressScope;
import coop.sahkar.coordinator.accounts.Suspensions;
import coop.sahkar.coordinator.control.DirectEndpoint;
import coop.sahkar.coordinator.control.GatewayAddresses;
import coop.sahkar.coordinator.control.PeerOrigin;
import coop.sahkar.coordinator.control.assignment.AssignmentBuilder;
import coop.sahkar.coordinator.control.assignment.LatencyAdapter;
import coop.sahkar.coordinator.control.tunnel.ModelSources;
import coop.sahkar.coordinator.liveness.DistantHeads;
import coop.sahkar.coordinator.liveness.LatencyTable;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.PacedScan;
import coop.sahkar.coordinator.liveness.PoolScale;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.relay.RelayTokens;
import coop.sahkar.coordinator.routing.LatencyProbePlan;
import coop.sahkar.coordinator.state.Exclusion;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.coordinator.state.WorkerStandings;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.ForgetWorker;
import coop.sahkar.coordinator.state.command.Command.RegisterWorker;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.coordinator.state.command.WorkerRemoval;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.ProtocolVersions;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.PeerGate;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.Assignment;
import coop.sahkar.proto.v1.CoordinatorMessage;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.RendezvousCall;
import coop.sahkar.proto.v1.RetireReply;
import coop.sahkar.proto.v1.RetireRequest;
import coop.sahkar.proto.v1.Welcome;
import coop.sahkar.proto.v1.WorkerControlGrpc;
import coop.sahkar.proto.v1.WorkerMessage;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The gRPC service to which workers attach. It registers them through the log, receives their
 * reports, and sends each its assignment whenever that changes. Registrations wait for the log on
 * virtual threads; one thread sends assignments, coalescing changes.
 */
public final class WorkerControlService extends WorkerControlGrpc.WorkerControlImplBase
        implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(WorkerControlService.class);

    private static final long NOTICE_INTERVAL_MILLIS = 3_000;

    /** Notices need a whole status, so a large pool sends them once in this many scan intervals. */
    private static final int NOTICE_SCANS = 5;

    /** A large pool sends changes other than a placement once in this many scan intervals. */
    private static final int SCANS_PER_PASS = 3;

    private final String coordinatorId;
    private final GatewayAddresses coordinators;
    private final ModelSources sources;
    private final ReplicatedLog log;
    private final Liveness liveness;
    private final LatencyTable latencies;
    private final LongSupplier unixMillis;
    private final RelayTokens tokens;
    private final Predicate<String> placeable;
    private final ReachabilityProber prober;
    private final Time time;

    /** Confined to the sender's thread. */
    private final Republications republications = new Republications();

    private final ExecutorService registrations = Executors.newVirtualThreadPerTaskExecutor();
    private final ScheduledExecutorService sender;
    private final AtomicBoolean sendPending = new AtomicBoolean();
    private final SortedMap<String, WorkerConnection> admitted = new TreeMap<>();

    private final LoadTestResults loadTests = new LoadTestResults();

    /** The scope of the most distant worker so far. It never narrows, so routes do not flap. */
    private final AtomicReference<AddressScope> poolScope =
            new AtomicReference<>(AddressScope.MACHINE);

    private volatile @Nullable Function<String, Command> revocation;
    private volatile Set<String> removedModels = Set.of();
    private volatile long sentAtMillis;

    // Confined to the sender's thread.
    private long sentGeneration;
    private int skippedPasses;

    /**
     * Creates the service.
     *
     * @param coordinators supplies the current host:port of every gateway, as sent to workers
     * @param latencies stores the workers' measurements
     * @param unixMillis the clock for registration timestamps
     * @param tokens issues the relay tokens of admitted workers
     * @param transport used for reachability probes
     * @param placeable whether a model, by id, could be fully placed in the last plan
     */
    public WorkerControlService(
            String coordinatorId,
            GatewayAddresses coordinators,
            ModelSources sources,
            ReplicatedLog log,
            Liveness liveness,
            LatencyTable latencies,
            LongSupplier unixMillis,
            RelayTokens tokens,
            Transport transport,
            Predicate<String> placeable,
            Time time) {
        this.coordinatorId = coordinatorId;
        this.coordinators = coordinators;
        this.sources = sources;
        this.log = log;
        this.liveness = liveness;
        this.latencies = latencies;
        this.unixMillis = unixMillis;
        this.tokens = tokens;
        this.time = time;
        this.prober = new ReachabilityProber(transport, time);
        this.placeable = placeable;
        this.sentAtMillis = liveness.clockMillis();
        this.sender = time.newScheduler("sahkar-assignments");
        log.onChange(this::requestSend);
        liveness.prefetches().onChange(this::requestSend);
        liveness.checks().onChange(this::requestSend);

        var _ =
                sender.scheduleWithFixedDelay(
                        this::requestSend,
                        LatencyProbePlan.INTERVAL_MILLIS,
                        LatencyProbePlan.INTERVAL_MILLIS,
                        TimeUnit.MILLISECONDS);
    }

    @Override
    public StreamObserver<WorkerMessage> attach(StreamObserver<CoordinatorMessage> out) {
        return new WorkerConnection(
                this, out, PeerGate.caller().orElse(null), PeerOrigin.ofCurrentCall());
    }

    /**
     * Starts telling donors about the pool.
     *
     * @param revocations creates the command that revokes a worker's certificates
     */
    public void start(Supplier<PoolStatus> status, Function<String, Command> revocations) {
        revocation = revocations;
        var _ =
                sender.scheduleWithFixedDelay(
                        new PacedScan(liveness, NOTICE_SCANS, () -> sendNotices(status)),
                        NOTICE_INTERVAL_MILLIS,
                        NOTICE_INTERVAL_MILLIS,
                        TimeUnit.MILLISECONDS);
    }

    /** Removes an uninstalled worker. Its stream may take a moment to end. */
    @Override
    public void retire(RetireRequest request, StreamObserver<RetireReply> out) {
        String id = request.getWorkerId();
        Status result = Status.OK;
        try {
            if (PeerGate.caller().filter(caller -> !caller.id().equals(id)).isPresent()) {
                result =
                        Status.PERMISSION_DENIED.withDescription("a worker can remove only itself");
            } else if (liveness.leases().isAttached(id)) {
                result = Status.FAILED_PRECONDITION.withDescription("the worker is still running");
            } else {
                result =
                        forget(id, request.getRevoke())
                                .map(refusal -> Status.ABORTED.withDescription(refusal.message()))
                                .orElse(Status.OK);
            }
        } catch (LogUnavailableException e) {
            result = Status.UNAVAILABLE.withDescription(e.getMessage());
        }
        if (result.isOk()) {
            out.onNext(RetireReply.getDefaultInstance());
            out.onCompleted();
        } else {
            out.onError(result.asRuntimeException());
        }
    }

    private Optional<Refusal> forget(String id, boolean revoke) {
        Optional<Refusal> refusal =
                log.state().workers().containsKey(id)
                        ? WorkerRemoval.unassign(log, id)
                                .or(() -> log.propose(new ForgetWorker(id)))
                        : Optional.empty();
        // An excluded machine stays with its account, whose other machines inherit the exclusion.
        if (revoke
                && refusal.isEmpty()
                && PeerGate.caller().isPresent()
                && liveness.standings(log.state()).refusal(id).isEmpty()) {
            return log.propose(Objects.requireNonNull(revocation).apply(id));
        }
        return refusal;
    }

    Liveness liveness() {
        return liveness;
    }

    /** True for a worker that serves only the requests that consent to guests. */
    boolean needsConsent(String workerId) {
        PoolState state = log.state();
        return state.accounts().access().guests().needConsent()
                && liveness.standings(state).isStranger(workerId);
    }

    boolean isMember(String workerId) {
        return !liveness.standings(log.state()).isStranger(workerId);
    }

    LatencyTable latencies() {
        return latencies;
    }

    /** Registers a worker asynchronously after its hello. */
    void register(WorkerConnection connection, WorkerRecord worker) {
        try {
            registrations.execute(() -> admit(connection, worker));
        } catch (RejectedExecutionException e) {
            connection.refuse(
                    Problem.of(Problem.Kind.NOT_LEADER, "this coordinator is shutting down"));
        }
    }

    long unixMillis() {
        return unixMillis.getAsLong();
    }

    private void admit(WorkerConnection connection, WorkerRecord worker) {
        try {
            if (refuseIfExcluded(log.state(), connection)) {
                return;
            }
            if (connection.lendsEngine() && !isMember(worker.id())) {
                connection.refuse(
                        Problem.of(
                                Problem.Kind.UNAUTHORIZED,
                                "only members may lend an engine, because the pool cannot check its responses. Start this worker without --engine to lend memory, or ask the pool to make your account a member"));
                return;
            }
            if (connection.refusesRelay() && !acceptWithoutRelay(connection, worker)) {
                return;
            }
            WorkerRecord existing = log.state().workers().get(worker.id());
            if (existing != null && !existing.endpoint().equals(worker.endpoint())) {
                // Otherwise the old stream's shards would count as served at the new endpoint.
                supersede(worker.id(), connection, id -> admitted.remove(id));
            }
            Optional<Refusal> refusal =
                    existing != null && existing.sameAs(worker)
                            ? Optional.empty()
                            : log.propose(new RegisterWorker(worker));
            if (refusal.isPresent()) {
                connection.refuse(Problem.of(Problem.Kind.OVERLOADED, refusal.get().message()));
                return;
            }
        } catch (LogUnavailableException e) {
            connection.refuse(
                    Problem.of(
                            Problem.Kind.NOT_LEADER,
                            "the worker cannot be registered now: " + e.getMessage()));
            return;
        }
        supersede(worker.id(), connection, id -> admitted.put(id, connection));
        widenPoolScope(connection.origin().scope());
        connection.admit(worker.id(), welcome(worker.id(), connection.origin()));
        requestSend();
        scheduleDelayedSend();
        probe(connection, worker);
    }

    /** Refuses a worker that takes no relay, unless others may dial its endpoint. */
    private boolean acceptWithoutRelay(WorkerConnection connection, WorkerRecord worker) {
        AddressScope needed = neededScope(connection);
        boolean oneMachine = needed == AddressScope.MACHINE;
        Optional<DirectEndpoint> usable =
                DirectEndpoint.resolve(worker.endpoint(), connection.origin(), needed, true)
                        .stream()
                        .filter(each ->
                                !each.needsProbe()
                                        || (!oneMachine
                                                && prober.probe(worker.id(), each.endpoint())
                                                        .isEmpty()))
                        .findFirst();
        if (usable.isEmpty() && !oneMachine) {
            connection.refuseEndpoint(worker.endpoint());
            return false;
        }
        connection.setDirectEndpoint(
                usable.orElse(new DirectEndpoint(worker.endpoint(), needed, false)));
        return true;
    }

    private void probe(WorkerConnection connection, WorkerRecord worker) {
        prober.probeUntilReachable(
                        worker.id(),
                        worker.endpoint(),
                        () ->
                                DirectEndpoint.resolve(
                                        worker.endpoint(),
                                        connection.origin(),
                                        poolScope(),
                                        connection.refusesRelay()),
                        () -> connection.needsProbe(worker.endpoint()),
                        error -> onProbeFailed(connection, error))
                .ifPresent(connection::setDirectEndpoint);
    }

    /** The pool's scope once this worker has joined it. */
    private AddressScope neededScope(WorkerConnection connection) {
        return Collections.max(List.of(poolScope(), connection.origin().scope()));
    }

    /** Ends the worker's earlier stream, which {@code displace} takes out of the admitted ones. */
    private void supersede(
            String workerId,
            WorkerConnection successor,
            Function<String, @Nullable WorkerConnection> displace) {
        WorkerConnection previous;
        synchronized (admitted) {
            previous = displace.apply(workerId);
        }
        if (previous != null) {
            previous.refuse(
                    supersededProblem(workerId, previous.instance() != successor.instance()));
        }
    }

    private void onProbeFailed(WorkerConnection connection, String error) {
        if (connection.refusesRelay()) {
            return;
        }
        // Through a tunnel that ends on this machine, a remote worker appears to be local.
        if (AddressScope.ofEndpoint(coordinators.own()) != AddressScope.MACHINE
                && connection.origin().scope() == AddressScope.MACHINE) {
            widenPoolScope(AddressScope.NETWORK);
        }
        connection.onProbeFailed(error);
    }

    /** Relays or refuses the workers whose endpoints are not usable from this scope. */
    private void widenPoolScope(AddressScope scope) {
        AddressScope previous = poolScope.getAndUpdate(old -> old.covers(scope) ? old : scope);
        if (!previous.covers(scope)) {
            connections().forEach(WorkerConnection::checkEndpointScope);
        }
    }

    /** Returns the scope that a worker's endpoint needs, so that all other workers can use it. */
    AddressScope poolScope() {
        return Objects.requireNonNull(poolScope.get());
    }

    Map<String, ModelRecord> models() {
        return log.state().models();
    }

    boolean wantsDirectLinks(String workerId) {
        return connection(workerId).filter(WorkerConnection::wantsDirectLinks).isPresent();
    }

    /**
     * False if one of two workers is a guest's and no route can link them. A link shows each end's
     * address to the other.
     */
    boolean mayLearnAddress(PoolState state, String one, String other) {
        WorkerStandings standings = liveness.standings(state);
        return !(standings.isStranger(one) || standings.isStranger(other))
                || precedes(state, one, other)
                || precedes(state, other, one);
    }

    /** True if a shard of the second worker can follow one of the first; a head follows a tail. */
    private static boolean precedes(PoolState state, String first, String second) {
        return state.placement().of(first).stream()
                .anyMatch(shard -> {
                    ModelRecord model = state.models().get(shard.modelId());
                    return model != null
                            && state.placement().of(second).stream()
                                    .anyMatch(next ->
                                            next.modelId().equals(model.id())
                                                    && next.span().first()
                                                            == shard.span().end()
                                                                    % model.manifest()
                                                                            .blockCount());
                });
    }

    /** Tells a worker that a peer waits for it in a rendezvous. */
    void invite(String workerId, RendezvousCall call) {
        connection(workerId).ifPresent(connection -> connection.invite(call));
    }

    private Optional<WorkerConnection> connection(String workerId) {
        synchronized (admitted) {
            return Optional.ofNullable(admitted.get(workerId));
        }
    }

    /** Returns the load tests that workers report. */
    public LoadTestResults loadTests() {
        return loadTests;
    }

    private List<WorkerConnection> connections() {
        synchronized (admitted) {
            return new ArrayList<>(admitted.values());
        }
    }

    private List<String> coordinatorsFor(AddressScope worker) {
        return coordinators.get().stream()
                .filter(address ->
                        worker == AddressScope.MACHINE
                                || AddressScope.ofEndpoint(address) != AddressScope.MACHINE)
                .toList();
    }

    /** Schedules a send for when a delayed first assignment is due; see {@link FirstAssignment}. */
    private void scheduleDelayedSend() {
        try {
            var _ =
                    sender.schedule(
                            this::requestSend,
                            FirstAssignment.DELAY_MILLIS
                                    + FirstAssignment.extraMillis(liveness.scale()),
                            TimeUnit.MILLISECONDS);
        } catch (RejectedExecutionException e) {
            LOG.debug("not sending assignments: the coordinator is shutting down");
        }
    }

    private Welcome welcome(String workerId, PeerOrigin origin) {
        PoolState state = log.state();
        return Welcome.newBuilder()
                .setProtocol(ProtocolVersions.ours())
                .setCoordinatorId(coordinatorId)
                .setUnixMillis(unixMillis())
                .setVerifiedOwner(state.verifiedOwner(workerId).orElse(""))
                .setReportIntervalMillis(PoolScale.of(state).reportMillis(state.policy()))
                .setLeaseMillis(
                        Math.clamp(
                                time.stretch(state.policy().leaseMillis()), 0, Integer.MAX_VALUE))
                .addAllTicketKeys(AssignmentBuilder.ticketKeys(state))
                .addAllCoordinators(coordinatorsFor(origin.scope()))
                .setRelayAddress(coordinators.own())
                .setMaxBackoffMillis(PoolScale.of(state).maxBackoffMillis())
                .setRelayToken(UnsafeByteOperations.unsafeWrap(tokens.tokenFor(workerId)))
                .build();
    }

    /** Forgets an ended connection, unless the worker has already reconnected. */
    void onDetached(String workerId, WorkerConnection connection) {
        synchronized (admitted) {
            admitted.remove(workerId, connection);
        }
    }

    /** Schedules a pass that sends all changed assignments; concurrent requests are coalesced. */
    public void requestSend() {
        if (sendPending.compareAndSet(false, true)) {
            try {
                long delay = sentAtMillis + liveness.scale().scanMillis() - liveness.clockMillis();
                if (delay > 0) {
                    var _ = sender.schedule(this::sendIfDue, delay, TimeUnit.MILLISECONDS);
                } else {
                    sender.execute(this::sendIfDue);
                }
            } catch (RejectedExecutionException e) {
                LOG.debug("not sending assignments: the coordinator is shutting down");
            }
        }
    }

    /** Sets the ids of the models whose files workers delete. */
    public void setRemoved(Set<String> modelIds) {
        if (!modelIds.equals(removedModels)) {
            removedModels = modelIds;
            requestSend();
        }
    }

    private List<String> removedFrom(String workerId, PoolState state) {
        return liveness.leases().donor(workerId).storedBytes().keySet().stream()
                .filter(id -> removedModels.contains(id) && !state.models().containsKey(id))
                .sorted()
                .toList();
    }

    private void sendIfDue() {
        sentAtMillis = liveness.clockMillis();
        sendPending.set(false);
        long generation = log.state().placement().generation();
        if (liveness.scale().isLarge()
                && generation == sentGeneration
                && ++skippedPasses < SCANS_PER_PASS) {
            requestSend();
        } else {
            sentGeneration = generation;
            skippedPasses = 0;
            sendAll();
        }
    }

    private void sendAll() {
        List<WorkerConnection> connections = connections();
        Map<String, PeerOrigin> origins = new HashMap<>();
        Map<AddressScope, List<String>> gateways = new EnumMap<>(AddressScope.class);
        connections.forEach(connection -> origins.put(connection.workerId(), connection.origin()));
        PoolState state = log.state();
        SortedMap<String, WorkerPresence> presence = liveness.snapshotWithoutEngines();
        LatencyProbePlan plan =
                new LatencyProbePlan(state, presence, latencies, liveness.clockMillis());
        // By the wall clock, so that all coordinators name the same peers.
        long measureRound = unixMillis() / LatencyProbePlan.INTERVAL_MILLIS;
        Map<String, Long> republished = republications.observe(state, unixMillis());
        SortedSet<Long> revoked = new TreeSet<>(state.members().revoked().keySet());

        AssignmentBuilder assignments =
                new AssignmentBuilder(
                                state,
                                presence,
                                (id, model) ->
                                        sourcesFor(
                                                state,
                                                id,
                                                model,
                                                origins.getOrDefault(id, PeerOrigin.LOCAL)))
                        .prefetching(liveness.prefetches().get())
                        .checking(liveness.checks())
                        .measuring(new DistantHeads(state, latencies, liveness.clockMillis()));
        for (WorkerConnection connection : connections) {
            String id = connection.workerId();
            if (refuseIfExcluded(state, connection) || connection.enforceRevocations(revoked)) {
                continue;
            }
            Assignment assignment =
                    assignments.of(id, sources::hasCopy).toBuilder()
                            .putAllRepublishedAtMillis(republished)
                            .addAllRemovedModels(removedFrom(id, state))
                            .build();
            WorkerPresence worker = presence.get(id);
            boolean leaving = worker != null && worker.state() == State.LEAVING;
            connection.sendAssignment(
                    leaving
                            ? AssignmentBuilder.forLeavingWorker(assignment, placeable)
                            : assignment);
            connection.sendCoordinators(
                    gateways.computeIfAbsent(connection.origin().scope(), this::coordinatorsFor));
            connection.sendClock();
            List<String> peers =
                    plan.peers(id, connection.wantsDirectLinks(), measureRound).stream()
                            .filter(peer -> mayLearnAddress(state, id, peer))
                            .toList();
            connection.sendMeasurePeers(LatencyAdapter.of(state, presence, peers));
        }
    }

    private List<String> sourcesFor(
            PoolState state, String workerId, ModelRecord model, PeerOrigin origin) {
        return liveness.standings(state).isStranger(workerId)
                ? sources.forGuest(model, origin)
                : sources.of(model, origin);
    }

    /** A pool without a name goes by this coordinator's address. */
    private String poolName(PoolState state) {
        String name = state.accounts().access().profile().name();
        return name.isEmpty() ? coordinators.own() : name;
    }

    private void sendNotices(Supplier<PoolStatus> status) {
        List<WorkerConnection> connections = connections();
        PoolState state = log.state();
        if (connections.isEmpty()) {
            return;
        }
        PoolNotices notices = new PoolNotices(poolName(state), state.accounts(), status.get());
        WorkerStandings standings = liveness.standings(state);
        AssignmentBuilder assignments =
                new AssignmentBuilder(state, liveness.snapshotWithoutEngines());
        for (WorkerConnection connection : connections) {
            String id = connection.workerId();
            connection.sendNotice(
                    notices.of(
                            id,
                            standings,
                            assignments.lastCopies(id).stream()
                                    .map(held -> held.getModelId())
                                    .collect(Collectors.toSet())),
                    () -> MachineHistories.of(state.dashboard(), id, unixMillis()));
        }
    }

    private static Problem supersededProblem(String workerId, boolean byAnotherProcess) {
        return new Problem(
                Problem.Kind.PROTOCOL,
                "worker %s attached again on another stream%s"
                        .formatted(
                                workerId,
                                byAnotherProcess
                                        ? "; if two run with one --id or one data directory, stop one"
                                        : ""),
                byAnotherProcess ? Wire.DUPLICATE_WORKER_FIELD : Wire.SUPERSEDED_STREAM_FIELD,
                0);
    }

    /** A quarantined worker stays connected for its checks. */
    private boolean refuseIfExcluded(PoolState state, WorkerConnection connection) {
        String id = connection.workerId();
        Optional<String> suspension = liveness.standings(state).suspension(id);
        if (suspension.isPresent()) {
            connection.refuse(
                    Problem.of(Problem.Kind.UNAUTHORIZED, Suspensions.ofMachine(suspension.get())));
            return true;
        }
        Optional<Exclusion> refusal = liveness.standings(state).refusal(id);
        refusal.ifPresent(exclusion ->
                connection.refuse(
                        Problem.of(
                                Problem.Kind.UNAUTHORIZED,
                                "this pool has excluded %s%s: %s. Once that is fixed, an operator can readmit it with 'sahkar workers readmit %1$s'"
                                        .formatted(
                                                exclusion.workerId(),
                                                exclusion.workerId().equals(id)
                                                        ? ""
                                                        : ", another machine of this account",
                                                exclusion.reason()))));
        return refusal.isPresent();
    }

    @Override
    public void close() {
        registrations.shutdownNow();
        sender.shutdownNow();
        List<WorkerConnection> connections;
        synchronized (admitted) {
            connections = new ArrayList<>(admitted.values());
            admitted.clear();
        }
        connections.forEach(WorkerConnection::end);
    }
}
