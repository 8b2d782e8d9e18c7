package coop.sahkar.worker.ring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.ProtocolVersions;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.tls.HalfOpen;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.HiddenCodecMessage;
import coop.sahkar.proto.v1.LinkHello;
import coop.sahkar.proto.v1.LinkReply;
import coop.sahkar.proto.v1.OpenSession;
import coop.sahkar.proto.v1.RingMessage;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.TestDefaults;
import coop.sahkar.worker.stage.StageMessage;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Tests mutual TLS on links between workers, and the rejection of unauthorized peers. */
class EncryptedRingTest {

    private final Map<String, NodeTls> nodes = new TreeMap<>();
    private final ManualTime time = new ManualTime(ManualTime.START, TestDefaults.TIMEOUT_FACTOR);
    private TestAuthority authority;
    private Pool pool;
    private SealedTicket ticket;
    private int position;

    @BeforeEach
    void start() throws Exception {
        authority = new TestAuthority();
        nodes.put("w0", authority.node(Role.WORKER, "w0"));
        nodes.put("w1", authority.node(Role.WORKER, "w1"));
        pool = new Pool(2, Pool::options, id -> Transport.of(node(id)), time);
        ticket = pool.ticket(1, 1);
        pool.admitAtHead(ticket);
        assertSessionUnaffected();
    }

    @AfterEach
    void stop() {
        pool.close();
        time.close();
    }

    /**
     * Asserts that the running session delivers one more frame and that neither of its workers was
     * reported lost.
     */
    private void assertSessionUnaffected() {
        Pool.Worker next = pool.worker(1);
        int before = next.inbox.messages.size();
        if (position == 0) {
            pool.worker(0).send(next, new StageMessage.Open(ticket, 1, Pool.GREEDY));
            before++;
        }
        pool.worker(0).send(next, Pool.frames(Pool.frame(ticket, position++, 1)));
        int wanted = before + 1;
        await().until(() -> next.inbox.messages.size() == wanted);
        assertThat(pool.worker(0).inbox.lost).isEmpty();
        assertThat(next.inbox.lost).noneMatch(lost -> lost.startsWith("w0"));
    }

    private int port() {
        return pool.worker(1).port();
    }

