package coop.sahkar.governance.record;

import coop.sahkar.proto.record.Merkle;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;

/**
 * The right edge of a Merkle tree: enough to append leaves and to compute the root. Immutable.
 *
 * @param size the number of leaves
 * @param hashes in hex, the roots of the complete subtrees, largest first; one for each bit of the
 *     size
 */
public record MerkleFrontier(int size, List<String> hashes) {
    public static final MerkleFrontier EMPTY = new MerkleFrontier(0, List.of());

    private static final HexFormat HEX = HexFormat.of();

    public MerkleFrontier {
        hashes = List.copyOf(hashes);
        if (size < 0
                || hashes.size() != Integer.bitCount(size)
                || hashes.stream().anyMatch(hash -> hash.length() != 2 * Merkle.HASH_BYTES)) {
            throw new IllegalArgumentException(
                    "these hashes are not the frontier of %s entries".formatted(size));
        }
    }

    public MerkleFrontier append(byte[] leafHash) {
        List<String> next = new ArrayList<>(hashes);
        byte[] hash = leafHash;
        for (int merges = Integer.numberOfTrailingZeros(size + 1); merges > 0; merges--) {
            hash = Merkle.nodeHash(HEX.parseHex(next.removeLast()), hash);
        }
        next.add(HEX.formatHex(hash));
        return new MerkleFrontier(size + 1, next);
    }

    public byte[] rootHash() {
        return hashes.reversed().stream()
                .map(HEX::parseHex)
                .reduce((right, left) -> Merkle.nodeHash(left, right))
                .orElseGet(Merkle::emptyHash);
    }
}
