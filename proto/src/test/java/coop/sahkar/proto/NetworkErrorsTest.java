package coop.sahkar.proto;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import coop.sahkar.proto.tls.CertificateAuthority;
import coop.sahkar.proto.tls.Credentials;
import coop.sahkar.proto.tls.NodeName;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.PoolGrpc;
import coop.sahkar.proto.v1.PoolStatusRequest;
import io.grpc.ManagedChannel;
import io.grpc.Server;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.channels.ClosedChannelException;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.SecureRandom;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class NetworkErrorsTest {
    private static final long NOW = Instant.parse("2026-06-01T12:00:00Z").toEpochMilli();

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '"',
            textBlock =
                    """
                    UNAVAILABLE: io exception | the connection failed
                    io.grpc.StatusRuntimeException: NOT_FOUND: no such model | no such model
                    INTERNAL | internal error
                    recvAddress(..) failed: Connection reset by peer | Connection reset by peer
                    finishConnect(..) failed with error(-111): Connection refused: /10.0.0.1:7400 | Connection refused
                    (bad_certificate) Received fatal alert: bad_certificate | the peer rejected this node's certificate
                    javax.net.ssl.SSLHandshakeException: Received fatal alert: protocol_version | the TLS handshake failed
                    (certificate_unknown) the certificate of worker a is revoked | the certificate of worker a is revoked
                    NotAfter: Mon Jun 01 12:00:00 UTC 2026 | the certificate has expired or is not yet valid
                    not an SSL/TLS record: 00001204 | the peer does not use TLS
                    Keepalive failed. The connection is likely gone | the peer stopped responding
                    RST_STREAM closed stream. HTTP/2 error code: CANCEL | the connection was closed
                    CallOptions deadline exceeded after 4.9s. [closed=[], open=[[remote_addr=/10.0.0.1:7400]]] | the call timed out
                    """)
    void aLibraryMessageIsRewrittenInsideAnotherMessage(String raw, String expected) {
        String template = "no response at a:7400 (%s); retrying";
        assertThat(NetworkErrors.rewrite(template.formatted(raw)))
                .isEqualTo(template.formatted(expected));
    }

    @Test
    void pipelinesAndStackTracesAreRemoved() {
        Status status =
                Status.UNAVAILABLE
                        .withDescription(
                                "io exception\nChannel Pipeline: [SslHandler#0, DefaultChannelPipeline$TailContext#0]")
                        .withCause(new ClosedChannelException());
        assertThat(SpokenStatus.of(status)).isEqualTo("the connection failed");
        assertThat(NetworkErrors.rewrite("w1 aborted the call: " + status))
                .isEqualTo("w1 aborted the call: the connection failed");
        assertThat(NetworkErrors.describe(new ClosedChannelException()))
                .isEqualTo("the connection was closed");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "Worker a is fetching layers 0 to 3 (60 %).",
                "the disk under /data/$1 is full (12.0 MiB left)",
                "the certificate of worker a is revoked"
            })
    void otherTextIsUnchanged(String text) {
        assertThat(NetworkErrors.rewrite(text)).isEqualTo(text);
    }

    @Test
    void aRealServerWithoutTlsIsDescribed() throws Exception {
        assertThat(failureOf(Transport.of(newNode()), server()))
                .isIn(
                        "the peer does not use TLS",
                        "the connection failed",
                        "Connection reset by peer");
    }

    @Test
    void aRealServerOfAnotherCooperativeIsDescribed() throws Exception {
        NettyServerBuilder server = server().sslContext(newNode().serving(PeerRule.COORDINATOR));
        assertThat(failureOf(Transport.of(newNode()), server))
                .isEqualTo("the certificate is not from this co-operative's CA");
    }

    private static NettyServerBuilder server() {
        return NettyServerBuilder.forAddress(
                new InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
    }

    private static String failureOf(Transport transport, NettyServerBuilder builder)
            throws IOException {
        Server server = builder.build().start();
        ManagedChannel channel =
                transport.to("127.0.0.1:" + server.getPort(), PeerRule.COORDINATOR).build();
        try {
            var stub = PoolGrpc.newBlockingStub(channel);
            return SpokenStatus.of(
                    catchThrowableOfType(
                                    StatusRuntimeException.class,
                                    () -> stub.status(PoolStatusRequest.getDefaultInstance()))
                            .getStatus());
        } finally {
            channel.shutdownNow();
            server.shutdownNow();
        }
    }

    /** A coordinator with its own CA. */
    private static NodeTls newNode() throws GeneralSecurityException {
        var authority = CertificateAuthority.create("coop", NOW, new SecureRandom());
        KeyPair pair = Credentials.newKey();
        NodeName name = new NodeName("coop", Role.COORDINATOR, "c1", 1);
        var certificate =
                authority.issue(
                        name,
                        pair.getPublic(),
                        List.of(),
                        NOW,
                        CertificateAuthority.USUAL_LIFETIME_MILLIS);
        return new NodeTls(
                Credentials.of(pair.getPrivate(), certificate, authority.certificate()), () -> NOW);
    }
}
