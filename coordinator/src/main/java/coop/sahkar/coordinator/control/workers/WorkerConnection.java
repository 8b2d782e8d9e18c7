package coop.sahkar.coordinator.control.workers;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.control.DirectEndpoint;
import coop.sahkar.coordinator.control.PeerOrigin;
import coop.sahkar.coordinator.control.assignment.CheckAdapter;
import coop.sahkar.coordinator.control.assignment.LatencyAdapter;
import coop.sahkar.coordinator.control.assignment.WorkerAdapter;
import coop.sahkar.coordinator.liveness.LeaseTable;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence.Reach;
import coop.sahkar.coordinator.liveness.WorkerTraits;
import coop.sahkar.coordinator.routing.LatencyProbePlan;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.model.capacity.ModelFilters;
import coop.sahkar.model.capacity.PoolCapacity;
import coop.sahkar.proto.Capabilities;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.ProtocolVersions;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.tls.NodeName;
import coop.sahkar.proto.v1.Assignment;
import coop.sahkar.proto.v1.CheckResult;
import coop.sahkar.proto.v1.CoordinatorMessage;
import coop.sahkar.proto.v1.Coordinators;
import coop.sahkar.proto.v1.DonorTerms;
import coop.sahkar.proto.v1.MachineDays;
import coop.sahkar.proto.v1.MeasurePeers;
import coop.sahkar.proto.v1.PeerLatencies;
import coop.sahkar.proto.v1.PoolNotice;
import coop.sahkar.proto.v1.Reachability;
import coop.sahkar.proto.v1.RelayWish;
import coop.sahkar.proto.v1.RendezvousCall;
import coop.sahkar.proto.v1.Revocations;
import coop.sahkar.proto.v1.Welcome;
import coop.sahkar.proto.v1.WorkerHello;
import coop.sahkar.proto.v1.WorkerLeaving;
import coop.sahkar.proto.v1.WorkerMessage;
import coop.sahkar.proto.v1.WorkerReport;
import io.grpc.stub.StreamObserver;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** One worker's control stream, from its hello to its end. */
final class WorkerConnection implements StreamObserver<WorkerMessage> {
    private static final Logger LOG = LoggerFactory.getLogger(WorkerConnection.class);

    /** A busy machine's history changes with every usage batch, which is not worth a notice. */
    private static final long HISTORY_INTERVAL_MILLIS = 30_000;

    private static final long CLOCK_INTERVAL_MILLIS = 60_000;

    private enum Phase {
        /** No message has been received yet. */
        OPENED,
        /** The hello was received and the worker is being registered. */
        REGISTERING,
        /** The worker is admitted: its reports are applied and it receives assignments. */
        ADMITTED,
        /** The stream has ended. */
        ENDED
    }

    private final StopNotice stopNotice = new StopNotice();
    private final WorkerControlService service;
    private final StreamObserver<CoordinatorMessage> out;
    private Phase phase = Phase.OPENED;
    private String workerId = "";
    private RelayWish relayMode = RelayWish.RELAY_WISH_UNSPECIFIED;
    private WorkerTraits traits = WorkerTraits.NONE;
    private ByteString tailKey = ByteString.EMPTY;
    private PoolNotice sentNotice = PoolNotice.getDefaultInstance();
    private Optional<MachineDays> history = Optional.empty();
    private long historyAtMillis;
    private boolean directLinks;
    private long instance;
    private long lease;
    private Reach sentReach = Reach.TESTING;
    private long admittedAtMillis;
    private long clockSentAtMillis;
    private final @Nullable NodeName peerName;
    private final PeerOrigin origin;
    private @Nullable DirectEndpoint direct; // null until an endpoint is accepted
    private SortedSet<Long> sentRevocations = new TreeSet<>();
    private @Nullable WorkerReport earlyReport;
    private @Nullable Assignment sentAssignment;
    private List<String> sentCoordinators = List.of();
    private MeasurePeers sentMeasurePeers =
            MeasurePeers.newBuilder().setIntervalMillis(LatencyProbePlan.INTERVAL_MILLIS).build();

