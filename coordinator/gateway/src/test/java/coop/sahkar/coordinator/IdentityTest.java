package coop.sahkar.coordinator;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import coop.sahkar.base.datafolder.CaBootstrap;
import coop.sahkar.base.datafolder.CoordinatorException;
import coop.sahkar.coordinator.gateway.Gateway;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.identity.CoordinatorIdentity;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.tls.Credentials;
import coop.sahkar.proto.tls.IdentityException;
import coop.sahkar.proto.tls.JoinToken;
import coop.sahkar.proto.tls.NodeFolder;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.IdentityGrpc;
import coop.sahkar.proto.v1.ListNodesReply;
import coop.sahkar.proto.v1.ListNodesRequest;
import coop.sahkar.proto.v1.NodeReference;
import coop.sahkar.proto.v1.PoolGrpc;
import coop.sahkar.proto.v1.PoolStatusRequest;
import coop.sahkar.proto.v1.ProblemCode;
import coop.sahkar.proto.v1.TokenRequest;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.FutureTask;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.TrustManager;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;

/** Tests joining a co-operative: join tokens, certificates, revocation and the TLS listener. */
@Order(1)
@SystemStage
class IdentityTest extends TlsCoordinatorTest {
    private static final int CONCURRENT_JOINS = 48;
    private static final int HALF_OPEN_CONNECTIONS = 2_000;

    @Test
    void tokenIsLimitedToItsNumberOfUses() throws Exception {
        JoinToken token = token(Role.WORKER, 2);
        Credentials first = joining("a").join(token, "w1", List.of());
        assertThat(first.name().role()).isEqualTo(Role.WORKER);
        assertThat(first.name().coop()).isEqualTo("forest");
        joining("b").join(token, "w2", List.of());
        assertThatThrownBy(() -> joining("c").join(token, "w3", List.of()))
                .isInstanceOf(IdentityException.class)
                .hasMessageContaining("used up");
        ListNodesReply list = identity(operator).list(ListNodesRequest.getDefaultInstance());
        assertThat(list.getNodesList())
                .extracting(node -> node.getNode().getId())
                .containsExactly("c1", "w1", "w2");
        assertThat(list.getTokensList()).isEmpty();
    }

    @Test
    void aNodeWhoseReplyWasLostMayRepeatItsCallButNoOtherUnderItsName() throws Exception {
        JoinToken token = token(Role.WORKER, 1);
        Credentials lost = joining("a").join(token, "w1", List.of());

        assertThat(joining("a").join(token, "w1", List.of()).name()).isEqualTo(lost.name());
        assertThatThrownBy(() -> joining("b").join(token, "w1", List.of()))
                .hasMessageContaining("used up");
        assertThatThrownBy(() -> joining("a").join(token, "w2", List.of()))
                .hasMessageContaining("used up");
    }

    @Test
    void tokenIsNotSpentIfTheCertificateCannotBeStored() throws Exception {
        JoinToken token = token(Role.WORKER, 1);
        Path unwritable = Files.createDirectories(directory.resolve("a/tls/room/taken"));

        assertThatThrownBy(() -> joining("a").join(token, "w1", List.of()))
                .hasMessageContaining(directory.resolve("a/tls").toString());

        Files.delete(unwritable);
        Files.delete(directory.resolve("a/tls/room"));
        assertThat(joining("a").join(token, "w1", List.of()).name().id()).isEqualTo("w1");
    }

    @Test
    void credentialsAreReadableOnlyByTheirOwner() throws Exception {
        joined("w1");
        try (Stream<Path> files = Files.walk(directory.resolve("w1/tls"))) {
            assertThat(files.filter(f -> f.toString().matches(".*(node-key|credentials.pem)")))
                    .hasSize(2)
                    .allSatisfy(f ->
                            assertThat(Files.getPosixFilePermissions(f))
                                    .isEqualTo(
                                            Set.of(
                                                    PosixFilePermission.OWNER_READ,
                                                    PosixFilePermission.OWNER_WRITE)));
        }
        assertThat(Files.getPosixFilePermissions(data.resolve("tls")))
                .doesNotContain(PosixFilePermission.OTHERS_EXECUTE, PosixFilePermission.GROUP_READ);
        assertThat(Files.getPosixFilePermissions(data.resolve("tls/authority.pem")))
                .doesNotContain(PosixFilePermission.OTHERS_READ, PosixFilePermission.GROUP_READ);
    }

    @Test
    void invitationAdmitsOneWorker() throws Exception {
        coordinator.announce("127.0.0.1:" + gateway.port());
        JoinToken invitation = JoinToken.parse(coordinator.createJoinToken(Actor.system(0), 1));
        assertThat(joining("a").join(invitation, "w1", List.of()).name().role())
                .isEqualTo(Role.WORKER);
        assertThatThrownBy(() -> joining("b").join(invitation, "w2", List.of()))
                .hasMessageContaining("used up");
    }

