package coop.sahkar.proto.tls;

import coop.sahkar.proto.Internal;
import java.io.IOException;
import java.math.BigInteger;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.SecureRandom;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Date;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import javax.security.auth.x500.X500Principal;
import org.bouncycastle.asn1.x509.BasicConstraints;
import org.bouncycastle.asn1.x509.ExtendedKeyUsage;
import org.bouncycastle.asn1.x509.Extension;
import org.bouncycastle.asn1.x509.GeneralName;
import org.bouncycastle.asn1.x509.GeneralNames;
import org.bouncycastle.asn1.x509.KeyPurposeId;
import org.bouncycastle.asn1.x509.KeyUsage;
import org.bouncycastle.cert.CertIOException;
import org.bouncycastle.cert.jcajce.JcaX509CertificateConverter;
import org.bouncycastle.cert.jcajce.JcaX509ExtensionUtils;
import org.bouncycastle.cert.jcajce.JcaX509v3CertificateBuilder;
import org.bouncycastle.operator.OperatorCreationException;
import org.bouncycastle.operator.jcajce.JcaContentSignerBuilder;

/**
 * A co-operative's certificate authority (CA); its private key can admit any node. Keys are P-256,
 * because neither browsers nor BoringSSL, which Ratis uses, accept Ed25519 certificates.
 */
@Internal
public final class CertificateAuthority {
    /** The default lifetime of node certificates. */
    public static final long USUAL_LIFETIME_MILLIS = TimeUnit.DAYS.toMillis(30);

    private static final long CA_LIFETIME_MILLIS = TimeUnit.DAYS.toMillis(3650);

    /** The tolerated clock skew. */
    private static final long SKEW_MILLIS = TimeUnit.HOURS.toMillis(24);

    private static final int SERIAL_BITS = 127;
    private static final String SIGNATURE = "SHA256withECDSA";
    private static final int MAX_HOSTS = 16;
    private static final String PIN_PREFIX = "urn:sahkar:pin:";

    private final String coop;
    private final PrivateKey key;
    private final X509Certificate certificate;
    private final SecureRandom random;

    private CertificateAuthority(
            String coop, PrivateKey key, X509Certificate certificate, SecureRandom random) {
        this.coop = coop;
        this.key = key;
        this.certificate = certificate;
        this.random = random;
    }

    /** Creates the CA of a new co-operative, without saving it. */
    public static CertificateAuthority create(String coop, long nowMillis, SecureRandom random)
            throws GeneralSecurityException {
        KeyPair pair = Credentials.newKey();
        X500Principal name = new X500Principal("CN=Sahkar " + coop + ",OU=authority,O=" + coop);
        Date notAfter = Date.from(Instant.ofEpochMilli(nowMillis + CA_LIFETIME_MILLIS));
        Date notBefore = Date.from(Instant.ofEpochMilli(nowMillis - SKEW_MILLIS));
        var builder =
                new JcaX509v3CertificateBuilder(
                        name, serial(random), notBefore, notAfter, name, pair.getPublic());
        return new CertificateAuthority(coop, pair.getPrivate(), selfSign(builder, pair), random);
    }

    private static X509Certificate selfSign(JcaX509v3CertificateBuilder builder, KeyPair pair)
            throws GeneralSecurityException {
        try {
            builder.addExtension(Extension.basicConstraints, true, new BasicConstraints(0));
            builder.addExtension(
                    Extension.keyUsage,
                    true,
                    new KeyUsage(KeyUsage.keyCertSign | KeyUsage.cRLSign));
            addKeyIdentifiers(builder, pair.getPublic(), pair.getPublic());
            return sign(builder, pair.getPrivate());
        } catch (CertIOException e) {
            throw new GeneralSecurityException(e);
        }
    }

    /** RFC 5280 requires them, and strict clients such as Python 3.13 insist. */
    private static void addKeyIdentifiers(
            JcaX509v3CertificateBuilder builder, PublicKey subject, PublicKey issuer)
            throws GeneralSecurityException, CertIOException {
        JcaX509ExtensionUtils extensions = new JcaX509ExtensionUtils();
        builder.addExtension(
                Extension.subjectKeyIdentifier,
                false,
                extensions.createSubjectKeyIdentifier(subject));
        builder.addExtension(
                Extension.authorityKeyIdentifier,
                false,
                extensions.createAuthorityKeyIdentifier(issuer));
    }

    /** False for a certificate that strict clients reject. */
    public static boolean hasKeyIdentifiers(X509Certificate certificate) {
        return certificate.getExtensionValue(Extension.subjectKeyIdentifier.getId()) != null;
    }

    /**
     * Returns a CA certificate that strict clients accept. Tokens and links pin the bytes of the
     * original, so one without key identifiers gets a second certificate with the same name and
     * key, which states that pin.
     */
    public X509Certificate certificateForClients() throws GeneralSecurityException {
        if (hasKeyIdentifiers(certificate)) {
            return certificate;
        }
        X500Principal name = certificate.getSubjectX500Principal();
        var builder =
                new JcaX509v3CertificateBuilder(
                        name,
                        serial(random),
                        certificate.getNotBefore(),
                        certificate.getNotAfter(),
                        name,
                        certificate.getPublicKey());
        GeneralName pin =
                new GeneralName(
                        GeneralName.uniformResourceIdentifier,
                        PIN_PREFIX + InvitationLink.pinOf(certificate));
        try {
            builder.addExtension(Extension.subjectAlternativeName, false, new GeneralNames(pin));
        } catch (CertIOException e) {
            throw new GeneralSecurityException(e);
        }
        return selfSign(builder, new KeyPair(certificate.getPublicKey(), key));
    }

