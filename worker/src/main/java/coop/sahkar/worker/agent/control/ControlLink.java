package coop.sahkar.worker.agent.control;

import coop.sahkar.base.Backoff;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.ProtocolVersions;
import coop.sahkar.proto.SpokenStatus;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.TlsFailures;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.CoordinatorMessage;
import coop.sahkar.proto.v1.Reachability;
import coop.sahkar.proto.v1.Welcome;
import coop.sahkar.proto.v1.WorkerControlGrpc;
import coop.sahkar.proto.v1.WorkerHello;
import coop.sahkar.proto.v1.WorkerLeaving;
import coop.sahkar.proto.v1.WorkerMessage;
import coop.sahkar.proto.v1.WorkerReport;
import coop.sahkar.worker.agent.config.DetachCause;
import coop.sahkar.worker.agent.config.ReconnectPolicy;
import io.grpc.Channel;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The control stream to one coordinator: sends a hello, then periodic reports, and reconnects
 * indefinitely. Confined to the thread of the given executor.
 */
final class ControlLink {
    private static final Logger LOG = LoggerFactory.getLogger(ControlLink.class);
    private static final long WELCOME_TIMEOUT_MILLIS = 10_000;
    private static final long KEEP_ALIVE_SECONDS = 10;
    private static final long KEEP_ALIVE_TIMEOUT_SECONDS = 5;
    private static final int MIN_INTERVAL_MILLIS = 50;
    private static final int MAX_INTERVAL_MILLIS = 60_000;
    private static final int MAX_ASSIGNMENT_BYTES = 8 << 20;
    private static final int MAX_LOGGED_REASONS = 20;

    private final Time time;
    private final String coordinator;
    private final WorkerHello hello;
    private final Supplier<WorkerReport.Builder> reports;
    private final ControlEvents events;
    private final ScheduledExecutorService executor;
    private ReconnectPolicy reconnectPolicy;
    private final RandomGenerator random;
    private final ManagedChannel channel;

    private @Nullable Attachment attachment;
    private @Nullable Future<?> retry;
    private int failures;
    private boolean closed;
    private @Nullable WorkerLeaving leaveReason;

    /** The disconnect reasons logged since the last successful attach. */
    private final Set<String> loggedReasons = new HashSet<>();

    /**
     * Creates a link; {@link #start} connects it.
     *
     * @param coordinator the address, {@code host:port}
     * @param reports supplies the worker's current state, without a sequence number
     * @param transport plaintext or TLS
     * @param executor a single-threaded executor, which also calls {@code events} and {@code
     *     reports}
     */
    ControlLink(
            String coordinator,
            WorkerHello hello,
            Supplier<WorkerReport.Builder> reports,
            ControlEvents events,
            ScheduledExecutorService executor,
            ReconnectPolicy reconnectPolicy,
            RandomGenerator random,
            Transport transport,
            Time time) {
        this.time = time;
        this.coordinator = coordinator;
        this.hello = hello;
        this.reports = reports;
        this.events = events;
        this.executor = executor;
        this.reconnectPolicy = reconnectPolicy;
        this.random = random;
        this.channel =
                transport
                        .to(coordinator, PeerRule.COORDINATOR)
                        .keepAliveTime(KEEP_ALIVE_SECONDS, TimeUnit.SECONDS)
                        .keepAliveTimeout(
                                time.stretch(KEEP_ALIVE_TIMEOUT_SECONDS), TimeUnit.SECONDS)
                        .maxInboundMessageSize(MAX_ASSIGNMENT_BYTES)
                        .build();
    }

    void start() {
        attach();
    }

    Channel channel() {
        return channel;
    }

    /** Reports a state change immediately. */
    void reportNow() {
        Attachment current = attachment;
        if (current != null && current.welcomed) {
            current.report();
        }
    }

    /** Sends a message if the link is attached. */
    void send(WorkerMessage message) {
        Attachment current = attachment;
        if (current != null && current.welcomed) {
            current.send(message);
        }
    }

