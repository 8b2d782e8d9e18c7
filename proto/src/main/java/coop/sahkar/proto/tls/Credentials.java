package coop.sahkar.proto.tls;

import coop.sahkar.proto.Internal;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.PrivateKey;
import java.security.cert.X509Certificate;
import java.security.spec.ECGenParameterSpec;
import java.util.List;

/**
 * A node's TLS certificate with its private key.
 *
 * @param key a P-256 key, generated for each certificate
 * @param certificate the node's certificate
 * @param authority the co-operative's CA certificate
 * @param name the node identity in the certificate
 */
@Internal
public record Credentials(
        PrivateKey key, X509Certificate certificate, X509Certificate authority, NodeName name) {

    /**
     * Verifies the certificate and creates the credentials.
     *
     * @throws GeneralSecurityException if the CA did not sign the certificate, or it names no node
     */
    public static Credentials of(
            PrivateKey key, X509Certificate certificate, X509Certificate authority)
            throws GeneralSecurityException {
        certificate.verify(authority.getPublicKey());
        NodeName name =
                NodeName.of(certificate)
                        .orElseThrow(() ->
                                new GeneralSecurityException(
                                        "the certificate names no node of a co-operative"));
        return new Credentials(key, certificate, authority, name);
    }

    /** Generates a P-256 key pair for TLS. */
    public static KeyPair newKey() throws GeneralSecurityException {
        KeyPairGenerator generator = KeyPairGenerator.getInstance("EC");
        generator.initialize(new ECGenParameterSpec("secp256r1"));
        return generator.generateKeyPair();
    }

    /** The Unix time at which renewal is due: after two thirds of the certificate's lifetime. */
    public long renewAtMillis() {
        long from = certificate.getNotBefore().toInstant().toEpochMilli();
        long to = certificate.getNotAfter().toInstant().toEpochMilli();
        return from + (to - from) / 3 * 2;
    }

    /** Writes everything to one file, so that the key and the certificate always match. */
    void write(Path file) throws IOException, GeneralSecurityException {
        String text = Pem.encode(key) + Pem.encode(certificate) + Pem.encode(authority);
        PrivateFiles.write(file, text.getBytes(StandardCharsets.US_ASCII));
    }

    static Credentials read(Path file) throws IOException, GeneralSecurityException {
        byte[] text = PrivateFiles.read(file);
        List<X509Certificate> chain = Pem.certificates(text);
        if (chain.size() != 2) {
            throw new GeneralSecurityException(
                    "it does not contain a node certificate and a CA certificate");
        }
        return of(Pem.key(text, "EC"), chain.get(0), chain.get(chain.size() - 1));
    }

    /** The CA certificate in PEM format. */
    public String authorityPem() {
        try {
            return Pem.encode(authority);
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("the CA certificate cannot be encoded", e);
        }
    }
}
