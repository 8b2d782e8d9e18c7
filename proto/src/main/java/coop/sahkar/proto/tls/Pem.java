package coop.sahkar.proto.tls;

import java.io.ByteArrayInputStream;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.PrivateKey;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** PEM encoding and decoding of keys and certificates. */
final class Pem {
    private static final int LINE_CHARS = 64;
    private static final int MAX_BLOCKS = 16;
    private static final Pattern BLOCK =
            Pattern.compile("-----BEGIN ([A-Z ]+)-----([^-]*)-----END \\1-----");

    private Pem() {}

    static String encode(PrivateKey key) {
        return encodeBlock("PRIVATE KEY", key.getEncoded());
    }

    static String encode(X509Certificate certificate) throws CertificateException {
        return encodeBlock("CERTIFICATE", certificate.getEncoded());
    }

    private static String encodeBlock(String label, byte[] bytes) {
        String body = Base64.getMimeEncoder(LINE_CHARS, new byte[] {'\n'}).encodeToString(bytes);
        return "-----BEGIN %s-----%n%s%n-----END %s-----%n".formatted(label, body, label);
    }

    static List<X509Certificate> certificates(byte[] text) throws CertificateException {
        List<X509Certificate> found = new ArrayList<>();
        for (byte[] der : decodeBlocks(text, "CERTIFICATE")) {
            found.add(certificate(der));
        }
        return found;
    }

    static X509Certificate certificate(byte[] der) throws CertificateException {
        return (X509Certificate)
                CertificateFactory.getInstance("X.509")
                        .generateCertificate(new ByteArrayInputStream(der));
    }

    /** Decodes the first private key, which must use the given algorithm. */
    static PrivateKey key(byte[] text, String algorithm) throws GeneralSecurityException {
        List<byte[]> keys = decodeBlocks(text, "PRIVATE KEY");
        if (keys.isEmpty()) {
            throw new GeneralSecurityException("the file contains no private key");
        }
        return KeyFactory.getInstance(algorithm)
                .generatePrivate(new PKCS8EncodedKeySpec(keys.get(0)));
    }

    private static List<byte[]> decodeBlocks(byte[] text, String label)
            throws CertificateException {
        List<byte[]> found = new ArrayList<>();
        Matcher matcher = BLOCK.matcher(new String(text, StandardCharsets.US_ASCII));
        while (found.size() < MAX_BLOCKS && matcher.find()) {
            if (matcher.group(1).equals(label)) {
                try {
                    found.add(Base64.getMimeDecoder().decode(matcher.group(2)));
                } catch (IllegalArgumentException e) {
                    throw new CertificateException("a PEM block is malformed", e);
                }
            }
        }
        return found;
    }
}