    @Test
    void tokenIsValidOnlyForItsRole() {
        JoinToken token = token(Role.CLIENT, 1);
        JoinToken tampered =
                new JoinToken(
                        token.coordinators(),
                        token.fingerprint(),
                        token.secret(),
                        Role.COORDINATOR);
        assertThatThrownBy(() -> joining("x").join(tampered, "c2", List.of()))
                .hasMessageContaining("is for a client");
    }

    @Test
    void aGuessedTokenIsRefusedAndWritesNothing() {
        JoinToken token = token(Role.WORKER, 1);
        JoinToken guessed =
                new JoinToken(
                        token.coordinators(),
                        token.fingerprint(),
                        new byte[JoinToken.SECRET_BYTES],
                        Role.WORKER);
        int recent = coordinator.pool().state().recent().size();
        assertThatThrownBy(() -> joining("x").join(guessed, "w1", List.of()))
                .hasMessageContaining("not known here");
        assertThat(coordinator.pool().state().recent()).hasSize(recent);
    }

    @Test
    void aCoordinatorOfAnotherCooperativeGetsNoToken() {
        JoinToken token = token(Role.WORKER, 1);
        JoinToken elsewhere =
                new JoinToken(token.coordinators(), new byte[32], token.secret(), Role.WORKER);
        assertThatThrownBy(() -> joining("x").join(elsewhere, "w1", List.of()))
                .hasMessageContaining("not of the co-operative");
        assertThat(identity(operator).list(ListNodesRequest.getDefaultInstance()).getTokensList())
                .hasSize(1);
    }

    @Test
    void rejectsAnIdThatIsTaken() throws Exception {
        joined("w1");
        assertThatThrownBy(() -> joining("other").join(token(Role.WORKER, 1), "w1", List.of()))
                .hasMessageContaining("another node is worker w1");
    }

    @Test
    void workersAttachWithTheirOwnCertificateOnly() throws Exception {
        Transport w1 = joined("w1");
        FakeWorker honest = new FakeWorker(channel(w1), "w1");
        await().until(() -> honest.received.stream().anyMatch(m -> m.hasWelcome()));
        FakeWorker impostor = new FakeWorker(channel(w1), "w2");
        await().until(() -> impostor.ended);
        assertThat(impostor.received).hasSize(1);
        assertThat(impostor.received.getFirst().getRefused().getCode())
                .isEqualTo(ProblemCode.PROBLEM_CODE_UNAUTHORIZED);
        FakeWorker anonymous = new FakeWorker(channel(user()), "w3");
        FakeWorker publisher =
                new FakeWorker(
                        channel(
                                transport(
                                        joining("p").join(token(Role.CLIENT, 1), "w4", List.of()))),
                        "w4");
        await().until(() -> anonymous.ended && publisher.ended);
        assertThat(anonymous.received).isEmpty();
        assertThat(publisher.received).isEmpty();
        assertThat(honest.ended).isFalse();
    }

    @Test
    void publicMethodsNeedNoCertificate() throws IOException {
        ManagedChannel channel = channel(user());
        assertThat(
                        PoolGrpc.newBlockingStub(channel)
                                .status(PoolStatusRequest.getDefaultInstance())
                                .getCoordinatorId())
                .isEqualTo("c1");
        assertThatThrownBy(() ->
                        IdentityGrpc.newBlockingStub(channel)
                                .list(ListNodesRequest.getDefaultInstance()))
                .isInstanceOfSatisfying(
                        StatusRuntimeException.class,
                        e ->
                                assertThat(e.getStatus().getCode())
                                        .isEqualTo(Status.Code.UNAUTHENTICATED));
    }

    @Test
    void workerCannotIssueTokens() throws Exception {
        Transport w1 = joined("w1");
        assertThatThrownBy(() ->
                        identity(w1)
                                .issueToken(
                                        TokenRequest.newBuilder()
                                                .setRole(Role.WORKER.toWire())
                                                .setUses(1)
                                                .setMinutes(1)
                                                .build()))
                .isInstanceOfSatisfying(
                        StatusRuntimeException.class,
                        e ->
                                assertThat(e.getStatus().getCode())
                                        .isEqualTo(Status.Code.PERMISSION_DENIED));
    }

