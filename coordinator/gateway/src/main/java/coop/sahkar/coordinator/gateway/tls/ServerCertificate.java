package coop.sahkar.coordinator.gateway.tls;

import coop.sahkar.proto.tls.Hosts;
import io.netty.handler.ssl.SslContext;
import io.netty.handler.ssl.SslContextBuilder;
import io.netty.util.NetUtil;
import java.io.IOException;
import java.io.StringReader;
import java.security.GeneralSecurityException;
import java.security.PrivateKey;
import java.security.Signature;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import org.bouncycastle.asn1.pkcs.PrivateKeyInfo;
import org.bouncycastle.cert.X509CertificateHolder;
import org.bouncycastle.cert.jcajce.JcaX509CertificateConverter;
import org.bouncycastle.openssl.PEMEncryptedKeyPair;
import org.bouncycastle.openssl.PEMKeyPair;
import org.bouncycastle.openssl.PEMParser;
import org.bouncycastle.openssl.jcajce.JcaPEMKeyConverter;
import org.bouncycastle.pkcs.PKCS8EncryptedPrivateKeyInfo;

/** A certificate chain with its matching private key, ready to be presented. Immutable. */
final class ServerCertificate {
    private final X509Certificate leaf;
    private final List<String> hosts;
    private final SslContext context;

    private ServerCertificate(X509Certificate leaf, SslContext context) {
        this.leaf = leaf;
        this.hosts = Hosts.of(leaf);
        this.context = context;
    }

    /**
     * Parses PEM texts, ignoring blocks of other kinds. The key may be PKCS#8, PKCS#1 or SEC 1.
     *
     * @throws IOException with a message for the operator, if they are not a usable pair
     */
    static ServerCertificate parse(String chainPem, String keyPem) throws IOException {
        try {
            List<X509Certificate> chain = new ArrayList<>();
            for (Object block : blocks(chainPem, "certificate")) {
                if (block instanceof X509CertificateHolder holder) {
                    chain.add(new JcaX509CertificateConverter().getCertificate(holder));
                }
            }
            if (chain.isEmpty()) {
                throw new IOException("the certificate file contains no PEM certificate");
            }
            PrivateKey key = key(keyPem);
            if (!matches(key, chain.getFirst())) {
                throw new IOException("the key does not belong to the first certificate");
            }
            return new ServerCertificate(
                    chain.getFirst(),
                    ServerContexts.http(
                            SslContextBuilder.forServer(key, chain)
                                    .protocols(ServerContexts.PUBLIC_VERSIONS)));
        } catch (GeneralSecurityException e) {
            throw new IOException("the certificate is invalid: " + e.getMessage(), e);
        }
    }

    private static List<Object> blocks(String pem, String kind) throws IOException {
        List<Object> blocks = new ArrayList<>();
        try (PEMParser parser = new PEMParser(new StringReader(pem))) {
            for (Object block = parser.readObject(); block != null; block = parser.readObject()) {
                blocks.add(block);
            }
        } catch (IOException | RuntimeException e) { // bad Base64 and bad ASN.1 are unchecked
            throw new IOException("the %s file is truncated or malformed".formatted(kind), e);
        }
        return blocks;
    }

    private static PrivateKey key(String pem) throws IOException {
        for (Object block : blocks(pem, "key")) {
            if (block instanceof PEMKeyPair pair) {
                return new JcaPEMKeyConverter().getPrivateKey(pair.getPrivateKeyInfo());
            }
            if (block instanceof PrivateKeyInfo info) {
                return new JcaPEMKeyConverter().getPrivateKey(info);
            }
            if (block instanceof PEMEncryptedKeyPair
                    || block instanceof PKCS8EncryptedPrivateKeyInfo) {
                throw new IOException(
                        "the key has a passphrase; remove it with 'openssl pkey -in KEY -out NEW'");
            }
        }
        throw new IOException("the key file contains no PEM private key");
    }

    private static boolean matches(PrivateKey key, X509Certificate certificate) throws IOException {
        String algorithm =
                switch (key.getAlgorithm()) {
                    case "RSA" -> "SHA256withRSA";
                    case "EC", "ECDSA" -> "SHA256withECDSA";
                    default ->
                            throw new IOException(
                                    "browsers need an RSA or EC key, not " + key.getAlgorithm());
                };
        try {
            Signature signature = Signature.getInstance(algorithm);
            signature.initSign(key);
            byte[] signed = signature.sign();
            signature.initVerify(certificate.getPublicKey());
            return signature.verify(signed);
        } catch (GeneralSecurityException _) {
            return false; // another algorithm or key size
        }
    }

    /** True if the certificate is for this DNS name or IP address, directly or by a wildcard. */
    boolean covers(String host) {
        byte[] address = NetUtil.createByteArrayFromIpAddressString(host);
        if (address != null) {
            return hosts.stream()
                    .map(NetUtil::createByteArrayFromIpAddressString)
                    .anyMatch(other -> Arrays.equals(address, other));
        }
        String name = host.toLowerCase(Locale.ROOT);
        String wildcard = name.replaceFirst("^[^.]+\\.", "*.");
        return hosts.stream()
                .anyMatch(
                        other -> other.equalsIgnoreCase(name) || other.equalsIgnoreCase(wildcard));
    }

    X509Certificate leaf() {
        return leaf;
    }

    List<String> hosts() {
        return hosts;
    }

    Instant expiresAt() {
        return leaf.getNotAfter().toInstant();
    }

    Duration lifetime() {
        return Duration.between(leaf.getNotBefore().toInstant(), expiresAt());
    }

    SslContext context() {
        return context;
    }
}
