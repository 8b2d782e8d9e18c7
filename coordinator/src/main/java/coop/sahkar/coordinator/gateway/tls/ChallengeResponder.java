package coop.sahkar.coordinator.gateway.tls;

import coop.sahkar.proto.time.Time;
import io.netty.handler.ssl.SslContext;
import io.netty.handler.ssl.SslContextBuilder;
import java.io.IOException;
import java.security.KeyPair;
import java.security.cert.X509Certificate;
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
                CertificateUtils.createTlsAlpn01Certificate(key, Identifier.dns(host), validation);
        SslContext context =
                ServerContexts.build(
                        SslContextBuilder.forServer(key.getPrivate(), certificate)
                                .protocols(ServerContexts.PUBLIC_VERSIONS),
                        PROTOCOL);
        long lifetime = time.stretch(2 * AcmeClient.STEP_TIMEOUT.toMillis());
        pending = new Pending(host, context, time.monotonicMillis() + lifetime);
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