    /** Announces that the worker is draining. Reports continue. */
    void announceLeaving(WorkerLeaving reason) {
        leaveReason = reason;
        Attachment current = attachment;
        if (current != null && current.welcomed) {
            current.sendLeaving(reason);
        }
    }

    /** Announces that the worker is leaving and closes the link permanently. */
    void leave(WorkerLeaving reason) {
        closed = true;
        if (retry != null) {
            retry.cancel(false);
        }
        Attachment current = attachment;
        attachment = null;
        if (current != null) {
            current.leave(reason);
        }
        channel.shutdown();
    }

    /** Closes without an announcement, because another link reaches the same coordinator. */
    void closeSilently() {
        closed = true;
        if (retry != null) {
            retry.cancel(false);
        }
        Attachment current = attachment;
        attachment = null;
        if (current != null) {
            current.cancelTimers();
            current.closeStream();
        }
        channel.shutdown();
    }

    /** Waits until the message from {@link #leave} is sent, then closes the connection. */
    void awaitTermination(long millis) throws InterruptedException {
        if (!channel.awaitTermination(millis, TimeUnit.MILLISECONDS)) {
            channel.shutdownNow();
        }
    }

    private void attach() {
        if (closed) {
            return;
        }
        channel.resetConnectBackoff(); // this class has already applied its own backoff
        Attachment fresh = new Attachment();
        attachment = fresh;
        fresh.open();
    }

    private void onDetached(Attachment source, String reason, DetachCause cause, Backoff backoff) {
        if (source != attachment || closed) {
            return;
        }
        source.cancelTimers();
        attachment = null;
        failures++;
        if (loggedReasons.size() < MAX_LOGGED_REASONS && loggedReasons.add(reason)) {
            LOG.info("{}: {}; trying again", coordinator, reason);
        }
        events.onDetached(coordinator, reason, cause);
        long millis = backoff.millis(failures, random);
        retry = executor.schedule(this::attach, millis, TimeUnit.MILLISECONDS);
    }

    /** One stream, from hello to its end. */
    private final class Attachment implements StreamObserver<CoordinatorMessage> {
        private @Nullable StreamObserver<WorkerMessage> out;
        private @Nullable Future<?> timer;
        private boolean welcomed;
        private long sequence;

        void open() {
            StreamObserver<WorkerMessage> stream = WorkerControlGrpc.newStub(channel).attach(this);
            out = stream;
            send(WorkerMessage.newBuilder().setHello(hello).build());
            timer =
                    executor.schedule(
                            () -> abandon("it has not answered in time"),
                            time.stretch(WELCOME_TIMEOUT_MILLIS),
                            TimeUnit.MILLISECONDS);
        }

        private void send(WorkerMessage message) {
            StreamObserver<WorkerMessage> stream = out;
            if (stream != null) {
                try {
                    stream.onNext(message);
                } catch (IllegalStateException e) {
                    LOG.debug("{}: the stream has ended already", coordinator, e);
                }
            }
        }

        @Override
        public void onNext(CoordinatorMessage message) {
            executor.execute(() -> handle(message));
        }

        @Override
        public void onError(Throwable failure) {
            String reason = SpokenStatus.of(Status.fromThrowable(failure));
            onStreamEnded("the coordinator was not reached (" + reason + ")", causeOf(failure));
        }

        private static DetachCause causeOf(Throwable failure) {
            if (TlsFailures.isOutsideValidity(failure)) {
                return DetachCause.CERTIFICATE_DATES;
            }
            return TlsFailures.isCertificateRejection(failure)
                    ? DetachCause.CERTIFICATE_REJECTED
                    : DetachCause.CONNECTION_LOST;
        }

        @Override
        public void onCompleted() {
            onStreamEnded("the coordinator ended the connection", DetachCause.CONNECTION_LOST);
        }

        private void onStreamEnded(String reason, DetachCause cause) {
            if (!executor.isShutdown()) {
                executor.execute(() -> onDetached(this, reason, cause, reconnectPolicy.lost()));
            }
        }

