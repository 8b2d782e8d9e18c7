package coop.sahkar.proto.tls;

import coop.sahkar.proto.Internal;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.web.EnvProxySelector;
import io.grpc.ClientInterceptor;
import io.grpc.netty.shaded.io.grpc.netty.GrpcSslContexts;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContext;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContextBuilder;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslProvider;
import java.io.IOException;
import java.nio.file.Path;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import javax.net.ssl.SSLException;
import org.jspecify.annotations.Nullable;

/** The security of outgoing connections: plaintext, for use on one machine, or TLS. */
public final class Transport {
    /** Plaintext, without authentication. */
    public static final Transport OPEN = new Transport(null, null, false);

    private static final EnvProxySelector PROXIES = EnvProxySelector.forPools(System.getenv());

    private final @Nullable NodeTls tls;
    private final @Nullable Function<PeerRule, SslContext> clientContexts;
    private final boolean publicCa;
    private final List<ClientInterceptor> interceptors;

    private Transport(
            @Nullable NodeTls tls,
            @Nullable Function<PeerRule, SslContext> clientContexts,
            boolean publicCa) {
        this(tls, clientContexts, publicCa, List.of());
    }

    private Transport(
            @Nullable NodeTls tls,
            @Nullable Function<PeerRule, SslContext> clientContexts,
            boolean publicCa,
            List<ClientInterceptor> interceptors) {
        this.interceptors = interceptors;
        this.publicCa = publicCa;
        this.tls = tls;
        this.clientContexts = clientContexts;
    }

    /** Mutual TLS with this node's certificate. */
    @Internal
    public static Transport of(NodeTls tls) {
        return new Transport(tls, tls::dialling, false);
    }

    /**
     * TLS without a client certificate, for API users.
     *
     * @param certificate a file with the CA certificate
     * @throws IOException if the file does not contain exactly one certificate
     */
    public static Transport trusting(Path certificate) throws IOException {
        try {
            List<X509Certificate> found = Pem.certificates(PrivateFiles.read(certificate));
            if (found.size() != 1) {
                throw new IOException(certificate + " does not hold one certificate");
            }
            return new Transport(null, rule -> trusting(found.get(0), rule), false);
        } catch (CertificateException e) {
            throw new IOException(certificate + " is not a certificate: " + e.getMessage(), e);
        }
    }

    private static SslContext trusting(X509Certificate authority, PeerRule rule) {
        return NodeTls.nodeClient(
                SslContextBuilder.forClient()
                        .trustManager(
                                new PeerTrustManager(
                                        authority,
                                        rule,
                                        serial -> false,
                                        Time.system()::unixMillis)));
    }

    /** TLS for API users of a pool with a public certificate, which is verified by host name. */
    @Internal
    public static Transport publiclyTrusted(PublicTrust trust) {
        try {
            // With only TLS 1.3, the ClientHello would look like that of an older node.
            SslContext context =
                    GrpcSslContexts.configure(
                                    SslContextBuilder.forClient()
                                            .trustManager(trust.manager())
                                            .protocols(NodeTls.PROTOCOL, "TLSv1.2"),
                                    SslProvider.JDK)
                            .build();
            return new Transport(null, rule -> context, true);
        } catch (SSLException e) {
            throw new IllegalStateException("this JVM does not support " + NodeTls.PROTOCOL, e);
        }
    }

    /** True if servers are verified by host name, instead of by a co-operative's CA. */
    public boolean isPubliclyTrusted() {
        return publicCa;
    }

    /** The node's TLS configuration; empty without a client certificate. */
    @Internal
    public Optional<NodeTls> tls() {
        return Optional.ofNullable(tls);
    }

    /** Returns a copy whose calls pass through this interceptor, in place of any earlier one. */
    public Transport withInterceptor(ClientInterceptor interceptor) {
        return new Transport(tls, clientContexts, publicCa, List.of(interceptor));
    }

    /** Creates a channel builder for a node. */
    @Internal
    public NettyChannelBuilder to(String target, PeerRule expected) {
        return secure(NettyChannelBuilder.forTarget(target), expected);
    }

    /**
     * Applies this transport's security to a channel builder. TLS to a coordinator honours {@code
     * https_proxy}.
     */
    @Internal
    public NettyChannelBuilder secure(NettyChannelBuilder builder, PeerRule expected) {
        builder.intercept(interceptors);
        if (clientContexts != null
                && expected.equals(PeerRule.COORDINATOR)
                && PROXIES.isConfigured()) {
            builder.proxyDetector(PROXIES::tunnelTo);
        }
        return clientContexts == null
                ? builder.usePlaintext()
                : builder.useTransportSecurity().sslContext(clientContexts.apply(expected));
    }
}