    /**
     * Creates the connection.
     *
     * @param peerName the name in the client certificate; null for plaintext
     */
    WorkerConnection(
            WorkerControlService service,
            StreamObserver<CoordinatorMessage> out,
            @Nullable NodeName peerName,
            PeerOrigin origin) {
        this.origin = origin;
        this.service = service;
        this.out = out;
        this.peerName = peerName;
    }

    PeerOrigin origin() {
        return origin;
    }

    synchronized String workerId() {
        return workerId;
    }

    @Override
    public void onNext(WorkerMessage message) {
        try {
            switch (message.getMessageCase()) {
                case HELLO -> onHello(message.getHello());
                case REPORT -> onReport(message.getReport());
                case LEAVING -> onLeaving(message.getLeaving());
                case LATENCIES -> onLatencies(message.getLatencies());
                case CHECK_RESULT -> onCheckResult(message.getCheckResult());
                case MESSAGE_NOT_SET ->
                        throw new IllegalArgumentException("a worker sent an empty message");
            }
        } catch (IllegalArgumentException e) {
            refuse(Problem.of(Problem.Kind.PROTOCOL, String.valueOf(e.getMessage())));
        }
    }

    private void onHello(WorkerHello hello) {
        WorkerRecord worker;
        synchronized (this) {
            if (phase != Phase.OPENED) {
                throw new IllegalArgumentException("a worker sent hello twice on one stream");
            }
            String name = "worker " + truncatedId(hello);
            Optional<Problem> versionProblem =
                    ProtocolVersions.check(hello.getProtocol(), name)
                            .or(() -> Capabilities.checkBaseline(hello, name));
            if (versionProblem.isPresent()) {
                refuse(versionProblem.get());
                return;
            }
            if (peerName != null && !peerName.id().equals(hello.getWorkerId())) {
                refuse(
                        Problem.of(
                                Problem.Kind.UNAUTHORIZED,
                                "worker %s presented the certificate of %s"
                                        .formatted(truncatedId(hello), peerName)));
                return;
            }
            worker = WorkerAdapter.worker(hello, service.unixMillis());
            phase = Phase.REGISTERING;
            workerId = worker.id();
            relayMode = hello.getRelay();
            traits =
                    new WorkerTraits(
                                    Capabilities.announcedBy(hello),
                                    Capabilities.architectures(hello),
                                    false,
                                    0)
                            .withEngine(hello.getLendsEngine());
            tailKey = hello.getTailKey();
            instance = hello.getInstance();
            directLinks = hello.getDirectLinks() && relayMode != RelayWish.RELAY_WISH_ALWAYS;
        }
        service.register(this, worker);
    }

    /**
     * Disconnects this worker if its certificate is revoked; otherwise sends it the revocation list
     * if that has changed.
     *
     * @return whether the worker was disconnected
     */
    synchronized boolean enforceRevocations(SortedSet<Long> revoked) {
        if (peerName != null && revoked.contains(peerName.enrolment())) {
            refuse(
                    Problem.of(
                            Problem.Kind.UNAUTHORIZED,
                            "the certificate of %s is revoked".formatted(peerName)));
            return true;
        }
        if (phase == Phase.ADMITTED && !revoked.equals(sentRevocations)) {
            sentRevocations = revoked;
            send(
                    CoordinatorMessage.newBuilder()
                            .setRevocations(Revocations.newBuilder().addAllEnrolments(revoked))
                            .build());
        }
        return false;
    }

    private static String truncatedId(WorkerHello hello) {
        String id = hello.getWorkerId();
        return id.substring(0, Math.min(id.length(), Limits.MAX_WORKER_ID));
    }