    @Test
    void revokedWorkerIsDisconnectedAndOthersAreNotified() throws Exception {
        Transport w1 = joined("w1");
        Credentials revoked = w1.tls().orElseThrow().credentials();
        FakeWorker worker = new FakeWorker(channel(w1), "w1");
        FakeWorker other = new FakeWorker(channel(joined("w2")), "w2");
        await().until(() -> worker.received.stream().anyMatch(m -> m.hasWelcome()));
        await().until(() -> other.received.stream().anyMatch(m -> m.hasWelcome()));
        var _ =
                identity(operator)
                        .revoke(
                                NodeReference.newBuilder()
                                        .setRole(Role.WORKER.toWire())
                                        .setId("w1")
                                        .build());
        await().until(() -> worker.ended);
        await().until(() ->
                other.received.stream()
                        .anyMatch(m ->
                                m.getRevocations()
                                        .getEnrolmentsList()
                                        .contains(revoked.name().enrolment())));
        FakeWorker again = new FakeWorker(channel(w1), "w1");
        await().until(() -> again.ended);
        assertThat(again.received).isEmpty();
        assertThatThrownBy(() ->
                        joining("w1")
                                .renew(revoked, token(Role.WORKER, 1).coordinators(), List.of()))
                .hasMessageContaining("does not belong");
        assertThatThrownBy(() -> joining("w1").join(token(Role.WORKER, 1), "w1", List.of()))
                .hasMessageContaining("was revoked");
        joining("new-key").join(token(Role.WORKER, 1), "w1", List.of());
    }

    @Test
    void aCertificateIsRenewedWithTheSameName() throws Exception {
        JoinToken token = token(Role.WORKER, 1);
        Credentials old = joining("w1").join(token, "w1", List.of());
        Credentials fresh = joining("w1").renew(old, token.coordinators(), List.of());
        assertThat(fresh.name()).isEqualTo(old.name());
        assertThat(fresh.certificate().getSerialNumber())
                .isNotEqualTo(old.certificate().getSerialNumber());
        assertThat(NodeFolder.in(directory.resolve("w1")).credentials().orElseThrow().certificate())
                .isEqualTo(fresh.certificate());
        FakeWorker worker = new FakeWorker(channel(transport(fresh)), "w1");
        await().until(() -> worker.received.stream().anyMatch(m -> m.hasWelcome()));
    }

    @Test
    void aCoordinatorWhoseCertificateExpiredWhileItWasOffStartsWithANewOne() throws Exception {
        Path offline = directory.resolve("offline");
        long founded = time.unixMillis() - Duration.ofDays(40).toMillis();
        NodeFolder folder =
                CaBootstrap.create(offline, "forest", "c2", List.of("127.0.0.1"), founded);

        Coordinator.start(CoordinatorOptions.single("c2", offline), time).close();

        assertThat(folder.credentials().orElseThrow().renewAtMillis())
                .isGreaterThan(time.unixMillis());
    }

    private SSLSocket connect(String protocol) throws Exception {
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(
                null,
                new TrustManager[] {operator.tls().orElseThrow().trust(PeerRule.COORDINATOR)},
                null);
        Socket plain = new Socket(InetAddress.getLoopbackAddress(), gateway.port());
        plain.setSoTimeout((int) TestDefaults.HANG.toMillis());
        SSLSocket socket =
                (SSLSocket)
                        context.getSocketFactory()
                                .createSocket(plain, "127.0.0.1", gateway.port(), true);
        socket.setEnabledProtocols(new String[] {protocol});
        return socket;
    }

