package coop.sahkar.coordinator.control.tunnel;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import com.linecorp.armeria.server.Server;
import com.linecorp.armeria.server.grpc.GrpcService;
import coop.sahkar.coordinator.common.HmacSecret;
import coop.sahkar.coordinator.liveness.LeaseTable;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.Reach;
import coop.sahkar.coordinator.relay.RelayBudget;
import coop.sahkar.coordinator.relay.RelayManager;
import coop.sahkar.coordinator.relay.RelayManager.ConnectResult;
import coop.sahkar.coordinator.relay.RelayTokens;
import coop.sahkar.coordinator.relay.Tunnel;
import coop.sahkar.coordinator.relay.TunnelEnd;
import coop.sahkar.coordinator.state.Encoded;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PoolStateFixture;
import coop.sahkar.coordinator.state.TicketKeyRecord;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RelayEndpoint;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.v1.OfferRequest;
import coop.sahkar.proto.v1.PublishersGrpc;
import coop.sahkar.proto.v1.RelayAnswer;
import coop.sahkar.proto.v1.RelayAttachRequest;
import coop.sahkar.proto.v1.RelayCall;
import coop.sahkar.proto.v1.RelayChunk;
import coop.sahkar.proto.v1.RelayDial;
import coop.sahkar.proto.v1.RelayGrpc;
import coop.sahkar.proto.v1.SignedTicket;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.TestDefaults;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.stub.StreamObserver;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.NoSuchAlgorithmException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;

/** Tests the relay, mounted as in the gateway's server, with valid and invalid callers. */
@Order(1)
class RelayServiceTest {
    private static final long NOW = 1_000_000_000;
    private static final long DAY_MILLIS = 24 * 60 * 60 * 1000L;

    private final KeyPair keys = newKeys();
    private final RelayTokens tokens = new RelayTokens(new HmacSecret(new byte[32]));
    private final LeaseTable leases = new LeaseTable(0);
    private volatile int bytesPerSecond = 1 << 30;
    private final ManualTime time = new ManualTime(ManualTime.START, TestDefaults.TIMEOUT_FACTOR);
    private final RelayManager relay =
            new RelayManager(() -> "c.test:7311", leases, () -> bytesPerSecond, time);
    private final PublisherService publishers = new PublisherService("c", relay, tokens, List::of);
    private final List<ManagedChannel> channels = new ArrayList<>();
    private Server server = Server.builder().service("/", (_, _) -> null).build();

    /** Collects the incoming calls that are announced to a relayed worker. */
    private static final class AttachStream implements StreamObserver<RelayCall> {
        final BlockingQueue<Long> calls = new LinkedBlockingQueue<>();
        final AtomicReference<Status> end = new AtomicReference<>();

        @Override
        public void onNext(RelayCall call) {
            calls.add(call.getCall());
        }

        @Override
        public void onError(Throwable failure) {
            end.set(Status.fromThrowable(failure));
        }

        @Override
        public void onCompleted() {
            end.set(Status.OK);
        }

        long next() throws InterruptedException {
            Long call = calls.poll(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS);
            assertThat(call).as("a call").isNotNull();
            return call;
        }
    }

    /** A tunnel end that sends nothing and discards what it receives. */
    private static final class SilentEnd implements TunnelEnd {
        @Override
        public void bind(Tunnel tunnel) {}

        @Override
        public void send(ByteString data) {}

        @Override
        public boolean isReady() {
            return true;
        }

        @Override
        public void requestChunk() {}

        @Override
        public void close(@Nullable Problem problem) {}
    }

