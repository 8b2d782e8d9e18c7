package coop.sahkar.worker.ring;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.v1.EncryptedTailSecrets;
import coop.sahkar.proto.v1.TailSecrets;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.PrivateKey;
import java.security.spec.X509EncodedKeySpec;
import java.util.Optional;
import javax.crypto.Cipher;
import javax.crypto.KDF;
import javax.crypto.KeyAgreement;
import javax.crypto.spec.GCMParameterSpec;
import javax.crypto.spec.HKDFParameterSpec;

/**
 * The key pair with which a worker's tail stages receive {@link TailSecrets}. The public key
 * reaches heads in the signed ticket, so no handshake is needed: X25519 with a single-use key, HKDF
 * and AES-GCM.
 */
public final class TailKey {
    private static final String CURVE = "X25519";
    private static final byte[] LABEL = "sahkar tail secrets".getBytes(StandardCharsets.US_ASCII);
    private static final int KEY_BYTES = 32;

    /** The nonce can be constant, because each key encrypts one message. */
    private static final GCMParameterSpec GCM = new GCMParameterSpec(128, new byte[12]);

    private final KeyPair keys;

    TailKey() {
        try {
            keys = KeyPairGenerator.getInstance(CURVE).generateKeyPair();
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("this JVM lacks X25519", e);
        }
    }

    /** Returns the public key for {@code WorkerHello.tail_key}. */
    public ByteString publicKey() {
        return ByteString.copyFrom(keys.getPublic().getEncoded());
    }

    /**
     * Encrypts secrets to the ticket's tail key. If that key is malformed, the result is a message
     * that cannot be decrypted, so that the tail is replaced like one whose key is out of date.
     */
    static ByteString encrypt(TailSecrets secrets, SealedTicket ticket) {
        TailKey ephemeral = new TailKey();
        EncryptedTailSecrets.Builder wire =
                EncryptedTailSecrets.newBuilder().setEphemeralKey(ephemeral.publicKey());
        try {
            Cipher cipher =
                    cipher(
                            Cipher.ENCRYPT_MODE,
                            ephemeral.keys.getPrivate(),
                            ticket.ticket().tailKey(),
                            ticket);
            return wire.setCiphertext(ByteString.copyFrom(cipher.doFinal(secrets.toByteArray())))
                    .build()
                    .toByteString();
        } catch (GeneralSecurityException _) {
            return wire.build().toByteString();
        }
    }

    /** Returns empty if the message is damaged, or was encrypted for another key or ticket. */
    Optional<TailSecrets> decrypt(ByteString encrypted, SealedTicket ticket) {
        try {
            EncryptedTailSecrets wire = EncryptedTailSecrets.parseFrom(encrypted);
            Cipher cipher =
                    cipher(Cipher.DECRYPT_MODE, keys.getPrivate(), wire.getEphemeralKey(), ticket);
            return Optional.of(
                    TailSecrets.parseFrom(cipher.doFinal(wire.getCiphertext().toByteArray())));
        } catch (GeneralSecurityException | InvalidProtocolBufferException _) {
            return Optional.empty();
        }
    }

    private static Cipher cipher(int mode, PrivateKey own, ByteString peer, SealedTicket ticket)
            throws GeneralSecurityException {
        KeyAgreement agreement = KeyAgreement.getInstance(CURVE);
        agreement.init(own);
        agreement.doPhase(
                KeyFactory.getInstance(CURVE)
                        .generatePublic(new X509EncodedKeySpec(peer.toByteArray())),
                true);
        HKDFParameterSpec derivation =
                HKDFParameterSpec.ofExtract()
                        .addIKM(agreement.generateSecret())
                        .thenExpand(LABEL, KEY_BYTES);
        Cipher cipher = Cipher.getInstance("AES/GCM/NoPadding");
        cipher.init(mode, KDF.getInstance("HKDF-SHA256").deriveKey("AES", derivation), GCM);
        cipher.updateAAD(ticket.bytes());
        return cipher;
    }
}
