package coop.sahkar.worker.ring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import coop.sahkar.proto.ProtocolVersions;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.v1.HiddenCodecMessage;
import coop.sahkar.proto.v1.LinkHello;
import coop.sahkar.proto.v1.LinkReply;
import coop.sahkar.proto.v1.LinkWelcome;
import coop.sahkar.proto.v1.RingMessage;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.TestDefaults;
import coop.sahkar.worker.stage.Links;
import coop.sahkar.worker.stage.StageMessage;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/**
 * A link stays open exactly as long as both ends are alive, whether or not it is used and whichever
 * thread reads it.
 */
final class LinkLifeTest {
    private static final RingOptions DEFAULTS = RingOptions.defaults("w");

    private final ManualTime time = new ManualTime(ManualTime.START, TestDefaults.TIMEOUT_FACTOR);
    private final Duration connectTimeout =
            Duration.ofMillis(time.stretch(DEFAULTS.connectTimeoutMillis()));
    private final Duration maxSilence =
            Duration.ofMillis(
                    time.stretch(
                            (long) DEFAULTS.keepAliveMillis() + DEFAULTS.keepAliveTimeoutMillis()));

    @AfterEach
    void stop() {
        time.close();
    }

    /** With sessions that outlast every link timeout. */
    private static RingOptions options(String id, int connectTimeoutMillis) {
        return RingOptions.builder(id)
                .codecs(RingOptions.REMOTE_CODECS)
                .connectTimeoutMillis(connectTimeoutMillis)
                .maxLinks(8)
                .maxSessions(8)
                .sessionIdleMillis(Duration.ofDays(1).toMillis())
                .build();
    }

    /** Returns when the worker's network thread has handled all earlier bytes and tasks. */
    private static void barrier(Pool.Worker worker) throws IOException {
        try (RawLink link = RawLink.connect(worker.port())) {
            link.send(hello(""));
            assertThat(link.lastReply().hasRefused()).isTrue();
        }
    }

    private static RingMessage hello(String id) {
        return RingMessage.newBuilder()
                .setHello(
                        LinkHello.newBuilder()
                                .setProtocol(ProtocolVersions.ours())
                                .setWorkerId(id)
                                .addCodecs(HiddenCodecMessage.HIDDEN_CODEC_F32))
                .build();
    }

    private static RouteStage quietStage(ServerSocket peer) {
        return new RouteStage("quiet", "127.0.0.1:" + peer.getLocalPort(), new Span(2, 4));
    }

    private static ServerSocket listen() throws IOException {
        ServerSocket peer = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
        peer.setSoTimeout((int) TestDefaults.HANG.toMillis());
        return peer;
    }

    /** The silence is noticed at the first heartbeat after the timeout. */
    private void assertLostAfterMaxSilence(Pool.Worker worker) throws IOException {
        barrier(worker);
        time.advance(maxSilence);
        barrier(worker);
        assertThat(worker.inbox.lost).isEmpty();

        time.advance(Duration.ofMillis(DEFAULTS.keepAliveMillis() / 2));
        await().until(() -> !worker.inbox.lost.isEmpty());
        assertThat(worker.inbox.lost).containsExactly("quiet: it has been silent for 1500000 ms");
    }

    private static void open(Pool pool, SealedTicket ticket) {
        pool.worker(0).send(pool.worker(1), new StageMessage.Open(ticket, 1, Pool.GREEDY));
    }

    private static void sendOne(Pool pool, SealedTicket ticket, int position) {
        pool.worker(0).send(pool.worker(1), Pool.frames(Pool.frame(ticket, position, 1)));
    }

    private static List<Integer> positions(RecordingInbox inbox) {
        return inbox.of(StageMessage.Frames.class).stream()
                .map(frames -> frames.frames().getFirst().firstPosition())
                .toList();
    }

    @Test
    void anIdleLinkOutlivesTheConnectAndSilenceTimeouts() throws Exception {
        try (Pool pool = new Pool(2, id -> options(id, DEFAULTS.connectTimeoutMillis()), time)) {
            SealedTicket ticket = pool.ticket(1, 1);
            open(pool, ticket);
            await().until(() -> pool.worker(1).inbox.messages.size() == 1);
            for (int step = 0; step < 8; step++) {
                time.advance(maxSilence.dividedBy(3));
                for (int worker : new int[] {0, 1, 0}) {
                    barrier(pool.worker(worker));
                }
            }
            sendOne(pool, ticket, 0);
            await().until(() -> pool.worker(1).inbox.messages.size() == 2);
            assertThat(pool.worker(0).inbox.lost).isEmpty();
            assertThat(pool.worker(1).inbox.lost).isEmpty();
        }
    }

