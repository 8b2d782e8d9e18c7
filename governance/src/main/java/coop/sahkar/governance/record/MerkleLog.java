package coop.sahkar.governance.record;

import coop.sahkar.proto.record.Merkle;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Objects;

/**
 * An append-only list of text entries with the Merkle tree of RFC 9162. Immutable.
 *
 * <p>The log is a list of complete subtrees, one for each bit of its size. Appending merges the
 * smallest ones and shares all others, so every version of the replicated state holds its own log
 * at logarithmic cost.
 */
public final class MerkleLog {
    public static final MerkleLog EMPTY = new MerkleLog(List.of(), 0, 0);

    /** Largest first. */
    private final List<Node> subtrees;

    private final int size;
    private final long bytes;

    private MerkleLog(List<Node> subtrees, int size, long bytes) {
        this.subtrees = subtrees;
        this.size = size;
        this.bytes = bytes;
    }

    public MerkleLog append(String entry) {
        byte[] encoded = entry.getBytes(StandardCharsets.UTF_8);
        List<Node> next = new ArrayList<>(subtrees);
        Node node = new Leaf(encoded);
        while (!next.isEmpty() && next.getLast().size() == node.size()) {
            node = new Branch(next.removeLast(), node);
        }
        next.add(node);
        return new MerkleLog(List.copyOf(next), size + 1, bytes + encoded.length);
    }

    /** The number of entries. */
    public int size() {
        return size;
    }

    /** The total length of the entries in UTF-8. */
    public long bytes() {
        return bytes;
    }

    public String entry(int index) {
        return new String(((Leaf) subtree(index, 1)).entry, StandardCharsets.UTF_8);
    }

    /** Returns a read-only view of an entry's UTF-8 bytes, without copying them. */
    public ByteBuffer entryBytes(int index) {
        return ByteBuffer.wrap(((Leaf) subtree(index, 1)).entry).asReadOnlyBuffer();
    }

    /** Returns an entry's leaf hash in hex. */
    public String leafHash(int index) {
        return HexFormat.of().formatHex(subtree(index, 1).hash);
    }

    public byte[] rootHash() {
        return rootHash(size);
    }

    /** Returns the root hash that the log had at an earlier size. */
    public byte[] rootHash(int atSize) {
        Objects.checkFromToIndex(0, atSize, size);
        return atSize == 0 ? Merkle.emptyHash() : hash(0, atSize);
    }

    /**
     * Proves that the log at {@code fromSize} is a prefix of this one (RFC 9162, section 2.1.4.1).
     */
    public List<byte[]> consistencyProof(int fromSize) {
        Objects.checkFromToIndex(0, fromSize, size);
        List<byte[]> topDown = new ArrayList<>();
        int start = 0;
        int end = size;
        while (fromSize > 0 && fromSize < end) {
            int split = split(start, end);
            if (fromSize <= split) {
                topDown.add(hash(split, end));
                end = split;
            } else {
                topDown.add(hash(start, split));
                start = split;
            }
        }
        if (start > 0) {
            topDown.add(hash(start, end));
        }
        return topDown.reversed();
    }

    /** The hash of a range that is a node of the tree at some size. */
    private byte[] hash(int start, int end) {
        if (Integer.bitCount(end - start) == 1) {
            return subtree(start, end - start).hash.clone();
        }
        int split = split(start, end);
        return Merkle.nodeHash(hash(start, split), hash(split, end));
    }

    private static int split(int start, int end) {
        return start + Integer.highestOneBit(end - start - 1);
    }

    /** Finds a complete subtree; {@code leaves} is a power of two that divides {@code start}. */
    private Node subtree(int start, int leaves) {
        int offset = Objects.checkIndex(start, size);
        int position = 0;
        while (offset >= subtrees.get(position).size()) {
            offset -= subtrees.get(position++).size();
        }
        Node node = subtrees.get(position);
        while (node.size() > leaves && node instanceof Branch branch) {
            int half = branch.left.size();
            node = offset < half ? branch.left : branch.right;
            offset %= half;
        }
        return node;
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof MerkleLog that
                && size == that.size
                && Arrays.equals(rootHash(), that.rootHash());
    }

    @Override
    public int hashCode() {
        return Arrays.hashCode(rootHash());
    }

    @Override
    public String toString() {
        return size + " entries";
    }

    private abstract static sealed class Node {
        final byte[] hash;

        Node(byte[] hash) {
            this.hash = hash;
        }

        abstract int size();
    }

    private static final class Leaf extends Node {
        private final byte[] entry;

        Leaf(byte[] entry) {
            super(Merkle.leafHash(entry));
            this.entry = entry;
        }

        @Override
        int size() {
            return 1;
        }
    }

    private static final class Branch extends Node {
        private final Node left;
        private final Node right;
        private final int size;

        Branch(Node left, Node right) {
            super(Merkle.nodeHash(left.hash, right.hash));
            this.left = left;
            this.right = right;
            this.size = 2 * left.size();
        }

        @Override
        int size() {
            return size;
        }
    }
}
