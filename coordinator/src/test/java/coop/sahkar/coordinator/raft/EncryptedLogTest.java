package coop.sahkar.coordinator.raft;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import coop.sahkar.base.datafolder.Identity;
import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.FreePort;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.command.Command.RegisterWorker;
import coop.sahkar.proto.tls.CertificateAuthority;
import coop.sahkar.proto.tls.Credentials;
import coop.sahkar.proto.tls.NodeName;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.TrustManager;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests three coordinators that replicate their log over TLS, and which peers they refuse. */
class EncryptedLogTest {
    private static final long DAY = Duration.ofDays(1).toMillis();

    private final AtomicLong ids = new AtomicLong();
    private final List<RatisLog> nodes = new ArrayList<>();
    private final List<RaftNode.Address> addresses = new ArrayList<>();
    private CertificateAuthority authority;

    @TempDir Path directory;

    @BeforeEach
    void start() throws Exception {
        authority = authority();
        for (String id : List.of("c1", "c2", "c3")) {
            addresses.add(new RaftNode.Address(id, "127.0.0.1", FreePort.pick()));
        }
        List<CompletableFuture<RatisLog>> starting = new ArrayList<>();
        for (RaftNode.Address self : addresses) {
            Transport own = Transport.of(node(authority, Role.COORDINATOR, self.id()));
            starting.add(CompletableFuture.supplyAsync(() -> start(self, own)));
        }
        starting.forEach(log -> nodes.add(log.join()));
    }

    @AfterEach
    void stop() {
        nodes.forEach(RatisLog::close);
    }

    private static CertificateAuthority authority() throws GeneralSecurityException {
        return CertificateAuthority.create("test", System.currentTimeMillis(), new SecureRandom());
    }

    private static NodeTls node(CertificateAuthority issuer, Role role, String id)
            throws GeneralSecurityException {
        KeyPair pair = Credentials.newKey();
        NodeName name = NodeName.of("test", role, id, pair.getPublic().getEncoded());
        return new NodeTls(
                Credentials.of(
                        pair.getPrivate(),
                        issuer.issue(
                                name, pair.getPublic(), List.of(), System.currentTimeMillis(), DAY),
                        issuer.certificate()),
                System::currentTimeMillis);
    }

    private RatisLog start(RaftNode.Address self, Transport transport) {
        return RatisLog.start(
                new RaftNode(Identity.DEFAULT_GROUP, self, addresses, false),
                directory.resolve(self.id()),
                () -> new CommandId(3, ids.incrementAndGet()),
                30_000,
                transport,
                Fixtures.ELECTION_TIME);
    }

    @Test
    void coordinatorsReplicateAndOtherPeersAreRefused() throws Exception {
        assertReplicates("w1");
        assertRefused(node(authority(), Role.COORDINATOR, "c1"), "TLSv1.3");
        assertRefused(node(authority, Role.WORKER, "c1"), "TLSv1.3");
        assertRefused(node(authority, Role.COORDINATOR, "c9"), "TLSv1.2");
        try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), port())) {
            socket.setSoTimeout((int) TestDefaults.HANG.toMillis());
            socket.getOutputStream()
                    .write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".getBytes(StandardCharsets.US_ASCII));
            assertThat(socket.getInputStream().readNBytes(64).length).isLessThan(64);
        }
        assertReplicates("w2");
        try (SSLSocket socket = connect(node(authority, Role.COORDINATOR, "c9"), "TLSv1.3")) {
            assertThat(socket.getInputStream().read()).isGreaterThanOrEqualTo(0);
        }
    }

    private int port() {
        return addresses.getFirst().port();
    }

    private void assertReplicates(String worker) {
        assertThat(nodes.getFirst().propose(new RegisterWorker(Fixtures.worker(worker, 1, 1))))
                .isEmpty();
        await().untilAsserted(() ->
                assertThat(nodes)
                        .allSatisfy(log -> assertThat(log.state().workers()).containsKey(worker)));
    }

    private void assertRefused(NodeTls identity, String protocol) {
        assertThatThrownBy(
                        () -> {
                            try (SSLSocket socket = connect(identity, protocol)) {
                                if (socket.getInputStream().read() >= 0) {
                                    return;
                                }
                                throw new IOException("connection closed");
                            }
                        })
                .isInstanceOf(IOException.class)
                .isNotInstanceOf(SocketTimeoutException.class);
    }

    private SSLSocket connect(NodeTls identity, String protocol) throws Exception {
        NodeTls trusting = node(authority, Role.COORDINATOR, "trusting");
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(
                new KeyManager[] {identity.keyManager()},
                new TrustManager[] {trusting.trust(PeerRule.COORDINATOR)},
                null);
        Socket plain = new Socket(InetAddress.getLoopbackAddress(), port());
        plain.setSoTimeout((int) TestDefaults.HANG.toMillis());
        SSLSocket socket =
                (SSLSocket)
                        context.getSocketFactory().createSocket(plain, "127.0.0.1", port(), true);
        SSLParameters parameters = socket.getSSLParameters();
        parameters.setProtocols(new String[] {protocol});
        parameters.setApplicationProtocols(new String[] {"h2"});
        socket.setSSLParameters(parameters);
        socket.startHandshake();
        return socket;
    }
}
