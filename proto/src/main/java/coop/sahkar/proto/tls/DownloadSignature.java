package coop.sahkar.proto.tls;

import coop.sahkar.proto.Internal;
import coop.sahkar.proto.Sha256;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.Signature;
import java.security.cert.X509Certificate;
import java.util.Arrays;
import java.util.Base64;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Signs an install script or a manifest with a coordinator's key, so that a donor can verify it
 * with the pool's CA instead of trusting any public certificate for the pool's name.
 *
 * <p>The signature is a last line, {@code # signature CERTIFICATE SIGNATURE} in Base64, which both
 * shells take for a comment. It is ECDSA with SHA-256 over {@code sahkar-download-1 NONCE SHA256
 * TARGET}. The prefix separates it from the key's TLS handshakes, the donor's nonce prevents the
 * replay of an older release, and the target prevents swapping in another signed response. {@code
 * install.sh} repeats the verification with OpenSSL for a first installation.
 */
@Internal
public final class DownloadSignature {
    private static final String ALGORITHM = "SHA256withECDSA";
    private static final int MAX_FILE_BYTES = 1024 * 1024;
    private static final Pattern NONCE = Pattern.compile("[0-9a-f]{32}");
    private static final Pattern LAST_LINE =
            Pattern.compile("# signature ([A-Za-z0-9+/=]+) ([A-Za-z0-9+/=]+)\n");

    private DownloadSignature() {}

    /** True for 32 lower-case hex digits. */
    public static boolean isNonce(String text) {
        return NONCE.matcher(text).matches();
    }

    /**
     * Returns the text with its signature.
     *
     * @param text ends with a newline
     * @param target the request's path and query, without the nonce
     */
    public static String sign(String text, String target, String nonce, Credentials signer) {
        try {
            Signature signature = Signature.getInstance(ALGORITHM);
            signature.initSign(signer.key());
            signature.update(statement(text.getBytes(StandardCharsets.UTF_8), target, nonce));
            Base64.Encoder base64 = Base64.getEncoder();
            return text
                    + "# signature %s %s\n"
                            .formatted(
                                    base64.encodeToString(signer.certificate().getEncoded()),
                                    base64.encodeToString(signature.sign()));
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("the coordinator's key cannot sign", e);
        }
    }

    /**
     * Verifies that a current coordinator of a node's pool has signed a file for this request.
     *
     * @param pinned holds the pool's CA certificate and the revocations that the node has seen
     * @throws IdentityException with the reason, if it has not
     */
    public static void verify(
            Path file, String target, String nonce, NodeFolder pinned, long unixMillis)
            throws IdentityException {
        byte[] bytes = read(file);
        String text = new String(bytes, StandardCharsets.ISO_8859_1); // one character per byte
        int lastLine = text.lastIndexOf('\n', text.length() - 2) + 1;
        Matcher line = LAST_LINE.matcher(text.substring(lastLine));
        if (!line.matches()) {
            throw new IdentityException("it has no signature");
        }
        Set<Long> revoked = pinned.revoked();
        try {
            X509Certificate signer = Pem.certificate(Base64.getDecoder().decode(line.group(1)));
            new PeerTrustManager(
                            pinned.authorityCertificate(),
                            PeerRule.COORDINATOR,
                            name -> revoked.contains(name.enrolment()),
                            () -> unixMillis)
                    .checkServerTrusted(new X509Certificate[] {signer}, "");
            Signature signature = Signature.getInstance(ALGORITHM);
            signature.initVerify(signer.getPublicKey());
            signature.update(statement(Arrays.copyOf(bytes, lastLine), target, nonce));
            if (!signature.verify(Base64.getDecoder().decode(line.group(2)))) {
                throw new IdentityException("it was altered, or signed for another request");
            }
        } catch (GeneralSecurityException | IllegalArgumentException e) {
            // The rest is the JDK's own wording.
            String reason = String.valueOf(e.getMessage()).replaceFirst(": .*", "");
            throw new IdentityException(reason, e);
        }
    }

    private static byte[] read(Path file) throws IdentityException {
        try (InputStream in = Files.newInputStream(file)) {
            byte[] bytes = in.readNBytes(MAX_FILE_BYTES + 1);
            if (bytes.length > MAX_FILE_BYTES) {
                throw new IdentityException("it is too large");
            }
            return bytes;
        } catch (IOException e) {
            throw new IdentityException(file + " cannot be read", e);
        }
    }

    private static byte[] statement(byte[] content, String target, String nonce) {
        if (!isNonce(nonce)) {
            throw new IllegalArgumentException("the nonce is not 32 hex digits");
        }
        return String.join(" ", "sahkar-download-1", nonce, Sha256.hexOf(content), target)
                .getBytes(StandardCharsets.UTF_8);
    }
}
