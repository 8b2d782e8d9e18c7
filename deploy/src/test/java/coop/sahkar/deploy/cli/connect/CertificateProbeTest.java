package coop.sahkar.deploy.cli.connect;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.proto.tls.CertificateAuthority;
import coop.sahkar.proto.tls.Credentials;
import coop.sahkar.proto.tls.NodeName;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.PoolGrpc;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.PoolStatusRequest;
import coop.sahkar.testing.TestDefaults;
import io.grpc.Server;
import io.grpc.Status;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Real TLS against a coordinator that has just restarted and has no leader yet. */
class CertificateProbeTest {
    private static final long NOW = 1_800_000_000_000L;
    private static final long DAY = Duration.ofDays(1).toMillis();

    private CertificateAuthority authority;
    private Server coordinator;

    @BeforeEach
    void start() throws Exception {
        authority = newAuthority();
        coordinator =
                NettyServerBuilder.forAddress(
                                new InetSocketAddress(InetAddress.getLoopbackAddress(), 0))
                        .sslContext(
                                node(authority, Role.COORDINATOR, NOW)
                                        .serving(PeerRule.COORDINATOR))
                        .addService(new NoLeader())
                        .build()
                        .start();
    }

    @AfterEach
    void stop() {
        coordinator.shutdownNow();
    }

    @Test
    void validCertificatesAreNotBlamedForAnUnavailableCoordinator() throws Exception {
        assertThat(isRejected(coordinator.getPort(), node(authority, Role.COORDINATOR, NOW)))
                .isFalse();
    }

    @Test
    void aCoordinatorOfAnotherPoolIsRejected() throws Exception {
        assertThat(isRejected(coordinator.getPort(), node(newAuthority(), Role.COORDINATOR, NOW)))
                .isTrue();
    }

    @Test
    void anExpiredCertificateIsRejectedByTheCoordinator() throws Exception {
        NodeTls expired = node(authority, Role.COORDINATOR, NOW - 3 * DAY);
        assertThat(isRejected(coordinator.getPort(), expired)).isTrue();
    }

    @Test
    void aConnectionClosedDuringTheHandshakeIsNoRejection() throws Exception {
        try (ServerSocket dying = new ServerSocket(0, 5, InetAddress.getLoopbackAddress())) {
            Thread.ofPlatform().daemon().start(() -> closeEveryConnection(dying));
            assertThat(isRejected(dying.getLocalPort(), node(authority, Role.COORDINATOR, NOW)))
                    .isFalse();
        }
    }

    private static void closeEveryConnection(ServerSocket server) {
        try {
            while (!server.isClosed()) {
                server.accept().close();
            }
        } catch (IOException expected) {
            // The test has closed the server.
        }
    }

    private static boolean isRejected(int port, NodeTls client) {
        return CertificateProbe.isRejected(
                new CoordinatorAddress("127.0.0.1", port), Transport.of(client), TestDefaults.TIME);
    }

    private static CertificateAuthority newAuthority() throws GeneralSecurityException {
        return CertificateAuthority.create("test", NOW - 10 * DAY, new SecureRandom());
    }

    private static NodeTls node(CertificateAuthority issuer, Role role, long issuedAt)
            throws GeneralSecurityException {
        KeyPair keys = Credentials.newKey();
        NodeName name = NodeName.of("test", role, "n1", keys.getPublic().getEncoded());
        return new NodeTls(
                Credentials.of(
                        keys.getPrivate(),
                        issuer.issue(name, keys.getPublic(), List.of(), issuedAt, DAY),
                        issuer.certificate()),
                () -> NOW);
    }

    private static final class NoLeader extends PoolGrpc.PoolImplBase {
        @Override
        public void status(PoolStatusRequest request, StreamObserver<PoolStatus> response) {
            response.onError(Status.UNAVAILABLE.withDescription("no leader").asException());
        }
    }
}
