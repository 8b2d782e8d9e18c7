package coop.sahkar.coordinator.gateway.tls;

import com.google.common.net.InetAddresses;
import coop.sahkar.proto.time.Time;
import io.netty.handler.ssl.SslContext;
import io.netty.handler.ssl.SslContextBuilder;
import java.io.IOException;
import java.net.InetAddress;
import java.security.KeyPair;
import java.security.cert.X509Certificate;
import java.util.HexFormat;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.shredzone.acme4j.Identifier;
import org.shredzone.acme4j.challenge.TlsAlpn01Challenge;
import org.shredzone.acme4j.util.CertificateUtils;
import org.shredzone.acme4j.util.KeyPairUtils;

/** Holds the certificate for the latest TLS-ALPN-01 challenge, for a few minutes. Thread-safe. */
final class ChallengeResponder {
    static final String PROTOCOL = TlsAlpn01Challenge.ACME_TLS_1_PROTOCOL;

    private static final int RSA_BITS = 2048;

    private record Pending(String host, SslContext context, long expiresAtMillis) {}

    private final Time time;
    private volatile @Nullable Pending pending;

    ChallengeResponder(Time time) {
        this.time = time;
    }

    /**
     * Replaces the pending challenge.
     *
     * @param validation the SHA-256 of the key authorization
     */
    void respond(String host, byte[] validation) throws IOException {
        KeyPair key = KeyPairUtils.createKeyPair(RSA_BITS); // the library signs only with RSA
        X509Certificate certificate =
                CertificateUtils.createTlsAlpn01Certificate(key, identifier(host), validation);
        SslContext context =
                ServerContexts.build(
                        SslContextBuilder.forServer(key.getPrivate(), certificate)
                                .protocols(ServerContexts.PUBLIC_VERSIONS),
                        PROTOCOL);
        long lifetime = time.stretch(2 * AcmeClient.STEP_TIMEOUT.toMillis());
        pending = new Pending(serverName(host), context, time.monotonicMillis() + lifetime);
    }

    static Identifier identifier(String host) {
        return InetAddresses.isInetAddress(host) ? Identifier.ip(host) : Identifier.dns(host);
    }

    /** For an IP address, the CA sends its reverse DNS name as SNI (RFC 8738, section 6). */
    static String serverName(String host) {
        if (!InetAddresses.isInetAddress(host)) {
            return host;
        }
        InetAddress address = InetAddresses.forString(host);
        boolean ipv4 = address.getAddress().length == Integer.BYTES;
        List<String> labels =
                List.of(
                        ipv4
                                ? address.getHostAddress().split("\\.", -1)
                                : HexFormat.of().formatHex(address.getAddress()).split("", 0));
        return String.join(".", labels.reversed()) + (ipv4 ? ".in-addr.arpa" : ".ip6.arpa");
    }

    /** Returns the context that proves control of a name; null if it has no pending challenge. */
    @Nullable SslContext context(String host) {
        Pending current = pending;
        return current != null
                        && current.host().equals(host)
                        && time.monotonicMillis() < current.expiresAtMillis()
                ? current.context()
                : null;
    }
}
