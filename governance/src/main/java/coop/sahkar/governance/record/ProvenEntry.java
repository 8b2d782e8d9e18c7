package coop.sahkar.governance.record;

import coop.sahkar.proto.record.Merkle;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;

/**
 * An entry with its inclusion proof (RFC 9162, section 2.1.3). A command carries one to give a rule
 * a sealed entry, since rules never read files.
 *
 * @param size the size of the record that the proof is for
 * @param path in hex, the hashes of the siblings from the root down to the leaf
 */
public record ProvenEntry(int index, String text, int size, List<String> path) {
    public ProvenEntry {
        path = List.copyOf(path);
    }

    /** Whether the proof holds. It does not once the record is sealed beyond the proof's size. */
    public boolean isIn(MerkleLog record) {
        return index >= 0
                && index < size
                && size >= record.sealedSize()
                && size <= record.size()
                && path.stream().allMatch(hash -> hash.matches("[0-9a-f]{64}"))
                && Arrays.equals(hash(0, size, 0), record.rootHash(size));
    }

    /** The hash of a range that contains the entry; no bytes if the path has the wrong length. */
    private byte[] hash(int start, int end, int depth) {
        if (end - start == 1 || depth == path.size()) {
            return end - start == 1 && depth == path.size()
                    ? Merkle.leafHash(text.getBytes(StandardCharsets.UTF_8))
                    : new byte[0];
        }
        int split = MerkleLog.split(start, end);
        byte[] sibling = HexFormat.of().parseHex(path.get(depth));
        return index < split
                ? Merkle.nodeHash(hash(start, split, depth + 1), sibling)
                : Merkle.nodeHash(sibling, hash(split, end, depth + 1));
    }
}
