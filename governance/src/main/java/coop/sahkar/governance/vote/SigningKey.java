package coop.sahkar.governance.vote;

import coop.sahkar.proto.Sha256;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.PublicKey;
import java.security.Signature;
import java.security.spec.X509EncodedKeySpec;
import java.util.Base64;
import java.util.regex.Pattern;

/**
 * The public key of a member's device: ECDSA with P-256 and SHA-256, which every browser's
 * WebCrypto and the JDK provide. Keys and signatures are written in base64url without padding.
 *
 * @param encoded the key as X.509 SubjectPublicKeyInfo, with an uncompressed point
 */
public record SigningKey(String encoded) {
    /** The JDK's name for the signatures that WebCrypto makes: r and s, 32 bytes each. */
    public static final String ALGORITHM = "SHA256withECDSAinP1363Format";

    /** The constant prefix names the algorithm and the curve. */
    private static final Pattern FORMAT =
            Pattern.compile("MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAE[A-Za-z0-9_-]{85}[AQgw]");

    private static final Pattern SIGNATURE = Pattern.compile("[A-Za-z0-9_-]{86}");
    private static final int ID_CHARS = 16;

    /**
     * Validates the format.
     *
     * @throws IllegalArgumentException if this is not a P-256 public key
     */
    public SigningKey {
        if (!FORMAT.matcher(encoded).matches()) {
            throw new IllegalArgumentException(
                    "a signing key is a P-256 public key (SubjectPublicKeyInfo) in base64url without padding");
        }
    }

    public static SigningKey of(PublicKey key) {
        return new SigningKey(encode(key.getEncoded()));
    }

    /** Encodes a key or a signature. */
    public static String encode(byte[] bytes) {
        return Base64.getUrlEncoder().withoutPadding().encodeToString(bytes);
    }

    /** The device's id: the first 16 hex digits of the key's SHA-256. */
    public String id() {
        return Sha256.hexOf(Base64.getUrlDecoder().decode(encoded)).substring(0, ID_CHARS);
    }

    /** The text whose signature proves possession of this key. It is never a valid statement. */
    public String possessionText() {
        return "sahkar-key-proof-1 " + encoded;
    }

    /** Whether this key signed the UTF-8 bytes of the text. */
    public boolean verifies(String text, String signature) {
        if (!SIGNATURE.matcher(signature).matches()) {
            return false;
        }
        try {
            Signature verifier = Signature.getInstance(ALGORITHM);
            verifier.initVerify(
                    KeyFactory.getInstance("EC")
                            .generatePublic(
                                    new X509EncodedKeySpec(
                                            Base64.getUrlDecoder().decode(encoded))));
            verifier.update(text.getBytes(StandardCharsets.UTF_8));
            return verifier.verify(Base64.getUrlDecoder().decode(signature));
        } catch (GeneralSecurityException invalid) {
            return false;
        }
    }
}
