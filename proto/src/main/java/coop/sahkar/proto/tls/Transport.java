package coop.sahkar.proto.tls;

import coop.sahkar.proto.Internal;
import coop.sahkar.proto.time.Time;
import io.grpc.ClientInterceptor;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import java.io.IOException;
import java.nio.file.Path;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import javax.net.ssl.KeyManager;
import javax.net.ssl.X509TrustManager;
import org.jspecify.annotations.Nullable;

/** The security of outgoing connections: plaintext, for use on one machine, or TLS. */
public final class Transport {
    /** Plaintext, without authentication. */
    public static final Transport OPEN = new Transport(null, null, false);

    // This class must load without gRPC, which an application of the client need not have.
    private final @Nullable NodeTls tls;
    private final @Nullable Function<PeerRule, X509TrustManager> trust;
    private final boolean publicCa;
    private final List<ClientInterceptor> interceptors;

    private Transport(
            @Nullable NodeTls tls,
            @Nullable Function<PeerRule, X509TrustManager> trust,
            boolean publicCa) {
        this(tls, trust, publicCa, List.of());
    }

    private Transport(
            @Nullable NodeTls tls,
            @Nullable Function<PeerRule, X509TrustManager> trust,
            boolean publicCa,
            List<ClientInterceptor> interceptors) {
        this.interceptors = interceptors;
        this.publicCa = publicCa;
        this.tls = tls;
        this.trust = trust;
    }

    /** Mutual TLS with this node's certificate. */
    @Internal
    public static Transport of(NodeTls tls) {
        return new Transport(tls, tls::trust, false);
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

    private static X509TrustManager trusting(X509Certificate authority, PeerRule rule) {
        return new PeerTrustManager(authority, rule, serial -> false, Time.system()::unixMillis);
    }

    /** TLS for API users of a pool with a public certificate, which is verified by host name. */
    @Internal
    public static Transport publiclyTrusted(PublicTrust trust) {
        return new Transport(null, rule -> trust.manager(), true);
    }

    /** Returns a transport that verifies servers in the same way, and presents no certificate. */
    @Internal
    public Transport anonymous() {
        return new Transport(null, trust, publicCa, interceptors);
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

    /** Verifies the server's certificate; empty for plaintext. */
    @Internal
    public Optional<X509TrustManager> trustManager(PeerRule expected) {
        return Optional.ofNullable(trust).map(managers -> managers.apply(expected));
    }

    /** Presents the client certificate; empty without one. */
    @Internal
    public Optional<KeyManager> keyManager() {
        return tls == null ? Optional.empty() : Optional.of(tls.keyManager());
    }

    /** The interceptors, in a form that another copy of gRPC can run. */
    @Internal
    public List<UnaryOperator<RawChannel>> rawInterceptors() {
        return interceptors.isEmpty()
                ? List.of() // Linking the method reference loads gRPC.
                : interceptors.stream().map(InterceptorBridge::wrap).toList();
    }

    /**
     * Returns a copy whose calls pass through this interceptor, in place of any earlier one. It
     * sees the generated protobuf messages. In the client's calls it sees {@code byte[]} if the
     * application's protobuf cannot load those, and stream tracers have no effect.
     */
    public Transport withInterceptor(ClientInterceptor interceptor) {
        return new Transport(tls, trust, publicCa, List.of(interceptor));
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
        return ChannelSecurity.apply(builder.intercept(interceptors), this, expected);
    }
}