    /**
     * Returns the pin of the pool that a CA certificate belongs to. It believes the certificate, so
     * never pass one that a server has sent.
     */
    public static String pinOfTrusted(X509Certificate authority) throws CertificateException {
        return Stream.ofNullable(authority.getSubjectAlternativeNames())
                .flatMap(Collection::stream)
                .map(name -> String.valueOf(name.get(1)))
                .filter(name -> name.startsWith(PIN_PREFIX))
                .map(name -> name.substring(PIN_PREFIX.length()))
                .findFirst()
                .orElseGet(() -> InvitationLink.pinOf(authority));
    }

    /** Reads a CA saved by {@link #write}. */
    public static CertificateAuthority read(Path file, SecureRandom random)
            throws IOException, GeneralSecurityException {
        return fromPem(PrivateFiles.read(file), random);
    }

    /** Parses the result of {@link #toPem}. */
    public static CertificateAuthority fromPem(byte[] text, SecureRandom random)
            throws GeneralSecurityException {
        List<X509Certificate> certificates = Pem.certificates(text);
        if (certificates.size() != 1) {
            throw new CertificateException("it does not contain exactly one CA certificate");
        }
        X500Principal name = certificates.get(0).getSubjectX500Principal();
        String coop = name.getName(X500Principal.RFC2253).replaceAll(".*,O=", "");
        return new CertificateAuthority(coop, Pem.key(text, "EC"), certificates.get(0), random);
    }

    /** Saves the key and certificate to a file, which must not exist. */
    public void write(Path file) throws IOException, GeneralSecurityException {
        if (Files.exists(file)) {
            throw new IOException(file + " already exists");
        }
        PrivateFiles.write(file, toPem());
    }

    /** Returns the private key, unencrypted, and the certificate. */
    public byte[] toPem() throws GeneralSecurityException {
        return (Pem.encode(key) + Pem.encode(certificate)).getBytes(StandardCharsets.US_ASCII);
    }

    /** The name of the co-operative. */
    public String coop() {
        return coop;
    }

    /** The CA certificate. */
    public X509Certificate certificate() {
        return certificate;
    }

    /**
     * Issues a node certificate.
     *
     * @param tlsKey the node's P-256 public key
     * @param hosts host names and IP addresses to add as subject alternative names
     */
    public X509Certificate issue(
            NodeName name,
            PublicKey tlsKey,
            List<String> hosts,
            long nowMillis,
            long lifetimeMillis)
            throws GeneralSecurityException {
        try {
            var builder =
                    new JcaX509v3CertificateBuilder(
                            certificate.getSubjectX500Principal(),
                            serial(random),
                            Date.from(
                                    Instant.ofEpochMilli(
                                            nowMillis - Math.min(SKEW_MILLIS, lifetimeMillis))),
                            Date.from(Instant.ofEpochMilli(nowMillis + lifetimeMillis)),
                            new X500Principal(
                                    "CN=%s,OU=%s,O=%s"
                                            .formatted(name.id(), name.role().word(), name.coop())),
                            tlsKey);
            builder.addExtension(Extension.basicConstraints, true, new BasicConstraints(false));
            builder.addExtension(Extension.keyUsage, true, new KeyUsage(KeyUsage.digitalSignature));
            builder.addExtension(
                    Extension.extendedKeyUsage,
                    false,
                    new ExtendedKeyUsage(
                            new KeyPurposeId[] {
                                KeyPurposeId.id_kp_serverAuth, KeyPurposeId.id_kp_clientAuth
                            }));
            builder.addExtension(
                    Extension.subjectAlternativeName, false, subjectAltNames(name, hosts));
            addKeyIdentifiers(builder, tlsKey, certificate.getPublicKey());
            return sign(builder, key);
        } catch (CertIOException e) {
            throw new GeneralSecurityException(e);
        }
    }

    private static GeneralNames subjectAltNames(NodeName name, List<String> hosts) {
        List<GeneralName> all = new ArrayList<>();
        all.add(new GeneralName(GeneralName.uniformResourceIdentifier, name.address()));
        for (String host : hosts.stream().distinct().limit(MAX_HOSTS).toList()) {
            boolean isIpAddress = host.matches("[0-9.]+") || host.contains(":");
            all.add(
                    new GeneralName(
                            isIpAddress ? GeneralName.iPAddress : GeneralName.dNSName, host));
        }
        return new GeneralNames(all.toArray(GeneralName[]::new));
    }

    private static X509Certificate sign(JcaX509v3CertificateBuilder builder, PrivateKey key)
            throws GeneralSecurityException {
        try {
            return new JcaX509CertificateConverter()
                    .getCertificate(
                            builder.build(new JcaContentSignerBuilder(SIGNATURE).build(key)));
        } catch (OperatorCreationException e) {
            throw new GeneralSecurityException(e);
        }
    }

    private static BigInteger serial(SecureRandom random) {
        return new BigInteger(SERIAL_BITS, random).setBit(SERIAL_BITS);
    }
}
