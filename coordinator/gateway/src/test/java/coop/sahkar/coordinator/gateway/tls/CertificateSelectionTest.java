package coop.sahkar.coordinator.gateway.tls;

import static coop.sahkar.coordinator.gateway.tls.TlsNode.NAME;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.coordinator.FreePort;
import coop.sahkar.coordinator.gateway.core.CertificateSource.PemFiles;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.PublicTrust;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.ListModelsRequest;
import coop.sahkar.proto.v1.ModelsGrpc;
import coop.sahkar.proto.v1.PublicCertificateGrpc;
import coop.sahkar.proto.v1.PublicCertificateRequest;
import coop.sahkar.testing.TestDefaults;
import io.grpc.ManagedChannel;
import io.grpc.netty.shaded.io.grpc.netty.GrpcSslContexts;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContextBuilder;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslProvider;
import io.netty.handler.ssl.util.InsecureTrustManagerFactory;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.TrustManager;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;

/** What each kind of client gets from one port under one name. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class CertificateSelectionTest {
    private static final List<String> BOTH_VERSIONS = List.of("TLSv1.3", "TLSv1.2");

    private TlsNode node;
    private PemFiles files;
    private int port;

    @BeforeAll
    void start(@TempDir Path folder) throws Exception {
        port = FreePort.pick();
        files = new PemFiles(folder.resolve("chain.pem"), folder.resolve("key.pem"));
        TestCertificate.create("EC", NAME, Instant.now().plusSeconds(86_400)).write(files);
        node = TlsNode.found(folder.resolve("c1"), port);
        node.serve(NAME, files);
    }

    @AfterAll
    void stop() {
        node.close();
    }

    private static String nodeOnlyCall(ManagedChannel channel) {
        return PublicCertificateGrpc.newBlockingStub(channel)
                .get(PublicCertificateRequest.getDefaultInstance())
                .getCoordinatorId();
    }

    private static int publicCall(ManagedChannel channel) {
        return ModelsGrpc.newBlockingStub(channel)
                .list(ListModelsRequest.getDefaultInstance())
                .getModelsCount();
    }

    private NodeTls nodeTls() {
        return node.coordinator.transport().tls().orElseThrow();
    }

    @Test
    void browsersAndSdksGetThePublicCertificate() throws Exception {
        for (String version : BOTH_VERSIONS) {
            try (SSLSocket socket =
                    node.connect(NAME, files.chain(), List.of(version), "h2", "http/1.1")) {
                assertThat(socket.getApplicationProtocol()).isEqualTo("h2");
            }
            try (SSLSocket withoutAlpn = node.connect(NAME, files.chain(), List.of(version))) {
                assertThat(
                                TlsNode.exchange(
                                        withoutAlpn,
                                        "GET /health/certificate HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"))
                        .contains("\"source\":\"file\",\"trusted\":true");
            }
        }
    }

    @Test
    void grpcClientsWithPublicTrustGetItTooButNoAccessForNodes() throws Exception {
        Transport transport = Transport.publiclyTrusted(PublicTrust.including(files.chain()));
        assertThat(node.call(transport, CertificateSelectionTest::publicCall)).isZero();
        assertThatThrownBy(() -> node.call(transport, CertificateSelectionTest::nodeOnlyCall))
                .hasMessageContaining("takes a certificate");
    }

    @Test
    void publicTrustChecksTheHostName() throws Exception {
        ManagedChannel channel =
                Transport.publiclyTrusted(PublicTrust.including(node.poolCa()))
                        .to(node.address(), PeerRule.COORDINATOR)
                        .overrideAuthority("other.test")
                        .build();
        try {
            assertThatThrownBy(() -> publicCall(channel))
                    .rootCause()
                    .hasMessageContaining("other.test");
        } finally {
            channel.shutdownNow();
        }
    }

    @Test
    void nodesAndClientsWithThePoolsCaGetItsCertificate() throws Exception {
        assertThat(node.call(node.coordinator.transport(), CertificateSelectionTest::nodeOnlyCall))
                .isEqualTo("c1");
        assertThat(
                        node.call(
                                Transport.trusting(node.poolCa()),
                                CertificateSelectionTest::publicCall))
                .isZero();
        node.connect(NAME, node.poolCa(), BOTH_VERSIONS, "http/1.1", NodeTls.ALPN_PROTOCOL).close();
    }

    @Test
    void releasedNodesGetThePoolsCertificate() throws Exception {
        SslContextBuilder released =
                SslContextBuilder.forClient()
                        .keyManager(nodeTls().keyManager())
                        .trustManager(nodeTls().trust(PeerRule.COORDINATOR))
                        .protocols(NodeTls.PROTOCOL);
        ManagedChannel channel =
                NettyChannelBuilder.forTarget(node.address())
                        .sslContext(GrpcSslContexts.configure(released, SslProvider.JDK).build())
                        .overrideAuthority(NAME)
                        .build();
        try {
            assertThat(nodeOnlyCall(channel)).isEqualTo("c1");
        } finally {
            channel.shutdownNow();
        }
    }

    @Test
    void otherNamesGetThePoolsCertificateAndOnlyHttpClientsMayUseTls12() throws Exception {
        assertThat(node.browse("127.0.0.1", node.poolCa()))
                .isEqualTo(nodeTls().credentials().certificate());
        node.connect("127.0.0.1", node.poolCa(), List.of("TLSv1.2"), "http/1.1")
                .close(); // Windows 10
        node.connect("127.0.0.1", node.poolCa(), List.of("TLSv1.2")).close();
        assertThatThrownBy(() -> node.connect("127.0.0.1", node.poolCa(), List.of("TLSv1.2"), "h2"))
                .isInstanceOf(SSLException.class);
    }

    @Test
    void browsersAreNotAskedForAClientCertificate() throws Exception {
        assertThat(sendsClientCertificate(NAME, "h2", "http/1.1")).isFalse();
        assertThat(sendsClientCertificate("127.0.0.1", "h2", "http/1.1")).isFalse();
        assertThat(sendsClientCertificate(NAME, "h2", NodeTls.ALPN_PROTOCOL)).isTrue();
    }

    private boolean sendsClientCertificate(String name, String... alpn) throws Exception {
        SSLContext context = SSLContext.getInstance("TLS");
        TrustManager[] any = InsecureTrustManagerFactory.INSTANCE.getTrustManagers();
        context.init(new KeyManager[] {nodeTls().keyManager()}, any, null);
        try (SSLSocket socket =
                (SSLSocket)
                        context.getSocketFactory()
                                .createSocket(
                                        new Socket(InetAddress.getLoopbackAddress(), port),
                                        name,
                                        port,
                                        true)) {
            SSLParameters parameters = socket.getSSLParameters();
            parameters.setApplicationProtocols(alpn);
            socket.setSSLParameters(parameters);
            socket.startHandshake();
            return socket.getSession().getLocalCertificates() != null;
        }
    }

    private static String plain(int target, String request) throws IOException {
        try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), target)) {
            return TlsNode.exchange(socket, request);
        }
    }

    @Test
    void plainHttpIsRedirectedToThePublicNameWhateverItsHostHeader() throws Exception {
        String location = "location: https://%s:%d".formatted(NAME, port);
        assertThat(plain(port, "GET /v1/models?a=1 HTTP/1.1\r\nHost: other.test\r\n\r\n"))
                .startsWith("HTTP/1.1 308")
                .contains(location + "/v1/models?a=1\r\n");
        assertThat(plain(port, "GET http://other.test/a HTTP/1.0\r\n\r\n"))
                .contains(location + "/\r\n");
        assertThat(
                        plain(
                                port,
                                "POST /v1/completions HTTP/1.1\r\nContent-Length: 500000\r\n\r\n"
                                        + "x".repeat(500_000)))
                .contains(location + "/v1/completions\r\n");
    }

    /** Released commands would conclude from any response that the pool is unencrypted. */
    @Test
    void thePlaintextProbeGetsNoResponse() throws Exception {
        assertThat(plain(port, "GET /health/ready HTTP/1.1\r\nHost: x\r\n\r\n")).isEmpty();
        assertThat(plain(port, "GET /health/ready HTTP/1.1\r\nUser-Agent: curl\r\n\r\n"))
                .startsWith("HTTP/1.1 308");
    }

    @Test
    void theExtraPortOnlyRedirects() throws Exception {
        Time time = TestDefaults.TIME;
        try (RedirectServer server =
                RedirectServer.start(
                        new InetSocketAddress(InetAddress.getLoopbackAddress(), 0),
                        "https://pool.test",
                        time)) {
            assertThat(plain(server.port(), "GET /pool HTTP/1.1\r\n\r\n"))
                    .contains("location: https://pool.test/pool\r\n");
            InetSocketAddress taken =
                    new InetSocketAddress(InetAddress.getLoopbackAddress(), server.port());
            assertThatThrownBy(() -> RedirectServer.start(taken, "", time))
                    .isInstanceOf(IOException.class);
        }
    }

    @Test
    void anInvitationLinkWithAnEscapedHashLeadsToThePage() throws Exception {
        assertThat(node.get(files.chain(), "/invite/")).contains("location: /invite\r\n");
        for (String path :
                List.of("/invite%23ab-c._d", "/invite/%2523ab-c._d%29?utm_source=mail")) {
            assertThat(node.get(files.chain(), path))
                    .startsWith("HTTP/1.1 303")
                    .contains("location: /invite#ab-c._d\r\n");
        }
    }
}