    /** Welcomes the registered worker and applies any report received during registration. */
    synchronized void admit(String id, Welcome welcome) {
        if (phase != Phase.REGISTERING) {
            service.onDetached(id, this);
            return;
        }
        phase = Phase.ADMITTED;
        admittedAtMillis = service.liveness().clockMillis();
        synchronized (leases()) { // no snapshot may show an endpoint before it is checked
            lease = leases().attached(id, traits, admittedAtMillis);
            leases().setProbedReach(id, lease, Reach.TESTING);
            // The planner's debounce covers this moment only in a pool that can settle.
            if (service.liveness().scale().isLarge()) {
                leases().awaitReport(id, lease);
            }
        }
        leases().setTailKey(id, lease, tailKey);
        clockSentAtMillis = admittedAtMillis;
        sentCoordinators = List.copyOf(welcome.getCoordinatorsList());
        send(CoordinatorMessage.newBuilder().setWelcome(welcome).build());
        initReachability();
        if (phase == Phase.ADMITTED && earlyReport != null) {
            applyReport(earlyReport);
            earlyReport = null;
        }
    }

    /** A worker that requested a reachability probe gets no routes until the probe has a result. */
    private void initReachability() {
        if (relayMode == RelayWish.RELAY_WISH_ALWAYS) {
            updateReachability(Optional.of("it is configured to always use the relay"));
        } else {
            checkEndpointScope();
        }
    }

    synchronized boolean lendsEngine() {
        return traits.lendsEngine();
    }

    /** True for {@code --relay never}. */
    synchronized boolean refusesRelay() {
        return relayMode != RelayWish.RELAY_WISH_AUTO && relayMode != RelayWish.RELAY_WISH_ALWAYS;
    }

    /** Without a relay, only a host name is probed: its dynamic DNS record may be outdated. */
    synchronized boolean needsProbe(String advertised) {
        return phase == Phase.ADMITTED
                && (relayMode == RelayWish.RELAY_WISH_AUTO
                        || (direct != null && !direct.endpoint().equals(advertised)));
    }

    /** Handles a failed reachability probe, which will be repeated. */
    synchronized void onProbeFailed(String error) {
        if (phase == Phase.ADMITTED) {
            updateReachability(Optional.of(error));
        }
    }

    /** Records the address at which others dial the worker. */
    synchronized void setDirectEndpoint(DirectEndpoint endpoint) {
        direct = endpoint;
        checkEndpointScope();
    }

    /** Hands the worker's endpoint out only while every other worker can use it. */
    synchronized void checkEndpointScope() {
        if (phase != Phase.ADMITTED || direct == null) {
            return;
        }
        if (direct.scope().covers(service.poolScope())) {
            leases().setDirectEndpoint(workerId, lease, direct.endpoint());
            if (refusesRelay()) {
                service.requestSend();
            } else {
                updateReachability(Optional.empty());
            }
        } else if (refusesRelay()) {
            refuseEndpoint(direct.endpoint());
        } else {
            updateReachability(Optional.of(ReachabilityProber.outOfScope(direct.endpoint())));
        }
    }

    /** Refuses a worker that takes no relay, and whose endpoint others must not dial. */
    void refuseEndpoint(String endpoint) {
        refuse(
                Problem.of(
                        Problem.Kind.INVALID_REQUEST,
                        "%s, which could lead other workers to a host in their own homes. Start this worker without '--relay never', or with --listen and --advertise for an address that all of them reach"
                                .formatted(ReachabilityProber.outOfScope(endpoint))));
    }

    private void updateReachability(Optional<String> error) {
        Reach reach = error.isEmpty() ? Reach.DIRECT : Reach.UNREACHABLE;
        if (reach == sentReach) {
            return;
        }
        sentReach = reach;
        leases().setProbedReach(workerId, lease, reach);
        service.requestSend();
        send(
                CoordinatorMessage.newBuilder()
                        .setReachability(
                                Reachability.newBuilder()
                                        .setReachable(error.isEmpty())
                                        .setReason(error.orElse("")))
                        .build());
    }