    @Test
    void aPeerThatSendsAPrefaceButNoHelloIsDisconnected() throws Exception {
        try (Pool pool = new Pool(1, time);
                RawLink silent = RawLink.connect(pool.worker(0).port());
                RawLink late = RawLink.connect(pool.worker(0).port())) {
            barrier(pool.worker(0));
            time.advance(connectTimeout.minusMillis(1));
            late.send(hello("late"));
            assertThat(late.reply().hasWelcome()).isTrue();

            time.advance(Duration.ofMillis(1));
            assertThatThrownBy(silent::reply).isInstanceOf(EOFException.class);
        }
    }

    /** This timeout is gRPC's, so it runs in real time. */
    @Test
    void aPeerThatSendsNoCompletePrefaceIsDisconnected() throws Exception {
        try (Pool pool = new Pool(1, id -> options(id, 1), time)) {
            for (int prefaceBytes : new int[] {0, 3}) {
                try (Socket socket =
                        new Socket(InetAddress.getLoopbackAddress(), pool.worker(0).port())) {
                    socket.setSoTimeout((int) TestDefaults.HANG.toMillis());
                    socket.getOutputStream().write(SocketLink.PREFACE, 0, prefaceBytes);
                    assertThat(onlyHeartbeats(socket.getInputStream().readAllBytes())).isTrue();
                } catch (SocketException reset) {
                    // Closing a socket with unread bytes resets the connection.
                    assertThat(reset).hasMessageContaining("reset");
                }
            }
        }
    }

    private static boolean onlyHeartbeats(byte[] received) {
        return Arrays.equals(received, new byte[received.length]);
    }

    @Test
    void anInboundPeerThatFallsSilentIsLost() throws Exception {
        try (Pool pool = new Pool(1, time);
                RawLink link = RawLink.connect(pool.worker(0).port())) {
            link.send(hello("quiet"));
            assertThat(link.reply().hasWelcome()).isTrue();
            assertLostAfterMaxSilence(pool.worker(0));
        }
    }

    @Test
    void aPeerThatWelcomesAndFallsSilentIsLost() throws Exception {
        try (Pool pool = new Pool(1, time);
                ServerSocket quiet = listen()) {
            Links links = pool.worker(0).ring.links();
            links.send(quietStage(quiet), new StageMessage.Close(new SessionId(1, 1), 1));
            try (Socket accepted = quiet.accept()) {
                welcome(accepted, LinkOffer.LEVEL);
                await().until(() -> !links.isCongested(quietStage(quiet)));
                assertLostAfterMaxSilence(pool.worker(0));
            }
        }
    }

    @Test
    void aPeerThatSendsNoWelcomeIsLost() throws Exception {
        try (Pool pool = new Pool(1, time);
                ServerSocket quiet = listen()) {
            Pool.Worker worker = pool.worker(0);
            worker.ring
                    .links()
                    .send(quietStage(quiet), new StageMessage.Close(new SessionId(1, 1), 1));

            time.advance(connectTimeout.minusMillis(1));
            assertThat(worker.inbox.lost).isEmpty();
            time.advance(Duration.ofMillis(1));
            assertThat(worker.inbox.lost)
                    .containsExactly("quiet: it did not answer within 500000 ms");
        }
    }

    @Test
    void messagesWaitUntilThePeerHasWelcomedTheLink() throws Exception {
        try (Pool pool = new Pool(1);
                ServerSocket peer = listen()) {
            RouteStage stage = quietStage(peer);
            Links links = pool.worker(0).ring.links();
            assertThat(links.isCongested(stage)).isFalse();
            links.send(stage, new StageMessage.Close(new SessionId(1, 1), 1));
            assertThat(links.isCongested(stage)).isTrue();
            try (Socket accepted = peer.accept()) {
                welcome(accepted, LinkOffer.LEVEL);
                await().until(() -> !links.isCongested(stage));
            }
        }
    }

