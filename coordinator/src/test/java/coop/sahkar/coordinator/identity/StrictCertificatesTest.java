package coop.sahkar.coordinator.identity;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import coop.sahkar.base.datafolder.CaBootstrap;
import coop.sahkar.proto.tls.CertificateAuthority;
import coop.sahkar.proto.tls.Credentials;
import coop.sahkar.proto.tls.InvitationLink;
import coop.sahkar.proto.tls.NodeFolder;
import coop.sahkar.testing.TestDefaults;
import java.io.ByteArrayInputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.PrivateKey;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.List;
import org.bouncycastle.asn1.pkcs.PrivateKeyInfo;
import org.bouncycastle.asn1.x509.Extension;
import org.bouncycastle.cert.jcajce.JcaX509CertificateConverter;
import org.bouncycastle.cert.jcajce.JcaX509v3CertificateBuilder;
import org.bouncycastle.openssl.PEMParser;
import org.bouncycastle.openssl.jcajce.JcaPEMKeyConverter;
import org.bouncycastle.operator.jcajce.JcaContentSignerBuilder;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * OpenSSL's strict verification, which Python 3.13 uses by default, accepts a pool's certificates.
 */
class StrictCertificatesTest {
    @TempDir private Path data = Path.of("");

    private String verifyStrictly() throws Exception {
        Path tls = NodeFolder.in(data).path();
        Process openssl =
                new ProcessBuilder(
                                "openssl",
                                "verify",
                                "-x509_strict",
                                "-CAfile",
                                "ca.pem",
                                "-untrusted",
                                "credentials.pem",
                                "credentials.pem")
                        .directory(tls.toFile())
                        .redirectErrorStream(true)
                        .start();
        return new String(openssl.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    }

    @BeforeEach
    void needsOpenSsl() {
        assumeTrue(Files.isExecutable(Path.of("/usr/bin/openssl")), "needs openssl");
    }

    @Test
    void inANewPool() throws Exception {
        var _ =
                CaBootstrap.create(
                        data, "forest", "c1", List.of("pool.test"), System.currentTimeMillis());

        assertThat(verifyStrictly()).endsWith(": OK\n");
    }

    @Test
    void inAnExistingPoolWhoseLinksAndTokensStayValid() throws Exception {
        NodeFolder folder =
                CaBootstrap.create(
                        data, "forest", "c1", List.of("pool.test"), System.currentTimeMillis());
        X509Certificate original = removeKeyIdentifiers(folder);
        assertThat(verifyStrictly()).contains("Key Identifier");

        CoordinatorIdentity.read(data, "c1", TestDefaults.TIME).close();

        assertThat(verifyStrictly()).endsWith(": OK\n");
        Credentials credentials = folder.credentials().orElseThrow();
        assertThat(credentials.authority()).isEqualTo(original);
        X509Certificate published =
                (X509Certificate)
                        CertificateFactory.getInstance("X.509")
                                .generateCertificate(
                                        new ByteArrayInputStream(
                                                Files.readAllBytes(folder.publicCertificate())));
        String pin = InvitationLink.pinOf(original);
        assertThat(CertificateAuthority.pinOfTrusted(published)).isEqualTo(pin);
        InvitationLink.trustManager(pin, System::currentTimeMillis)
                .checkServerTrusted(
                        new X509Certificate[] {credentials.certificate(), original}, "EC");
    }

    /** Rewrites the files as released versions made them, and returns the CA certificate. */
    private static X509Certificate removeKeyIdentifiers(NodeFolder folder) throws Exception {
        Path file = folder.path().resolve("authority.pem");
        PrivateKey key;
        try (PEMParser parser = new PEMParser(Files.newBufferedReader(file))) {
            key = new JcaPEMKeyConverter().getPrivateKey((PrivateKeyInfo) parser.readObject());
        }
        Credentials credentials = folder.credentials().orElseThrow();
        X509Certificate authority = withoutKeyIdentifiers(credentials.authority(), key);
        Files.delete(folder.publicCertificate());
        folder.keep(
                Credentials.of(
                        credentials.key(),
                        withoutKeyIdentifiers(credentials.certificate(), key),
                        authority),
                List.of());
        Files.writeString(
                file,
                Files.readString(file).replaceFirst("(?s)-----BEGIN CERTIFICATE.*", "")
                        + Files.readString(folder.publicCertificate()));
        return authority;
    }

    private static X509Certificate withoutKeyIdentifiers(
            X509Certificate certificate, PrivateKey key) throws Exception {
        return new JcaX509CertificateConverter()
                .getCertificate(
                        new JcaX509v3CertificateBuilder(certificate)
                                .removeExtension(Extension.subjectKeyIdentifier)
                                .removeExtension(Extension.authorityKeyIdentifier)
                                .build(new JcaContentSignerBuilder("SHA256withECDSA").build(key)));
    }
}
