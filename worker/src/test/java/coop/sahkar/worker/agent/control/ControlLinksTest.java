package coop.sahkar.worker.agent.control;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import coop.sahkar.base.Backoff;
import coop.sahkar.proto.ProtocolVersions;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.Assignment;
import coop.sahkar.proto.v1.CoordinatorMessage;
import coop.sahkar.proto.v1.MeasurePeers;
import coop.sahkar.proto.v1.Problem;
import coop.sahkar.proto.v1.ProblemCode;
import coop.sahkar.proto.v1.Reachability;
import coop.sahkar.proto.v1.RendezvousCall;
import coop.sahkar.proto.v1.Revocations;
import coop.sahkar.proto.v1.Welcome;
import coop.sahkar.proto.v1.WorkerControlGrpc;
import coop.sahkar.proto.v1.WorkerLeaving;
import coop.sahkar.proto.v1.WorkerMessage;
import coop.sahkar.proto.v1.WorkerReport;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.ReservedPort;
import coop.sahkar.testing.TestDefaults;
import coop.sahkar.worker.agent.config.DetachCause;
import coop.sahkar.worker.agent.config.ReconnectPolicy;
import coop.sahkar.worker.agent.config.RelayMode;
import coop.sahkar.worker.agent.config.WorkerDescriptor;
import io.grpc.Server;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class ControlLinksTest {
    private static final ReconnectPolicy QUICK =
            new ReconnectPolicy(new Backoff(5, 20), new Backoff(5, 20));
    private static final WorkerDescriptor SELF =
            new WorkerDescriptor(
                    "w-test",
                    "127.0.0.1:1",
                    "0.1",
                    "llama.cpp b1",
                    1000,
                    2000,
                    3,
                    RelayMode.NEVER,
                    "carol");

    private final FakeCoordinator coordinator = new FakeCoordinator("c1");
    private final FakeCoordinator second = new FakeCoordinator("c2");
    private final FakeCoordinator relocated = new FakeCoordinator("c1");
    private final ManualTime time =
            new ManualTime(ManualTime.START, TestDefaults.TIMEOUT_FACTOR).resume();
    private final RecordingEvents events = new RecordingEvents();
    private final AtomicLong generation = new AtomicLong();
    private final ControlLinks links =
            new ControlLinks(
                    SELF.hello(),
                    () -> WorkerReport.newBuilder().setGeneration(generation.get()),
                    events,
                    QUICK,
                    new Random(1),
                    Transport.OPEN,
                    time);

    @BeforeEach
    void start() throws IOException {
        coordinator.start();
        second.start();
    }

    @AfterEach
    void stop() throws InterruptedException {
        links.close();
        time.close();
        coordinator.stop();
        second.stop();
        coordinator.reserved.close();
        second.reserved.close();
        relocated.reserved.close();
    }

    private static final class RecordingEvents implements ControlEvents {
        @Override
        public void onRevocations(String coordinator, Revocations revocations) {}

        final List<String> welcomed = new CopyOnWriteArrayList<>();
        final List<Assignment> assigned = new CopyOnWriteArrayList<>();
        final List<String> tokens = new CopyOnWriteArrayList<>();
        final List<Optional<String>> reachability = new CopyOnWriteArrayList<>();
        final List<String> detached = new CopyOnWriteArrayList<>();
        final List<List<String>> gateways = new CopyOnWriteArrayList<>();

        @Override
        public void onRelayToken(String coordinator, ByteString relayToken) {
            tokens.add(relayToken.toStringUtf8());
        }

        @Override
        public void onReachability(String coordinator, Optional<String> fault) {
            reachability.add(fault);
        }

        @Override
        public void onWelcome(String coordinator, Welcome welcome) {
            welcomed.add(welcome.getCoordinatorId());
        }

        @Override
        public void onAssignment(String coordinator, Assignment assignment) {
            assigned.add(assignment);
        }

        @Override
        public void onMeasurePeers(String coordinator, MeasurePeers measure) {}

        @Override
        public void onRendezvous(String coordinator, RendezvousCall call) {}

        @Override
        public void onCoordinators(String coordinator, List<String> all) {
            gateways.add(all);
        }

        @Override
        public void onDetached(String coordinator, String reason, DetachCause cause) {
            detached.add(reason);
        }
    }

    /** A coordinator whose responses the test configures. */
    private static final class FakeCoordinator extends WorkerControlGrpc.WorkerControlImplBase {
        final String id;
        final List<WorkerMessage> received = new CopyOnWriteArrayList<>();
        final List<StreamObserver<CoordinatorMessage>> streams = new CopyOnWriteArrayList<>();
        volatile int reportMillis = 60_000;
        volatile int speaks = ProtocolVersions.ours().getSpeaks();
        volatile String refusal = "";
        volatile boolean silent;
        volatile ProblemCode refusalCode = ProblemCode.PROBLEM_CODE_OVERLOADED;
        volatile List<String> advertised = List.of();
        private @Nullable Server server;
        final ReservedPort reserved = new ReservedPort();
        private final int port = reserved.port();

        FakeCoordinator(String id) {
            this.id = id;
        }

        void start() throws IOException {
            Server started =
                    NettyServerBuilder.forAddress(
                                    new InetSocketAddress(InetAddress.getLoopbackAddress(), port))
                            .addService(this)
                            .build()
                            .start();
            server = started;
        }

        void stop() throws InterruptedException {
            Objects.requireNonNull(server).shutdownNow().awaitTermination();
        }

        String address() {
            return "127.0.0.1:" + port;
        }

        void send(CoordinatorMessage.Builder message) {
            streams.getLast().onNext(message.build());
        }

        long count(WorkerMessage.MessageCase type) {
            return received.stream().filter(m -> m.getMessageCase() == type).count();
        }

        @Override
        public StreamObserver<WorkerMessage> attach(StreamObserver<CoordinatorMessage> out) {
            return new StreamObserver<>() {
                @Override
                public void onNext(WorkerMessage message) {
                    received.add(message);
                    if (message.hasHello() && !silent) {
                        out.onNext(helloReply());
                        streams.add(out);
                        if (!refusal.isEmpty()) {
                            out.onCompleted();
                        }
                    }
                }

                @Override
                public void onError(Throwable failure) {}

                @Override
                public void onCompleted() {
                    if (refusal.isEmpty()) {
                        out.onCompleted();
                    }
                }
            };
        }

        private CoordinatorMessage helloReply() {
            if (!refusal.isEmpty()) {
                return CoordinatorMessage.newBuilder()
                        .setRefused(Problem.newBuilder().setCode(refusalCode).setMessage(refusal))
                        .build();
            }
            return CoordinatorMessage.newBuilder()
                    .setWelcome(
                            Welcome.newBuilder()
                                    .setProtocol(
                                            ProtocolVersions.ours().toBuilder()
                                                    .setSpeaks(speaks)
                                                    .setUnderstandsFrom(speaks))
                                    .setCoordinatorId(id)
                                    .setReportIntervalMillis(reportMillis)
                                    .setRelayToken(ByteString.copyFromUtf8("proof"))
                                    .addAllCoordinators(advertised))
                    .build();
        }
    }

    @Test
    void sendsHelloThenReportsAndReceivesAssignments() {
        coordinator.reportMillis = 50;
        links.start(List.of(coordinator.address()));
        await().until(() -> coordinator.count(WorkerMessage.MessageCase.REPORT) >= 3);
        assertThat(coordinator.received.getFirst().getHello()).isEqualTo(SELF.hello());
        List<Long> sequences =
                coordinator.received.stream()
                        .filter(WorkerMessage::hasReport)
                        .map(m -> m.getReport().getSequence())
                        .limit(3)
                        .toList();
        assertThat(sequences).containsExactly(1L, 2L, 3L);
        Assignment assignment = Assignment.newBuilder().setGeneration(5).build();
        coordinator.send(CoordinatorMessage.newBuilder().setAssignment(assignment));
        await().untilAsserted(() -> assertThat(events.assigned).containsExactly(assignment));
    }

    @Test
    void receivesReachabilityAndTheRelayToken() {
        links.start(List.of(coordinator.address()));
        await().until(() -> !events.welcomed.isEmpty());
        assertThat(events.tokens).containsExactly("proof");
        coordinator.send(
                CoordinatorMessage.newBuilder()
                        .setReachability(Reachability.newBuilder().setReason("nobody answers")));
        coordinator.send(
                CoordinatorMessage.newBuilder()
                        .setReachability(Reachability.newBuilder().setReachable(true)));
        await().untilAsserted(() ->
                assertThat(events.reachability)
                        .containsExactly(Optional.of("nobody answers"), Optional.empty()));
    }

    @Test
    void reportsImmediatelyWhenSomethingChanges() {
        time.pause(); // no periodic report

        links.start(List.of(coordinator.address()));
        await().until(() -> coordinator.count(WorkerMessage.MessageCase.REPORT) == 1);
        generation.set(9);
        links.reportNow();
        await().until(() -> coordinator.count(WorkerMessage.MessageCase.REPORT) == 2);
        assertThat(coordinator.received.getLast().getReport().getGeneration()).isEqualTo(9);
    }

    @Test
    void reconnectsAfterACoordinatorOutage() throws Exception {
        links.start(List.of(coordinator.address()));
        await().until(() -> events.welcomed.size() == 1);
        coordinator.stop();
        await().until(() -> events.detached.size() >= 3);
        coordinator.start();
        await().until(() -> events.welcomed.size() == 2);
        await().until(() -> coordinator.count(WorkerMessage.MessageCase.HELLO) == 2);
    }

    @Test
    void attachesToAdvertisedCoordinators() {
        coordinator.advertised = List.of(coordinator.address(), second.address());
        links.start(List.of(coordinator.address()));
        await().untilAsserted(
                        () -> assertThat(events.welcomed).containsExactlyInAnyOrder("c1", "c2"));
        assertThat(links.known()).containsExactly(coordinator.address(), second.address());
    }

    @Test
    void keepsOneLinkToACoordinatorWithTwoAddresses() {
        time.pause(); // no periodic report

        coordinator.advertised = List.of("localhost:" + coordinator.port);
        links.start(List.of(coordinator.address()));
        // The newer link is kept: a coordinator closes the older one when a worker attaches again.
        await().untilAsserted(() ->
                assertThat(links.known()).containsExactly("localhost:" + coordinator.port));
        await().until(() -> coordinator.count(WorkerMessage.MessageCase.REPORT) == 2);
        links.reportNow();
        await().until(() -> coordinator.count(WorkerMessage.MessageCase.REPORT) == 3);
        assertThat(events.welcomed).containsExactly("c1", "c1");
        assertThat(events.detached).isEmpty();
    }

    @Test
    void followsACoordinatorThatMovesBetweenAddresses() throws Exception {

        links.start(List.of(coordinator.address(), relocated.address()));
        await().until(() -> events.welcomed.size() == 1);
        for (int moves = 1; moves <= 2; moves++) {
            coordinator.stop();
            relocated.start();
            int expectedWelcomes = 2 * moves;
            await().until(() -> events.welcomed.size() == expectedWelcomes);
            relocated.stop();
            coordinator.start();
            await().until(() -> events.welcomed.size() == expectedWelcomes + 1);
            assertThat(links.known()).contains(coordinator.address());
        }
    }

    @Test
    void notifiesTheListenerOfCoordinatorAddresses() {
        coordinator.advertised = List.of(coordinator.address(), second.address());
        links.start(List.of(coordinator.address()));
        await().until(() -> !events.gateways.isEmpty());
        assertThat(events.gateways.getLast())
                .containsExactly(coordinator.address(), second.address());
    }

    @Test
    void keepsRetryingAfterARefusal() {
        coordinator.refusal = "this worker is banned until Tuesday";
        links.start(List.of(coordinator.address()));
        await().until(() -> events.detached.size() >= 2);
        assertThat(events.detached.getFirst()).contains("banned until Tuesday");
        coordinator.refusal = "";
        await().until(() -> events.welcomed.size() == 1);
    }

    @Test
    void retriesQuicklyWhenTheCoordinatorHasNoLeader() {
        ReconnectPolicy slow =
                new ReconnectPolicy(new Backoff(5, 20), new Backoff(600_000, 600_000));
        try (ControlLinks slowLinks =
                new ControlLinks(
                        SELF.hello(),
                        WorkerReport::newBuilder,
                        events,
                        slow,
                        new Random(1),
                        Transport.OPEN,
                        time)) {
            coordinator.refusalCode = ProblemCode.PROBLEM_CODE_NOT_LEADER;
            coordinator.refusal = "the worker cannot be registered now";
            slowLinks.start(List.of(coordinator.address()));
            await().until(() -> events.detached.size() >= 2);
            coordinator.refusal = "";
            await().until(() -> events.welcomed.size() == 1);
        }
    }

    @Test
    void rejectsAWelcomeWithAnUnsupportedProtocol() {
        coordinator.speaks = 99;
        links.start(List.of(coordinator.address()));
        await().until(() -> !events.detached.isEmpty());
        assertThat(events.detached.getFirst()).contains("upgrade");
        assertThat(events.welcomed).isEmpty();
    }

    @Test
    void announcesThatItIsLeaving() {
        links.start(List.of(coordinator.address()));
        await().until(() -> events.welcomed.size() == 1);
        links.leave(WorkerLeaving.newBuilder().setReason("the donor needs the machine").build());
        await().until(() -> coordinator.count(WorkerMessage.MessageCase.LEAVING) == 1);
        assertThat(coordinator.received.getLast().getLeaving().getReason())
                .isEqualTo("the donor needs the machine");
    }

    @Test
    void keepsRetryingWhenNoCoordinatorIsReachable() throws Exception {
        coordinator.stop();
        links.start(List.of(coordinator.address()));
        await().until(() -> events.detached.size() >= 2);
        assertThat(events.detached.getFirst()).contains("not reached");
    }

    @Test
    void givesUpOnACoordinatorThatSendsNoWelcome() {
        coordinator.silent = true;
        time.pause();
        links.start(List.of(coordinator.address()));
        time.awaitScheduled(1);

        time.advance(Duration.ofMillis(time.stretch(10_000) - 1));
        assertThat(events.detached).isEmpty();
        time.advance(Duration.ofMillis(1));
        assertThat(events.detached).containsExactly("it has not answered in time");
    }
}
