package coop.sahkar.proto.record;

import coop.sahkar.proto.Sha256;
import java.security.MessageDigest;
import java.util.Arrays;
import java.util.List;

/**
 * The hashes and consistency proofs of a Merkle tree, as in RFC 9162, section 2.1, with SHA-256.
 */
public final class Merkle {
    public static final int HASH_BYTES = 32;

    private static final byte LEAF_PREFIX = 0;
    private static final byte NODE_PREFIX = 1;

    private Merkle() {}

    /** The root hash of a tree without leaves. */
    public static byte[] emptyHash() {
        return Sha256.newDigest().digest();
    }

    public static byte[] leafHash(byte[] entry) {
        MessageDigest digest = Sha256.newDigest();
        digest.update(LEAF_PREFIX);
        return digest.digest(entry);
    }

    public static byte[] nodeHash(byte[] left, byte[] right) {
        MessageDigest digest = Sha256.newDigest();
        digest.update(NODE_PREFIX);
        digest.update(left);
        return digest.digest(right);
    }

    /** Verifies a proof that the old tree is a prefix of the new one (section 2.1.4.2). */
    public static boolean isConsistent(
            int oldSize, byte[] oldRoot, int newSize, byte[] newRoot, List<byte[]> proof) {
        if (oldSize < 0 || oldSize > newSize) {
            return false;
        }
        if (oldSize == 0 || oldSize == newSize) {
            return proof.isEmpty()
                    && Arrays.equals(oldRoot, oldSize == newSize ? newRoot : emptyHash());
        }
        if (proof.isEmpty() || proof.stream().anyMatch(hash -> hash.length != HASH_BYTES)) {
            return false;
        }
        // The path starts at the old tree's last complete subtree. A proof omits it if it is the
        // whole old tree.
        int level = Integer.numberOfTrailingZeros(oldSize);
        int node = (oldSize - 1) >> level;
        int lastNode = (newSize - 1) >> level;
        int next = node == 0 ? 0 : 1;
        byte[] oldHash = node == 0 ? oldRoot : proof.get(0);
        byte[] newHash = oldHash;
        for (; lastNode > 0; node >>= 1, lastNode >>= 1) {
            boolean isRightChild = (node & 1) == 1;
            if (!isRightChild && node == lastNode) {
                continue;
            }
            if (next == proof.size()) {
                return false;
            }
            byte[] sibling = proof.get(next++);
            oldHash = isRightChild ? nodeHash(sibling, oldHash) : oldHash;
            newHash = isRightChild ? nodeHash(sibling, newHash) : nodeHash(newHash, sibling);
        }
        return next == proof.size()
                && Arrays.equals(oldHash, oldRoot)
                && Arrays.equals(newHash, newRoot);
    }
}
