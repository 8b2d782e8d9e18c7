package coop.sahkar.proto.tls;

import java.security.GeneralSecurityException;
import java.security.cert.CertPathValidator;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.PKIXParameters;
import java.security.cert.TrustAnchor;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.Date;
import java.util.List;
import java.util.Set;
import java.util.function.LongSupplier;
import java.util.function.Predicate;

/**
 * Verifies a peer during the TLS handshake: its certificate must be signed by the co-operative's
 * CA, be within its validity period, not be revoked, and name an expected node. Host names are not
 * checked, because nodes change addresses.
 */
final class PeerTrustManager extends ChainOnlyTrustManager {
    private final X509Certificate authority;
    private final PeerRule rule;
    private final Predicate<NodeName> revoked;
    private final LongSupplier unixMillis;

    PeerTrustManager(
            X509Certificate authority,
            PeerRule rule,
            Predicate<NodeName> revoked,
            LongSupplier unixMillis) {
        this.authority = authority;
        this.rule = rule;
        this.revoked = revoked;
        this.unixMillis = unixMillis;
    }

    private void check(X509Certificate[] chain) throws CertificateException {
        if (chain.length == 0) {
            throw new CertificateException("the peer presented no certificate");
        }
        X509Certificate leaf = chain[0];
        try {
            PKIXParameters parameters =
                    new PKIXParameters(Set.of(new TrustAnchor(authority, null)));
            parameters.setRevocationEnabled(false); // revocation is checked by enrolment below
            parameters.setDate(Date.from(Instant.ofEpochMilli(unixMillis.getAsLong())));
            CertPathValidator.getInstance("PKIX")
                    .validate(
                            CertificateFactory.getInstance("X.509").generateCertPath(List.of(leaf)),
                            parameters);
        } catch (GeneralSecurityException e) {
            throw new CertificateException(
                    "the certificate is not from this co-operative's CA, or is outside its validity period: "
                            + e.getMessage(),
                    e);
        }
        NodeName name =
                NodeName.of(leaf)
                        .orElseThrow(
                                () -> new CertificateException("the certificate names no node"));
        if (!rule.allows(name)) {
            throw new CertificateException("a %s was expected there, not %s".formatted(rule, name));
        }
        if (revoked.test(name)) {
            throw new CertificateException("the certificate of %s is revoked".formatted(name));
        }
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String type)
            throws CertificateException {
        check(chain);
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String type)
            throws CertificateException {
        check(chain);
    }

    @Override
    public X509Certificate[] getAcceptedIssuers() {
        return new X509Certificate[] {authority};
    }
}
