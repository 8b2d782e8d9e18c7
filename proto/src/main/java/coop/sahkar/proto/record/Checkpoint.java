package coop.sahkar.proto.record;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.v1.SignedCheckpoint;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.Signature;
import java.security.spec.X509EncodedKeySpec;
import java.util.Base64;
import java.util.HexFormat;
import java.util.List;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;

/**
 * A coordinator's signed statement of the public record's size and root hash.
 *
 * @param poolId the leaf hash of the record's first entry, in hex
 * @param size the number of entries, at least 1
 * @param rootHash in hex
 * @param keyId the signer's key, which a {@code coordinator_key} entry publishes
 * @param signature Ed25519 over {@link #signedText}, in base64url without padding
 */
public record Checkpoint(String poolId, int size, String rootHash, String keyId, String signature) {
    private static final String ALGORITHM = "Ed25519";
    private static final String DOMAIN_SEPARATOR = "sahkar-checkpoint-1";
    private static final Pattern HASH = Pattern.compile("[0-9a-f]{64}");
    private static final Pattern KEY_ID = Pattern.compile("[0-9a-f]{16}");
    private static final Pattern SIGNATURE = Pattern.compile("[A-Za-z0-9_-]{86}");

    /**
     * Validates the format.
     *
     * @throws IllegalArgumentException if a field is malformed
     */
    public Checkpoint {
        if (size < 1
                || !HASH.matcher(poolId).matches()
                || !HASH.matcher(rootHash).matches()
                || !KEY_ID.matcher(keyId).matches()
                || !SIGNATURE.matcher(signature).matches()) {
            throw new IllegalArgumentException("the checkpoint is malformed");
        }
    }

    /**
     * Creates a checkpoint.
     *
     * @param signer returns the Ed25519 signature of its argument
     */
    public static Checkpoint sign(
            String poolId, int size, byte[] rootHash, String keyId, UnaryOperator<byte[]> signer) {
        String root = HexFormat.of().formatHex(rootHash);
        byte[] text = signedText(poolId, size, root).getBytes(StandardCharsets.US_ASCII);
        return new Checkpoint(poolId, size, root, keyId, encode(signer.apply(text)));
    }

    /**
     * Reads a checkpoint without verifying its signature.
     *
     * @throws IllegalArgumentException if a field is malformed
     */
    public static Checkpoint fromWire(SignedCheckpoint wire) {
        return new Checkpoint(
                wire.getPoolId(),
                wire.getSize(),
                HexFormat.of().formatHex(wire.getRootHash().toByteArray()),
                wire.getKeyId(),
                encode(wire.getSignature().toByteArray()));
    }

    public SignedCheckpoint toWire() {
        return SignedCheckpoint.newBuilder()
                .setPoolId(poolId)
                .setSize(size)
                .setRootHash(ByteString.copyFrom(HexFormat.of().parseHex(rootHash)))
                .setKeyId(keyId)
                .setSignature(ByteString.copyFrom(Base64.getUrlDecoder().decode(signature)))
                .build();
    }

    /** The signed text, the key's id and the signature, separated by spaces. */
    public String toLine() {
        return String.join(" ", signedText(), keyId, signature);
    }

    /**
     * Parses the result of {@link #toLine} without verifying its signature.
     *
     * @throws IllegalArgumentException if it is malformed
     */
    public static Checkpoint parse(String line) {
        String[] words = line.split(" ", -1);
        if (words.length != 6 || !words[0].equals(DOMAIN_SEPARATOR)) {
            throw new IllegalArgumentException("the checkpoint is malformed");
        }
        return new Checkpoint(words[1], Integer.parseInt(words[2]), words[3], words[4], words[5]);
    }

    /** The text that the coordinator signs. */
    public String signedText() {
        return signedText(poolId, size, rootHash);
    }

    private static String signedText(String poolId, int size, String rootHash) {
        return String.join(" ", DOMAIN_SEPARATOR, poolId, Integer.toString(size), rootHash);
    }

    /**
     * Verifies the signature.
     *
     * @param publicKey an Ed25519 key as X.509 SubjectPublicKeyInfo
     */
    public boolean isSignedBy(byte[] publicKey) {
        try {
            Signature verifier = Signature.getInstance(ALGORITHM);
            verifier.initVerify(
                    KeyFactory.getInstance(ALGORITHM)
                            .generatePublic(new X509EncodedKeySpec(publicKey)));
            verifier.update(signedText().getBytes(StandardCharsets.US_ASCII));
            return verifier.verify(Base64.getUrlDecoder().decode(signature));
        } catch (GeneralSecurityException invalid) {
            return false;
        }
    }

    /** Whether the proof shows that this record is the earlier one plus appended entries. */
    public boolean isConsistentWith(Checkpoint earlier, List<byte[]> proof) {
        return poolId.equals(earlier.poolId)
                && Merkle.isConsistent(
                        earlier.size,
                        HexFormat.of().parseHex(earlier.rootHash),
                        size,
                        HexFormat.of().parseHex(rootHash),
                        proof);
    }

    private static String encode(byte[] bytes) {
        return Base64.getUrlEncoder().withoutPadding().encodeToString(bytes);
    }
}