    private synchronized void onReport(WorkerReport report) {
        switch (phase) {
            case OPENED -> throw new IllegalArgumentException("a worker reported before its hello");
            case REGISTERING -> earlyReport = report;
            case ADMITTED -> applyReport(report);
            case ENDED -> {}
        }
    }

    private void applyReport(WorkerReport report) {
        List<ShardStatus> shards = new ArrayList<>(WorkerAdapter.shards(report));
        if (traits.lendsEngine() && service.isMember(workerId)) {
            shards.addAll(WorkerAdapter.engines(report));
        }
        service.loadTests().onReport(workerId, report);
        CheckAdapter.onReport(service.liveness().checks(), workerId, report);
        leases().setDiskBytes(workerId, lease, Math.max(0, report.getDiskBytes()));
        leases().setPrefetches(workerId, lease, WorkerAdapter.prefetches(report));
        leases().setGpuMemory(workerId, lease, WorkerAdapter.gpuMemory(report));
        Map<String, Long> stored = WorkerAdapter.storedBytes(report);
        DonorTerms terms = report.getTerms();
        if (terms.getOpenHours().size() > PoolCapacity.WEEK_HOURS / Byte.SIZE) {
            throw new IllegalArgumentException("a worker reported more hours than a week has");
        }
        leases().updateDonor(
                        workerId,
                        lease,
                        old ->
                                old.withTerms(terms.getOpenHours(), terms.getUnloadIdleSeconds())
                                        .withLine(report.getDropsLargePackets())
                                        .withStored(stored));
        leases().setTraits(
                        workerId,
                        lease,
                        traits.withSchedule(
                                        stopNotice.isDue(report, service.models()),
                                        terms.getUnloadIdleSeconds())
                                .withModels(ModelFilters.of(terms)));
        boolean changed =
                leases().onReport(
                                workerId,
                                lease,
                                report.getGeneration(),
                                shards,
                                WorkerAdapter.heldShards(report.getHeldList()),
                                service.liveness().clockMillis());
        if (changed) {
            service.requestSend();
        }
    }

    private synchronized void onCheckResult(CheckResult result) {
        if (phase == Phase.ADMITTED) {
            service.liveness()
                    .checks()
                    .onResult(workerId, result.getId(), CheckAdapter.result(result));
        }
    }

    private synchronized void onLatencies(PeerLatencies reported) {
        if (phase == Phase.ADMITTED) {
            service.latencies()
                    .onReport(
                            workerId,
                            LatencyAdapter.fromWire(reported),
                            LatencyAdapter.kinds(reported),
                            service::needsConsent,
                            service.liveness().clockMillis());
        }
    }

    private synchronized void onLeaving(WorkerLeaving leaving) {
        LOG.info("worker {} is leaving: {}", workerId, leaving.getReason());
        if (phase == Phase.ADMITTED) {
            long inMillis = 1_000L * leaving.getResumesInSeconds();
            long resumesAt = inMillis > 0 ? service.unixMillis() + inMillis : 0;
            leases().updateDonor(
                            workerId,
                            lease,
                            old ->
                                    old.withPause(
                                            leaving.getPaused(),
                                            resumesAt,
                                            leaving.getShortOfMemory()));
            leases().onLeaving(workerId, lease);
        }
    }

    /**
     * Sends an assignment unless it is unchanged or is an empty first one that should be delayed.
     */
    synchronized void sendAssignment(Assignment assignment) {
        long sinceAdmissionMillis = service.liveness().clockMillis() - admittedAtMillis;
        boolean empty = assignment.getShardsCount() == 0;
        if (sentAssignment == null
                && FirstAssignment.shouldDelay(
                        empty,
                        sinceAdmissionMillis
                                - FirstAssignment.extraMillis(service.liveness().scale()))) {
            return;
        }
        if (phase == Phase.ADMITTED && !assignment.equals(sentAssignment)) {
            sentAssignment = assignment;
            send(CoordinatorMessage.newBuilder().setAssignment(assignment).build());
        }
    }