    @BeforeEach
    void start() {
        TreeMap<String, TicketKeyRecord> known = new TreeMap<>();
        known.put("k", new TicketKeyRecord("k", new Encoded(keys.getPublic().getEncoded())));
        PoolState empty = PoolState.EMPTY;
        PoolState state =
                PoolStateFixture.of(
                        empty.policy(),
                        empty.workers(),
                        empty.models(),
                        empty.placement(),
                        known,
                        List.of());
        RelayService service =
                new RelayService(
                        relay,
                        tokens,
                        publishers,
                        new Liveness(() -> state, leases, () -> 1),
                        () -> state,
                        () -> NOW);
        server =
                Server.builder()
                        .http(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0))
                        .requestTimeoutMillis(0)
                        .maxRequestLength(0)
                        .gracefulShutdownTimeoutMillis(0, 0)
                        .service(
                                GrpcService.builder()
                                        .addService(service)
                                        .addService(publishers)
                                        .useBlockingTaskExecutor(true)
                                        .build())
                        .build();
        server.start().join();
        for (String worker : List.of("a", "b", "c")) {
            leases.attached(worker, 0);
        }
    }

    @AfterEach
    void stop() {
        channels.forEach(ManagedChannel::shutdownNow);
        relay.close();
        var _ = server.stop(); // closes the port at once, then idles for Netty's 2 s quiet period
    }

    private static KeyPair newKeys() {
        try {
            return KeyPairGenerator.getInstance("Ed25519").generateKeyPair();
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException(e);
        }
    }

    private ManagedChannel channel() {
        ManagedChannel channel =
                NettyChannelBuilder.forAddress("127.0.0.1", server.activeLocalPort())
                        .usePlaintext()
                        .build();
        channels.add(channel);
        return channel;
    }

    private AttachStream attach(String worker) {
        AttachStream stream = new AttachStream();
        RelayGrpc.newStub(channel())
                .attach(
                        RelayAttachRequest.newBuilder()
                                .setWorkerId(worker)
                                .setToken(token(worker))
                                .build(),
                        stream);
        await().until(() -> stream.end.get() != null || !endpoint(worker).isEmpty());
        return stream;
    }

    private WorkerPresence presence(String worker) {
        return Objects.requireNonNull(leases.presence(List.of(worker), 1000, 1000, 1).get(worker));
    }

    private String endpoint(String worker) {
        return presence(worker).endpoint();
    }

    private ByteString token(String worker) {
        return ByteString.copyFrom(tokens.tokenFor(worker));
    }

    private SignedTicket ticket(KeyPair by, long expires, String... workers) {
        List<RouteStage> stages = new ArrayList<>();
        for (String worker : workers) {
            int first = stages.size();
            stages.add(new RouteStage(worker, "x:1", new Span(first, first + 1)));
        }
        Ticket ticket =
                new Ticket(
                        new SessionId(1, 2),
                        1,
                        "m@" + "0".repeat(64),
                        stages.size(),
                        stages,
                        "",
                        64,
                        expires,
                        1);
        SealedTicket sealed = Tickets.seal(ticket, "k", by.getPrivate());
        return Tickets.toWire(sealed);
    }

    private RelayDial.Builder dialRequest(String caller, String target) {
        return RelayDial.newBuilder()
                .setWorkerId(caller)
                .setToken(token(caller))
                .setTargetId(target)
                .setTicket(ticket(keys, NOW + 1, "a", "b"));
    }

    private RelayPeer dial(RelayDial.Builder dial) {
        return new RelayPeer(channel(), RelayChunk.newBuilder().setDial(dial).build(), true);
    }

    private RelayPeer answer(String worker, long call, boolean reads) {
        return new RelayPeer(
                channel(),
                RelayChunk.newBuilder()
                        .setAnswer(
                                RelayAnswer.newBuilder()
                                        .setWorkerId(worker)
                                        .setToken(token(worker))
                                        .setCall(call))
                        .build(),
                reads);
    }

    private static void assertEnds(RelayPeer peer, String expected) {
        await().until(() -> peer.end != null);
        assertThat(peer.statusText()).contains(expected);
    }

    @Test
    void moreThanAThousandWorkersAreRelayed() {
        RelayManager.CallChannel idle =
                new RelayManager.CallChannel() {
                    @Override
                    public void announce(long callId) {}

                    @Override
                    public void close(Problem reason) {}
                };

        for (int i = 0; i < 1_100; i++) {
            assertThat(relay.attach("donor-" + i, idle)).isEmpty();
        }
    }

    @Test
    void aPublisherIsReachableOnlyForWorkersThatNeedItsModel() {
        String id = RelayEndpoint.publisherId(7);
        AttachStream stream = offer(id, "127.0.0.1:" + server.activeLocalPort());
        await().until(() -> publishers.isOffered("m"));
        assertEnds(dial(dialRequest("a", id).clearTicket()), "has nothing to fetch");
        assertEnds(dial(dialRequest(id, "b")), "workers that are attached");
        assertThat(stream.end.get()).isNull();

        channels.forEach(ManagedChannel::shutdownNow);
        await().until(() -> !publishers.isOffered("m"));
    }

    @Test
    void anOfferCannotTakeAWorkersIdOrOmitItsPort() {
        String own = "127.0.0.1:" + server.activeLocalPort();
        for (AttachStream stream :
                List.of(offer("b", own), offer(RelayEndpoint.publisherId(7), "127.0.0.1"))) {
            await().until(() -> stream.end.get() != null);
            assertThat(String.valueOf(stream.end.get())).contains("INVALID_ARGUMENT");
        }
        assertThat(publishers.isOffered("m")).isFalse();
    }

    private AttachStream offer(String id, String endpoint) {
        AttachStream stream = new AttachStream();
        PublishersGrpc.newStub(channel())
                .offer(
                        OfferRequest.newBuilder()
                                .setPublisherId(id)
                                .setModelId("m")
                                .setEndpoint(endpoint)
                                .build(),
                        stream);
        return stream;
    }

    @Test
    void carriesBothWaysCountsAndEndsWithEitherEnd() throws Exception {
        AttachStream stream = attach("b");
        assertThat(endpoint("b")).isEqualTo("relay://c.test:7311/b");
        RelayPeer caller = dial(dialRequest("a", "b"));
        caller.sendText("before it is taken, ");
        RelayPeer callee = answer("b", stream.next(), true);
        caller.sendText("and after");
        callee.sendText("heard");

        await().until(() -> callee.text().equals("before it is taken, and after"));
        await().until(() -> caller.text().equals("heard"));
        assertThat(relay.relayedBytes("b")).isEqualTo(34);
        assertThat(relay.relayedBytes("a")).isZero();

        callee.sendText(", bye");
        callee.call().onCompleted();
        assertEnds(caller, "OK");
        assertThat(caller.text()).as("what came before the end").isEqualTo("heard, bye");

        RelayPeer again = dial(dialRequest("a", "b"));
        RelayPeer calleeAgain = answer("b", stream.next(), true);
        again.sendText("x");
        await().until(() -> calleeAgain.text().equals("x"));
        again.call().cancel("the caller died", null);
        assertEnds(calleeAgain, "OK");
    }

    @Test
    void aSessionThatOutlivesItsTicketCanStillConnect() throws Exception {
        var stream = attach("b");
        RelayPeer caller =
                dial(dialRequest("a", "b").setTicket(ticket(keys, NOW - DAY_MILLIS / 2, "a", "b")));
        RelayPeer callee = answer("b", stream.next(), true);
        caller.sendText("x");
        await().until(() -> callee.text().equals("x"));
    }

    @Test
    void onlyWorkersOfOneSessionAreConnected() {
        attach("b");
        attach("c");
        assertEnds(dial(dialRequest("a", "b").setToken(token("c"))), "PERMISSION_DENIED");
        assertEnds(dial(dialRequest("a", "c")), "does not name both worker a and worker c");
        assertEnds(dial(dialRequest("c", "b")), "does not name both worker c and worker b");
        assertEnds(
                dial(dialRequest("a", "b").setTicket(ticket(newKeys(), NOW + 1, "a", "b"))),
                "PERMISSION_DENIED");
        assertEnds(
                dial(dialRequest("a", "b").setTicket(ticket(keys, NOW - DAY_MILLIS, "a", "b"))),
                "expired");
        assertEnds(
                dial(dialRequest("a", "b").setTicket(SignedTicket.getDefaultInstance())),
                "INVALID_ARGUMENT");
        assertEnds(dial(dialRequest("a", "b").clearTicket()), "has nothing to fetch from worker b");
        assertEnds(
                dial(dialRequest("z", "b").setTicket(ticket(keys, NOW + 1, "z", "b"))),
                "attached to this coordinator");
        assertEnds(
                dial(dialRequest("b", "a")),
                "Worker a is not relayed through this coordinator now");
    }

    @Test
    void rejectsUnknownWorkersAndAnswersToOthersCalls() throws Exception {
        AttachStream unknown = attach("z");
        assertThat(String.valueOf(unknown.end.get())).contains("PERMISSION_DENIED");
        AttachStream stream = attach("b");
        RelayPeer caller = dial(dialRequest("a", "b"));
        long call = stream.next();

        assertEnds(answer("c", call, true), "is not pending; the caller may have hung up");
        RelayPeer callee = answer("b", call, true);
        caller.sendText("x");
        await().until(() -> callee.text().equals("x"));
        assertEnds(answer("b", call, true), "is not pending; the caller may have hung up");
    }

    @Test
    void garbageEndsItsCallAndNoOther() throws Exception {
        AttachStream stream = attach("b");
        RelayPeer good = dial(dialRequest("a", "b"));
        RelayPeer callee = answer("b", stream.next(), true);

        RelayChunk data = RelayChunk.newBuilder().setData(ByteString.copyFromUtf8("x")).build();
        assertEnds(new RelayPeer(channel(), data, true), "begins with dial or answer");
        assertEnds(new RelayPeer(channel(), RelayChunk.getDefaultInstance(), true), "is empty");
        RelayPeer twice = dial(dialRequest("a", "b"));
        RelayPeer other = answer("b", stream.next(), true);
        twice.call().onNext(RelayChunk.newBuilder().setDial(dialRequest("a", "b")).build());
        assertEnds(twice, "dialed only once");
        assertEnds(other, "dialed only once");
        RelayPeer huge = dial(dialRequest("a", "b"));
        RelayPeer victim = answer("b", stream.next(), true);
        huge.send(ByteString.copyFrom(new byte[Limits.MAX_RELAY_CHUNK_BYTES + 1]));
        assertEnds(victim, "65537 bytes");
        assertThat(victim.received).isEmpty();

        good.sendText("still here");
        await().until(() -> callee.text().equals("still here"));
    }

    @Test
    void aSpentBudgetEndsTunnelsAndRefusesNewOnes() throws Exception {
        relay.budget().setMonthlyBytes(4);
        AttachStream stream = attach("b");
        RelayPeer caller = dial(dialRequest("a", "b"));
        answer("b", stream.next(), true);
        caller.sendText("hello");
        await().until(() -> relay.budget().used(RelayBudget.Kind.TOKENS) == 5);

        assertEnds(dial(dialRequest("a", "b")), "--relay-budget");
        time.advance(Duration.ofSeconds(10));
        assertEnds(caller, "--relay-budget");
    }

    @Test
    void throughputIsRateLimited() throws Exception {
        bytesPerSecond = 64 * 1024;
        AttachStream stream = attach("b");
        RelayPeer caller = dial(dialRequest("a", "b"));
        RelayPeer callee = answer("b", stream.next(), true);
        ByteString chunk = ByteString.copyFrom(new byte[8 * 1024]);
        for (int i = 0; i < 64; i++) {
            caller.send(chunk);
        }

        // The burst is 250 ms of the rate, two chunks. After that, a chunk passes every 125 ms.
        for (int chunks = 3; chunks <= 20; chunks++) {
            long bytes = (long) chunks * chunk.size();
            time.awaitScheduled(3); // the idle sweep, the answer timeout and the next chunk
            await().pollInterval(Duration.ofMillis(1))
                    .until(() -> callee.receivedBytes.get() == bytes);
            time.advance(Duration.ofMillis(124));
            assertThat(relay.relayedBytes("b")).isEqualTo(bytes);
            time.advance(Duration.ofMillis(1));
        }
    }

    @Test
    void backpressureAffectsOnlyItsOwnTunnel() throws Exception {
        AttachStream stream = attach("b");
        RelayPeer caller = dial(dialRequest("a", "b"));
        RelayPeer notReading = answer("b", stream.next(), false);
        RelayPeer other = dial(dialRequest("a", "b"));
        RelayPeer reading = answer("b", stream.next(), true);
        ByteString chunk = ByteString.copyFrom(new byte[Limits.MAX_RELAY_CHUNK_BYTES]);
        int sent = 0;
        // Each round trip through the other tunnel gives the relay the time to take more.
        for (int round = 1; round <= 200; round++) {
            for (; caller.call().isReady() && sent < 1000; sent++) {
                caller.send(chunk);
            }
            other.sendText("x");
            long bytes = round;
            await().pollInterval(Duration.ofMillis(1))
                    .until(() -> reading.receivedBytes.get() == bytes);
        }
        assertThat(sent).as("chunks of 64 KiB accepted from the caller").isLessThan(100);
        assertThat(notReading.end).isNull();
    }

    @Test
    void unansweredCallTimesOut() throws Exception {
        AttachStream stream = attach("b");
        dial(dialRequest("a", "b"));
        long call = stream.next();
        RelayPeer unanswered = dial(dialRequest("a", "b"));
        stream.next();
        time.advance(Duration.ofMillis(time.stretch(5_000) - 1));
        assertThat(relay.acceptCall("b", call, new SilentEnd()))
                .isEqualTo(new ConnectResult.Connected());
        time.advance(Duration.ofMillis(1));
        assertEnds(unanswered, "did not accept a relayed call");
    }

    @Test
    void oneCallTooManyIsRefused() throws Exception {
        AttachStream stream = attach("b");
        int max = 256;
        for (int i = 1; i <= max; i++) {
            assertThat(relay.connect("b", RelayBudget.Kind.TOKENS, new SilentEnd()))
                    .isEqualTo(new ConnectResult.Connected());
            if (i == max) {
                assertThat(relay.connect("b", RelayBudget.Kind.TOKENS, new SilentEnd()))
                        .as("a pending call counts")
                        .isInstanceOf(ConnectResult.Refused.class);
            }
            assertThat(relay.acceptCall("b", stream.next(), new SilentEnd()))
                    .isEqualTo(new ConnectResult.Connected());
        }
        assertEnds(dial(dialRequest("a", "b")), "RESOURCE_EXHAUSTED");
    }

    @Test
    void disconnectRemovesTheEndpointAndEndsPendingCalls() throws Exception {
        ManagedChannel channel = channel();
        AttachStream stream = new AttachStream();
        RelayGrpc.newStub(channel)
                .attach(
                        RelayAttachRequest.newBuilder()
                                .setWorkerId("b")
                                .setToken(token("b"))
                                .build(),
                        stream);
        await().until(() -> !endpoint("b").isEmpty());
        RelayPeer caller = dial(dialRequest("a", "b"));
        stream.next();
        channel.shutdownNow();

        assertEnds(caller, "UNAVAILABLE");
        assertThat(endpoint("b")).isEmpty();
    }

    @Test
    void newAttachStreamReplacesTheOldOne() throws Exception {
        AttachStream older = attach("b");
        AttachStream newer = attach("b");
        await().until(() -> older.end.get() != null);
        dial(dialRequest("a", "b"));

        newer.next();
        assertThat(endpoint("b")).isNotEmpty();
    }

    @Test
    void reachFollowsTheProbeAndTheAttachStream() {
        long attachment = leases.attached("b", 0);
        assertThat(reach("b")).isEqualTo(Reach.DIRECT);
        leases.setProbedReach("b", attachment, Reach.TESTING);
        assertThat(reach("b")).isEqualTo(Reach.TESTING);
        leases.setProbedReach("b", attachment, Reach.UNREACHABLE);
        assertThat(reach("b")).isEqualTo(Reach.UNREACHABLE);
        attach("b");
        assertThat(reach("b")).isEqualTo(Reach.RELAYED);
        leases.setProbedReach("b", attachment, Reach.DIRECT);
        assertThat(reach("b")).isEqualTo(Reach.DIRECT);
    }

    private Reach reach(String worker) {
        return presence(worker).reach();
    }
}
