package coop.sahkar.proto.tls;

import coop.sahkar.proto.Internal;
import io.grpc.netty.shaded.io.grpc.netty.GrpcSslContexts;
import io.grpc.netty.shaded.io.netty.handler.ssl.ClientAuth;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContext;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContextBuilder;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslProvider;
import java.security.cert.Certificate;
import java.security.cert.X509Certificate;
import java.util.Optional;
import java.util.function.LongSupplier;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLPeerUnverifiedException;
import javax.net.ssl.SSLSession;
import javax.net.ssl.X509ExtendedKeyManager;
import javax.net.ssl.X509ExtendedTrustManager;
import org.jspecify.annotations.Nullable;

/**
 * A node's mutual TLS 1.3 configuration; both ends need a certificate from the co-operative's CA.
 * Thread-safe.
 */
@Internal
public final class NodeTls {
    /** The only supported TLS version. */
    public static final String PROTOCOL = "TLSv1.3";

    /**
     * Offered in ALPN, besides {@code h2}, by clients that verify the co-operative's CA. It selects
     * the node certificate on a port that also has a public one, and is never negotiated.
     */
    public static final String ALPN_PROTOCOL = "sahkar-node";

    /** The handshake timeout. */
    public static final long HANDSHAKE_MILLIS = 5_000;

    private final LongSupplier unixMillis;
    private final Revocations revocations = new Revocations();
    private final RotatingKeyManager keyManager;
    private volatile Credentials credentials;

    /**
     * Creates the configuration.
     *
     * @param unixMillis the clock for checking certificate validity
     */
    public NodeTls(Credentials credentials, LongSupplier unixMillis) {
        this.credentials = credentials;
        this.unixMillis = unixMillis;
        this.keyManager = new RotatingKeyManager(this::credentials);
    }

    /** The current credentials. */
    public Credentials credentials() {
        return credentials;
    }

    /** Uses new credentials for future handshakes; existing connections are unaffected. */
    public void renew(Credentials newer) {
        credentials = newer;
    }

    /** This node's identity. */
    public NodeName self() {
        return credentials.name();
    }

    /** The revocation list. */
    public Revocations revocations() {
        return revocations;
    }

    /** A key manager that presents this node's newest certificate. */
    public X509ExtendedKeyManager keyManager() {
        return keyManager;
    }

    /** A trust manager that accepts only the peers that the rule allows. */
    public X509ExtendedTrustManager trust(PeerRule rule) {
        return new PeerTrustManager(credentials.authority(), rule, revocations.test(), unixMillis);
    }

    /** Creates a client context, for outgoing gRPC or other Netty connections. */
    public SslContext dialling(PeerRule rule) {
        return ChannelSecurity.nodeClient(
                SslContextBuilder.forClient().keyManager(keyManager).trustManager(trust(rule)));
    }

    /** Creates a server context that requires a client certificate. */
    public SslContext serving(PeerRule rule) {
        try {
            SslContext context =
                    GrpcSslContexts.configure(
                                    SslContextBuilder.forServer(keyManager)
                                            .trustManager(trust(rule))
                                            .clientAuth(ClientAuth.REQUIRE)
                                            .protocols(PROTOCOL),
                                    SslProvider.JDK)
                            .build();
            context.sessionContext()
                    .setSessionTimeout(1); // resumed sessions skip the certificate check
            return context;
        } catch (SSLException e) {
            throw new IllegalStateException("this JVM does not support " + PROTOCOL, e);
        }
    }

    /**
     * The peer's identity, if it presented a certificate.
     *
     * @param session null for a plaintext connection
     */
    public static Optional<NodeName> peer(@Nullable SSLSession session) {
        if (session == null) {
            return Optional.empty();
        }
        try {
            Certificate[] chain = session.getPeerCertificates();
            return chain.length > 0 && chain[0] instanceof X509Certificate leaf
                    ? NodeName.of(leaf)
                    : Optional.empty();
        } catch (SSLPeerUnverifiedException e) {
            return Optional.empty();
        }
    }
}
