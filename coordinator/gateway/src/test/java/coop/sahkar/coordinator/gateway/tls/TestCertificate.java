package coop.sahkar.coordinator.gateway.tls;

import coop.sahkar.coordinator.gateway.core.CertificateSource.PemFiles;
import java.io.IOException;
import java.io.StringWriter;
import java.math.BigInteger;
import java.nio.file.Files;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.time.Instant;
import java.util.Date;
import org.bouncycastle.asn1.x500.X500Name;
import org.bouncycastle.asn1.x509.Extension;
import org.bouncycastle.asn1.x509.GeneralName;
import org.bouncycastle.asn1.x509.GeneralNames;
import org.bouncycastle.cert.jcajce.JcaX509v3CertificateBuilder;
import org.bouncycastle.openssl.jcajce.JcaPEMWriter;
import org.bouncycastle.openssl.jcajce.JcaPKCS8Generator;
import org.bouncycastle.operator.jcajce.JcaContentSignerBuilder;

/** A self-signed certificate and its PKCS#8 key, in PEM. */
record TestCertificate(String chain, String key) {
    static TestCertificate create(String algorithm, String name, Instant expiry) throws Exception {
        KeyPair pair = KeyPairGenerator.getInstance(algorithm).generateKeyPair();
        X500Name subject = new X500Name("CN=test");
        String signature = algorithm.equals("EC") ? "SHA256withECDSA" : algorithm;
        Object certificate =
                new JcaX509v3CertificateBuilder(
                                subject,
                                BigInteger.ONE,
                                Date.from(Instant.EPOCH),
                                Date.from(expiry),
                                subject,
                                pair.getPublic())
                        .addExtension(
                                Extension.subjectAlternativeName,
                                false,
                                new GeneralNames(new GeneralName(GeneralName.dNSName, name)))
                        .build(new JcaContentSignerBuilder(signature).build(pair.getPrivate()));
        return new TestCertificate(
                pem(certificate), pem(new JcaPKCS8Generator(pair.getPrivate(), null)));
    }

    private static String pem(Object value) throws IOException {
        StringWriter text = new StringWriter();
        try (JcaPEMWriter writer = new JcaPEMWriter(text)) {
            writer.writeObject(value);
        }
        return text.toString();
    }

    void write(PemFiles files) throws IOException {
        Files.writeString(files.chain(), chain);
        Files.writeString(files.key(), key);
    }
}
