package coop.sahkar.coordinator.gateway.request;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.common.primitives.Bytes;
import coop.sahkar.coordinator.common.HmacSecret;
import java.security.GeneralSecurityException;
import java.security.SecureRandom;
import java.util.Base64;
import java.util.function.Supplier;
import javax.crypto.AEADBadTagException;
import javax.crypto.Cipher;
import javax.crypto.spec.GCMParameterSpec;
import javax.crypto.spec.SecretKeySpec;

/**
 * Encrypts reasoning that a client carries to its next turn without reading it: OpenAI's {@code
 * encrypted_content} and Anthropic's {@code signature}. Every coordinator of the pool can decrypt
 * it. Thread-safe.
 */
public final class ReasoningCipher {
    private static final String PREFIX = "sahkar1.";
    private static final byte[] KEY_PURPOSE = "reasoning encryption".getBytes(UTF_8);
    private static final int NONCE_BYTES = 12;
    private static final int TAG_BYTES = 16;

    private final SecureRandom random = new SecureRandom();
    private final Supplier<HmacSecret> poolSecret;

    public ReasoningCipher(Supplier<HmacSecret> poolSecret) {
        this.poolSecret = poolSecret;
    }

    public String encrypt(String reasoning) {
        byte[] nonce = new byte[NONCE_BYTES];
        random.nextBytes(nonce);
        try {
            byte[] encrypted =
                    cipher(Cipher.ENCRYPT_MODE, nonce).doFinal(reasoning.getBytes(UTF_8));
            return PREFIX + Base64.getEncoder().encodeToString(Bytes.concat(nonce, encrypted));
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("every JVM must support AES-GCM", e);
        }
    }

    /** Returns the reasoning; empty if the text is damaged or from another service. */
    public String decrypt(String text) {
        if (!text.startsWith(PREFIX)) {
            return "";
        }
        try {
            byte[] bytes = Base64.getDecoder().decode(text.substring(PREFIX.length()));
            if (bytes.length < NONCE_BYTES + TAG_BYTES) {
                return "";
            }
            Cipher cipher = cipher(Cipher.DECRYPT_MODE, bytes);
            return new String(
                    cipher.doFinal(bytes, NONCE_BYTES, bytes.length - NONCE_BYTES), UTF_8);
        } catch (IllegalArgumentException | AEADBadTagException _) {
            return "";
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("every JVM must support AES-GCM", e);
        }
    }

    private Cipher cipher(int mode, byte[] startsWithNonce) throws GeneralSecurityException {
        Cipher cipher = Cipher.getInstance("AES/GCM/NoPadding");
        cipher.init(
                mode,
                new SecretKeySpec(poolSecret.get().newMac().doFinal(KEY_PURPOSE), "AES"),
                new GCMParameterSpec(TAG_BYTES * Byte.SIZE, startsWithNonce, 0, NONCE_BYTES));
        return cipher;
    }
}