    @Test
    void olderProtocolsAndPlainTextAreRefused() throws Exception {
        try (SSLSocket socket = connect("TLSv1.2")) {
            SSLParameters likeANode = socket.getSSLParameters();
            likeANode.setApplicationProtocols(new String[] {"h2"});
            socket.setSSLParameters(likeANode);
            assertThatThrownBy(socket::startHandshake).isInstanceOf(IOException.class);
        }
        try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), gateway.port())) {
            socket.setSoTimeout((int) TestDefaults.HANG.toMillis());
            socket.getOutputStream()
                    .write(
                            "GET /health HTTP/1.1\r\nHost: x\r\n\r\n"
                                    .getBytes(StandardCharsets.US_ASCII));
            assertThat(new String(readUntilClosed(socket), StandardCharsets.US_ASCII))
                    .doesNotContain("200");
        }
        try (SSLSocket socket = connect("TLSv1.3")) {
            socket.startHandshake();
        }
    }

    /** Reads until the peer closes the connection. */
    private static byte[] readUntilClosed(Socket socket) throws IOException {
        try (InputStream in = socket.getInputStream()) {
            return in.readAllBytes();
        } catch (SocketTimeoutException e) {
            throw e;
        } catch (IOException reset) {
            return new byte[0];
        }
    }

    @Test
    void manyJoinAtOnce() throws Exception {
        JoinToken token = token(Role.WORKER, CONCURRENT_JOINS);
        List<CompletableFuture<Credentials>> joining = new ArrayList<>();
        try (ExecutorService threads = Executors.newFixedThreadPool(CONCURRENT_JOINS)) {
            for (int i = 0; i < CONCURRENT_JOINS; i++) {
                String id = "w" + i;
                joining.add(CompletableFuture.supplyAsync(() -> join(token, id), threads));
            }
        }
        assertThat(joining).allSatisfy(one -> assertThat(one).isCompleted());
        assertThat(coordinator.pool().state().members().nodes()).hasSize(CONCURRENT_JOINS + 1);
    }

    private Credentials join(JoinToken token, String id) {
        try {
            return joining(id).join(token, id, List.of());
        } catch (IdentityException e) {
            throw new CompletionException(e);
        }
    }

    /**
     * What a client sends before it stalls: nothing, half a ClientHello, or one with a huge length.
     */
    private static final List<byte[]> PARTIAL_HANDSHAKES =
            List.of(
                    new byte[0],
                    HexFormat.of().parseHex("1603010200010001fc0303" + "00".repeat(40)),
                    HexFormat.of().parseHex("160301400001ffffff0303" + "00".repeat(40)));

    @Test
    void halfOpenConnectionsDoNotBlockOthers() throws Exception {
        FakeWorker worker = new FakeWorker(channel(joined("w1")), "w1");
        await().until(() -> worker.received.stream().anyMatch(m -> m.hasWelcome()));
        List<Socket> halfOpen = new ArrayList<>();
        try {
            for (int i = 0; i < HALF_OPEN_CONNECTIONS; i++) {
                halfOpen.add(openHalfOpen(PARTIAL_HANDSHAKES.get(i % PARTIAL_HANDSHAKES.size())));
            }
            assertThat(
                            PoolGrpc.newBlockingStub(channels.getFirst())
                                    .status(PoolStatusRequest.getDefaultInstance())
                                    .getCoordinatorId())
                    .isEqualTo("c1");
            awaitDisconnected(halfOpen);
        } finally {
            for (Socket socket : halfOpen) {
                socket.close();
            }
        }
        assertThat(worker.ended).isFalse();
        assertThat(joined("w2").tls()).isPresent();
    }

    /** A handshake timeout starts when the gateway accepts, which a client cannot observe. */
    private void awaitDisconnected(List<Socket> sockets) throws Exception {
        FutureTask<Void> disconnected =
                new FutureTask<>(() -> {
                    for (Socket socket : sockets) {
                        assertThat(readUntilClosed(socket).length).isLessThan(64);
                    }
                    return null;
                });
        Thread.startVirtualThread(disconnected);
        await().pollInterval(Duration.ofMillis(500))
                .until(() -> {
                    time.jump(Duration.ofMillis(time.stretch(GatewayLimits.HANDSHAKE_MILLIS)));
                    return disconnected.isDone();
                });
        disconnected.get();
    }

    private Socket openHalfOpen(byte[] prefix) throws IOException {
        Socket socket = new Socket(InetAddress.getLoopbackAddress(), gateway.port());
        socket.setSoTimeout((int) TestDefaults.HANG.toMillis());
        try {
            socket.getOutputStream().write(prefix);
        } catch (IOException _) {
            // The gateway was at its limit and closed the connection.
        }
        return socket;
    }

    @Test
    void aHugeRequestToJoinIsRefused() throws Exception {
        String huge = "x".repeat(1 << 20);
        assertThatThrownBy(() -> joining("x").join(token(Role.WORKER, 1), "w1", List.of(huge)))
                .isInstanceOf(IdentityException.class);
        assertThat(Limits.MAX_WORKER_ID).isLessThan(huge.length());
    }

    @Test
    void tokenSecretStaysOutOfToStringAndErrors() {
        JoinToken token = token(Role.WORKER, 1);
        assertThat(token.toString())
                .isEqualTo("a token for a worker at " + token.coordinators().getFirst());
        assertThatThrownBy(() -> JoinToken.parse(token.text().substring(0, 60)))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageNotContaining(token.text().substring(20, 60));
    }

    @Test
    void theCoordinatorsFolderIsForItsOwnIdOnly() {
        gateway.close();
        coordinator.close();
        assertThatThrownBy(() -> CoordinatorIdentity.read(data, "c2", time))
                .isInstanceOf(CoordinatorException.class)
                .hasMessageContaining("belongs to coordinator c1");
        coordinator = Coordinator.start(CoordinatorOptions.single("c1", data), time);
        gateway = Gateway.start(coordinator, GatewayOptions.defaults().withAddress("127.0.0.1", 0));
        assertThat(coordinator.pool().state().members().nodes()).hasSize(1);
    }
}