    private RingCounters counters() {
        return pool.worker(1).ring.counters();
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

    /** Asserts that the handshake fails or, as with TLS 1.3, the first read after it. */
    private void assertRefused(NodeTls identity, String... protocols) {
        long before = counters().refusedPeers();
        assertThatThrownBy(
                        () -> {
                            try (RawLink link =
                                    RawLink.over(
                                            TestAuthority.connect(identity, port(), protocols))) {
                                link.send(hello(identity.self().id()));
                                link.reply();
                            }
                        })
                .isInstanceOf(IOException.class);
        await().until(() -> counters().refusedPeers() > before);
        assertSessionUnaffected();
    }

    @Test
    void anotherCooperativesWorkerIsRefused() throws Exception {
        assertRefused(new TestAuthority().node(Role.WORKER, "w0"));
    }

    @Test
    void anExpiredCertificateIsRefused() throws Exception {
        assertRefused(authority.expired(Role.WORKER, "w7"));
    }

    @Test
    void aNotYetValidCertificateIsRefused() throws Exception {
        long tomorrow = TestDefaults.TIME.unixMillis() + Duration.ofDays(1).toMillis();
        assertRefused(authority.node(Role.WORKER, "w7", tomorrow + Duration.ofHours(2).toMillis()));
    }

    @Test
    void aClientCertificateIsRefused() throws Exception {
        assertRefused(authority.node(Role.CLIENT, "w7"));
    }

    @Test
    void aRevokedWorkerIsRefused() throws Exception {
        NodeTls revoked = authority.node(Role.WORKER, "w7");
        node("w1").revocations().replace(List.of(revoked.self().enrolment()));
        assertRefused(revoked);
    }

    private NodeTls node(String id) {
        NodeTls found = nodes.get(id);
        assertThat(found).isNotNull();
        return found;
    }

    @Test
    void anOlderProtocolIsRefused() throws Exception {
        assertRefused(authority.node(Role.WORKER, "w7"), "TLSv1.2");
    }

    @Test
    void aPlaintextLinkIsRefused() throws IOException {
        try (RawLink link = RawLink.connect(port())) {
            link.send(hello("w0"));
            assertThatThrownBy(link::reply).isInstanceOf(IOException.class);
        }
        assertThat(counters().received()).isEqualTo(2); // both from the legitimate session
        assertSessionUnaffected();
    }

    private String refusalOf(String identity, String id, RingMessage... messages) throws Exception {
        NodeTls presented = authority.node(Role.WORKER, identity);
        try (RawLink link = RawLink.over(TestAuthority.connect(presented, port()))) {
            link.send(hello(id));
            for (RingMessage message : messages) {
                link.send(message);
            }
            LinkReply last = link.lastReply();
            assertThat(last.hasRefused()).isTrue();
            assertThat(counters().violations()).isEqualTo(1);
            assertSessionUnaffected();
            return last.getRefused().getMessage();
        }
    }

    @Test
    void theWorkerIdMustMatchTheCertificate() throws Exception {
        assertThat(refusalOf("w7", "w0")).contains("presented the certificate of worker w7");
    }

    @Test
    void aCoordinatorCertificateIsRefused() throws Exception {
        NodeTls presented = authority.node(Role.COORDINATOR, "w7");
        try (RawLink link = RawLink.over(TestAuthority.connect(presented, port()))) {
            link.send(hello("w7"));
            assertThat(link.lastReply().getRefused().getMessage())
                    .contains("presented the certificate of coordinator w7");
        }
        assertSessionUnaffected();
    }

    @Test
    void aReplayedTicketIsRefused() throws Exception {
        RingMessage open =
                RingMessage.newBuilder()
                        .setOpen(
                                OpenSession.newBuilder()
                                        .setTicket(Tickets.toWire(ticket))
                                        .setStage(1))
                        .build();
        assertThat(refusalOf("w7", "w7", open)).contains("only the previous stage may");
    }

    @Test
    void aForeignSessionsFramesAreRefused() throws Exception {
        RingMessage frames =
                RingMessageEncoder.toWire(
                        new AddressedMessage(Pool.frames(Pool.frame(ticket, 1, 1)), 2),
                        HiddenCodec.F32);
        assertThat(refusalOf("w7", "w7", frames)).contains("according to the ticket, only");
    }

    @Test
    void aRevokedWorkerIsDisconnected() {
        node("w1").revocations().replace(List.of(node("w0").self().enrolment()));
        await().untilAsserted(() ->
                assertThat(pool.worker(1).inbox.lost).anyMatch(lost -> lost.startsWith("w0")));
        int before = pool.worker(1).inbox.messages.size();
        pool.worker(0).send(pool.worker(1), Pool.frames(Pool.frame(ticket, position, 1)));
        await().until(() -> !pool.worker(0).inbox.lost.isEmpty());
        assertThat(pool.worker(1).inbox.messages).hasSize(before);
    }

    @Test
    void anOutboundLinkVerifiesThePeersIdentity() throws Exception {
        nodes.put("w2", authority.node(Role.WORKER, "w7"));
        try (Pool other =
                new Pool(1, _ -> Pool.options("w2"), _ -> Transport.of(node("w2")), time)) {
            Pool.Worker impostor = other.worker(0);
            assertThat(impostor.stage.workerId()).isEqualTo("w2");
            pool.worker(0).send(impostor, new StageMessage.Open(ticket, 1, Pool.GREEDY));
            await().untilAsserted(() ->
                    assertThat(pool.worker(0).inbox.lost).anyMatch(lost -> lost.startsWith("w2")));
            assertThat(impostor.inbox.messages).isEmpty();
        }
    }

    @Test
    void aHugeFrameIsRefusedAtItsLength() throws Exception {
        try (RawLink link =
                RawLink.over(TestAuthority.connect(authority.node(Role.WORKER, "w7"), port()))) {
            link.send(hello("w7"));
            link.sendLength(Integer.MAX_VALUE);
            assertThat(link.lastReply().getRefused().getMessage()).contains("was announced");
        }
        assertSessionUnaffected();
    }

    /**
     * Netty validates a TLS record only when it is complete, and buffers at most 64 KiB for that.
     */
    @Test
    void anOversizedTlsRecordIsRefused() throws IOException {
        try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), port())) {
            socket.setSoTimeout((int) TestDefaults.HANG.toMillis());
            socket.getOutputStream().write(new byte[] {22, 3, 3, (byte) 0xff, (byte) 0xff});
            socket.getOutputStream().write(new byte[0xffff]);
            assertClosedWithoutWelcome(socket);
        }
        assertSessionUnaffected();
    }

    private static void assertClosedWithoutWelcome(Socket socket) {
        try {
            byte[] received = socket.getInputStream().readAllBytes();
            assertThat(received.length).isLessThan(64); // an alert at most
        } catch (IOException reset) {
            assertThat(reset).isNotInstanceOf(SocketTimeoutException.class);
        }
    }

    /** Also a barrier: the network thread has then handled all earlier connections and tasks. */
    private void assertAnotherWorkerIsWelcomed() throws Exception {
        try (RawLink link =
                RawLink.over(TestAuthority.connect(authority.node(Role.WORKER, "w7"), port()))) {
            link.send(hello("w7"));
            assertThat(link.reply().hasWelcome()).isTrue();
        }
    }

    private Duration handshakeTimeout() {
        return Duration.ofMillis(time.stretch(NodeTls.HANDSHAKE_MILLIS));
    }

    @Test
    void anUnfinishedHandshakeTimesOut() throws Exception {
        try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), port())) {
            socket.setSoTimeout((int) TestDefaults.HANG.toMillis());
            socket.getOutputStream().write(new byte[] {22, 3, 1, 2, 0, 1, 0});
            assertAnotherWorkerIsWelcomed();
            assertSessionUnaffected();

            time.advance(handshakeTimeout().minusMillis(1));
            assertAnotherWorkerIsWelcomed();
            assertThat(counters().refusedPeers()).isZero();
            time.advance(Duration.ofMillis(1));
            assertClosedWithoutWelcome(socket);
            await().until(() -> counters().refusedPeers() == 1);
        }
        assertSessionUnaffected();
    }

    @Test
    void manyHalfOpenHandshakesDoNotBlockOtherLinks() throws Exception {
        List<Socket> sockets = new ArrayList<>();
        try {
            long before = counters().refusedPeers();
            for (int i = 0; i < 2 * HalfOpen.MOST_FROM_ONE; i++) {
                sockets.add(new Socket(InetAddress.getLoopbackAddress(), port()));
            }
            await().until(() -> counters().refusedPeers() >= before + HalfOpen.MOST_FROM_ONE);
            assertSessionUnaffected();
            time.advance(handshakeTimeout());
            for (Socket socket : sockets) {
                socket.setSoTimeout((int) TestDefaults.HANG.toMillis());
                assertClosedWithoutWelcome(socket);
            }
        } finally {
            for (Socket socket : sockets) {
                socket.close();
            }
        }
        assertSessionUnaffected();
        assertAnotherWorkerIsWelcomed();
    }
}
