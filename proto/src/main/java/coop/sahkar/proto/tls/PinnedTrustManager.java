package coop.sahkar.proto.tls;

import coop.sahkar.proto.Sha256;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.util.function.LongSupplier;

/**
 * Trusts the coordinators of a co-operative that is known only by the CA fingerprint in a join
 * token. Coordinators send the CA certificate after their own.
 */
final class PinnedTrustManager extends ChainOnlyTrustManager {
    private final byte[] fingerprint;
    private final LongSupplier unixMillis;

    PinnedTrustManager(byte[] fingerprint, LongSupplier unixMillis) {
        this.fingerprint = fingerprint.clone();
        this.unixMillis = unixMillis;
    }

    static byte[] fingerprint(X509Certificate authority) throws GeneralSecurityException {
        return Sha256.newDigest().digest(authority.getEncoded());
    }

    private void check(X509Certificate[] chain) throws CertificateException {
        X509Certificate authority = chain[chain.length - 1];
        try {
            if (chain.length < 2 || !MessageDigest.isEqual(fingerprint, fingerprint(authority))) {
                throw new CertificateException(
                        "the server is not of the co-operative that the token is for");
            }
        } catch (GeneralSecurityException e) {
            throw new CertificateException(e);
        }
        new PeerTrustManager(authority, PeerRule.COORDINATOR, serial -> false, unixMillis)
                .checkServerTrusted(new X509Certificate[] {chain[0]}, "");
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String type)
            throws CertificateException {
        throw new CertificateException("a join token cannot authenticate clients");
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String type)
            throws CertificateException {
        check(chain);
    }

    @Override
    public X509Certificate[] getAcceptedIssuers() {
        return new X509Certificate[0];
    }
}