    /** Sends the peers whose latency to measure, unless unchanged. */
    synchronized void sendMeasurePeers(MeasurePeers measure) {
        if (phase == Phase.ADMITTED && !measure.equals(sentMeasurePeers)) {
            sentMeasurePeers = measure;
            send(CoordinatorMessage.newBuilder().setMeasure(measure).build());
        }
    }

    /** Sends this coordinator's time if that is due, so that the worker's estimate cannot drift. */
    synchronized void sendClock() {
        long now = service.liveness().clockMillis();
        if (phase == Phase.ADMITTED && now - clockSentAtMillis >= CLOCK_INTERVAL_MILLIS) {
            clockSentAtMillis = now;
            send(CoordinatorMessage.newBuilder().setUnixMillis(service.unixMillis()).build());
        }
    }

    /** True if the worker lets peers learn its address in order to bypass the relay. */
    synchronized boolean wantsDirectLinks() {
        return phase == Phase.ADMITTED && directLinks;
    }

    synchronized void invite(RendezvousCall call) {
        if (wantsDirectLinks()) {
            send(CoordinatorMessage.newBuilder().setRendezvous(call).build());
        }
    }

    /** The random number of the worker's process. */
    synchronized long instance() {
        return instance;
    }

    /** Sends what the donor should know about the pool, unless unchanged. */
    synchronized void sendNotice(
            PoolNotice withoutHistory, Supplier<Optional<MachineDays>> latest) {
        long now = service.liveness().clockMillis();
        if (history.isEmpty() || now - historyAtMillis >= HISTORY_INTERVAL_MILLIS) {
            history = latest.get();
            historyAtMillis = now;
        }
        PoolNotice notice =
                history.map(days -> withoutHistory.toBuilder().setHistory(days).build())
                        .orElse(withoutHistory);
        if (phase == Phase.ADMITTED && !notice.equals(sentNotice)) {
            sentNotice = notice;
            send(CoordinatorMessage.newBuilder().setNotice(notice).build());
        }
    }

    /** Sends the coordinators' addresses, unless unchanged. */
    synchronized void sendCoordinators(List<String> gateways) {
        if (phase == Phase.ADMITTED && !gateways.equals(sentCoordinators)) {
            sentCoordinators = gateways;
            send(
                    CoordinatorMessage.newBuilder()
                            .setCoordinators(Coordinators.newBuilder().addAllGateways(gateways))
                            .build());
        }
    }

    /** Sends the worker the reason for its rejection and ends the stream. */
    synchronized void refuse(Problem problem) {
        if (phase == Phase.ENDED) {
            return;
        }
        LOG.warn("worker {} is refused: {}", workerId, problem.message());
        send(CoordinatorMessage.newBuilder().setRefused(Wire.toWire(problem)).build());
        end();
    }

    synchronized void end() {
        if (markEnded()) {
            try {
                out.onCompleted();
            } catch (RuntimeException e) {
                LOG.debug("the stream of worker {} was already closed", workerId, e);
            }
        }
    }

    @Override
    public void onError(Throwable failure) {
        markEnded();
    }

    @Override
    public void onCompleted() {
        end();
    }

    private synchronized boolean markEnded() {
        if (phase == Phase.ENDED) {
            return false;
        }
        if (phase == Phase.ADMITTED) {
            leases().onStreamClosed(workerId, lease, service.liveness().clockMillis());
            service.latencies().remove(workerId);
            service.onDetached(workerId, this);
        }
        phase = Phase.ENDED;
        return true;
    }

    private void send(CoordinatorMessage message) {
        try {
            out.onNext(message);
        } catch (RuntimeException e) {
            LOG.debug("the stream of worker {} is closed", workerId, e);
        }
    }

    private LeaseTable leases() {
        return service.liveness().leases();
    }
}