    @Test
    void aPeerFromBeforeFlowControlIsRefused() throws Exception {
        try (Pool pool = new Pool(1, time);
                ServerSocket older = listen()) {
            pool.worker(0)
                    .ring
                    .links()
                    .send(quietStage(older), new StageMessage.Close(new SessionId(1, 1), 1));
            try (Socket accepted = older.accept()) {
                welcome(accepted, 0);
                await().until(() -> !pool.worker(0).inbox.lost.isEmpty());
                assertThat(pool.worker(0).inbox.lost)
                        .singleElement()
                        .asString()
                        .contains("sahkar upgrade");
            }
        }
    }

    @Test
    void whenAllQueuesExceedTheBudgetOnlyTheFullestLinkBreaks() throws Exception {
        try (Pool pool =
                        new Pool(
                                1,
                                id -> RingOptions.builder(id).maxQueuedBytes(150_000).build(),
                                time);
                ServerSocket first = listen();
                ServerSocket second = listen()) {
            Pool.Worker worker = pool.worker(0);
            RouteStage other =
                    new RouteStage("other", "127.0.0.1:" + second.getLocalPort(), new Span(2, 4));
            StageMessage chunk = Pool.frames(Pool.frame(pool.ticket(1, 1), 0, 200)); // 13,664 bytes
            for (int i = 0; i < 10; i++) {
                worker.ring.links().send(i < 7 ? quietStage(first) : other, chunk);
            }
            assertThat(worker.inbox.lost).isEmpty();

            for (int i = 0; i < 7; i++) {
                worker.ring.links().send(other, chunk);
            }

            assertThat(worker.inbox.lost)
                    .singleElement()
                    .asString()
                    .startsWith("quiet: its send queue is full");
        }
    }

    @Test
    void framesInFragmentsArriveUnchanged() throws Exception {
        try (Pool pool = new Pool(2, time)) {
            SealedTicket ticket = pool.ticket(1, 1);
            StageMessage.Frame frame = Pool.frame(ticket, 0, 250);
            open(pool, ticket);
            pool.worker(0).send(pool.worker(1), Pool.frames(frame));

            RecordingInbox inbox = pool.worker(1).inbox;
            await().until(() -> inbox.messages.size() == 2);
            StageMessage.Frame received =
                    inbox.of(StageMessage.Frames.class).getFirst().frames().getFirst();
            assertThat(received.tokens()).isEqualTo(frame.tokens());
            assertThat(received.hidden()).isEqualTo(frame.encodedFor(received.codec()).hidden());
        }
    }

    private static void welcome(Socket socket, int level) throws IOException {
        socket.setSoTimeout((int) TestDefaults.HANG.toMillis());
        DataInputStream in = new DataInputStream(socket.getInputStream());
        assertThat(in.readNBytes(SocketLink.PREFACE.length)).isEqualTo(SocketLink.PREFACE);
        RingMessage hello = RingMessage.parseFrom(in.readNBytes(in.readInt()));
        assertThat(hello.getHello().getWorkerId()).isEqualTo("w0");
        byte[] welcome =
                LinkReply.newBuilder()
                        .setWelcome(
                                LinkWelcome.newBuilder()
                                        .setProtocol(ProtocolVersions.ours())
                                        .setWorkerId("quiet")
                                        .setLevel(level)
                                        .setCodec(HiddenCodecMessage.HIDDEN_CODEC_F16))
                        .build()
                        .toByteArray();
        DataOutputStream out = new DataOutputStream(socket.getOutputStream());
        out.writeInt(welcome.length);
        out.write(welcome);
    }

    @Test
    void aBurstOfMessagesArrivesCompleteAndInOrder() throws Exception {
        int all = 4_000;
        int window = 200; // fewer than the ticket allows
        try (Pool pool = new Pool(2, time)) {
            SealedTicket ticket = pool.ticket(1, 1);
            Pool.Worker receiver = pool.worker(1);
            open(pool, ticket);
            List<Integer> sentPositions = new ArrayList<>();
            for (int i = 0; i < all; i++) {
                sentPositions.add(i % window);
                sendOne(pool, ticket, i % window);
            }
            await().until(() -> receiver.inbox.messages.size() == all + 1);
            assertThat(positions(receiver.inbox)).isEqualTo(sentPositions);
        }
    }
}