        private void handle(CoordinatorMessage message) {
            if (this != attachment) {
                return;
            }
            switch (message.getMessageCase()) {
                case WELCOME -> onWelcome(message.getWelcome());
                case ASSIGNMENT -> {
                    if (welcomed) {
                        events.onAssignment(coordinator, message.getAssignment());
                    } else {
                        abandon("it sent an assignment before its welcome");
                    }
                }
                case REACHABILITY -> onReachability(message.getReachability());
                case MEASURE -> {
                    if (welcomed) {
                        events.onMeasurePeers(coordinator, message.getMeasure());
                    }
                }
                case RENDEZVOUS -> events.onRendezvous(coordinator, message.getRendezvous());
                case COORDINATORS ->
                        events.onCoordinators(
                                coordinator, message.getCoordinators().getGatewaysList());
                case NOTICE -> events.onNotice(message.getNotice());
                case UNIX_MILLIS -> events.onClock(coordinator, message.getUnixMillis());
                case REFUSED -> onRejected(Wire.fromWire(message.getRefused()));
                case REVOCATIONS -> {
                    if (welcomed) {
                        events.onRevocations(coordinator, message.getRevocations());
                    }
                }
                // A newer coordinator may send message types that are unknown here.
                case MESSAGE_NOT_SET -> {}
            }
        }

        private void onWelcome(Welcome welcome) {
            Optional<Problem> mismatch =
                    ProtocolVersions.check(welcome.getProtocol(), "coordinator " + coordinator);
            if (mismatch.isPresent()) {
                onRejected(mismatch.get());
                return;
            }
            cancelTimers();
            welcomed = true;
            failures = 0;
            reconnectPolicy = reconnectPolicy.withMaxLostMillis(welcome.getMaxBackoffMillis());
            loggedReasons.clear();
            int interval =
                    Math.clamp(
                            welcome.getReportIntervalMillis(),
                            MIN_INTERVAL_MILLIS,
                            MAX_INTERVAL_MILLIS);
            events.onWelcome(coordinator, welcome);
            if (leaveReason != null) {
                sendLeaving(leaveReason);
            }
            timer =
                    executor.scheduleWithFixedDelay(
                            this::report, 0, interval, TimeUnit.MILLISECONDS);
        }

        private void onReachability(Reachability reachability) {
            String reason = reachability.getReason();
            String truncated =
                    reason.substring(0, Math.min(reason.length(), Limits.MAX_ERROR_CHARS));
            events.onReachability(
                    coordinator,
                    reachability.getReachable() ? Optional.empty() : Optional.of(truncated));
        }

        private void report() {
            send(
                    WorkerMessage.newBuilder()
                            .setReport(reports.get().setSequence(++sequence))
                            .build());
        }

        private void onRejected(Problem problem) {
            String message = problem.message();
            String truncated =
                    message.substring(0, Math.min(message.length(), Limits.MAX_ERROR_CHARS));
            closeStream();
            DetachCause cause =
                    switch (problem.field()) {
                        case Wire.DUPLICATE_WORKER_FIELD -> DetachCause.DUPLICATE_ID;
                        case Wire.SUPERSEDED_STREAM_FIELD -> DetachCause.SUPERSEDED;
                        default -> DetachCause.REFUSED;
                    };
            onDetached(this, truncated, cause, reconnectPolicy.after(problem.kind()));
        }

        private void abandon(String reason) {
            closeStream();
            onDetached(this, reason, DetachCause.CONNECTION_LOST, reconnectPolicy.lost());
        }

        void leave(WorkerLeaving reason) {
            cancelTimers();
            sendLeaving(reason);
            closeStream();
        }

        void sendLeaving(WorkerLeaving reason) {
            send(WorkerMessage.newBuilder().setLeaving(reason).build());
        }

        private void closeStream() {
            StreamObserver<WorkerMessage> stream = out;
            out = null;
            if (stream != null) {
                try {
                    stream.onCompleted();
                } catch (IllegalStateException e) {
                    LOG.debug("{}: the stream has ended already", coordinator, e);
                }
            }
        }

        void cancelTimers() {
            if (timer != null) {
                timer.cancel(false);
            }
        }
    }
}
