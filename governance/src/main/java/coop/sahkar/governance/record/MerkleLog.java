package coop.sahkar.governance.record;

import coop.sahkar.proto.record.Merkle;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.Comparator;
import java.util.HexFormat;
import java.util.List;
import java.util.Objects;
import java.util.OptionalInt;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * An append-only list of text entries with the Merkle tree of RFC 9162. Immutable.
 *
 * <p>The log is a list of complete subtrees, one for each bit of its size. Appending merges the
 * smallest ones and shares all others, so every version of the replicated state holds its own log
 * at logarithmic cost.
 *
 * <p>Sealing prunes the oldest entries from the tree, and leaves their Merkle frontier. The log
 * then holds only the unsealed entries and the few sealed ones that it was told to retain; {@link
 * RecordReader} reads the others.
 */
public final class MerkleLog {
    private static final HexFormat HEX = HexFormat.of();

    public static final MerkleLog EMPTY =
            new MerkleLog(List.of(), 0, 0, new Sealed(List.of(), "", new TreeMap<>()));

    /** Largest first. */
    private final List<Node> subtrees;

    private final int size;
    private final long bytes;
    private final Sealed sealed;

    /**
     * What remains of the sealed entries, besides their frontier.
     *
     * @param segments oldest first, without gaps
     * @param firstLeafHash in hex, the hash of entry 0, which names the pool; empty without
     *     segments
     * @param retained by index, the sealed entries that rules still read
     */
    public record Sealed(
            List<Segment> segments, String firstLeafHash, SortedMap<Integer, String> retained) {
        public Sealed {
            segments = List.copyOf(segments);
            retained = Collections.unmodifiableSortedMap(new TreeMap<>(retained));
        }
    }

    /** Looks up the hashes of complete subtrees. */
    @FunctionalInterface
    interface SubtreeHashes {
        /** The number of {@code leaves} is a power of two that divides {@code start}. */
        byte[] of(int start, int leaves);

        /** The hash of a range that is a node of the tree at some size. */
        default byte[] ofRange(int start, int end) {
            if (Integer.bitCount(end - start) == 1) {
                return of(start, end - start);
            }
            int split = split(start, end);
            return Merkle.nodeHash(ofRange(start, split), ofRange(split, end));
        }
    }

    private MerkleLog(List<Node> subtrees, int size, long bytes, Sealed sealed) {
        this.subtrees = subtrees;
        this.size = size;
        this.bytes = bytes;
        this.sealed = sealed;
    }

    /**
     * Recreates a log whose entries are all sealed.
     *
     * @param frontier as {@link #sealedFrontier} returned it
     */
    public static MerkleLog of(Sealed sealed, List<String> frontier) {
        int size = sealed.segments().isEmpty() ? 0 : sealed.segments().getLast().end();
        List<Node> subtrees = new ArrayList<>();
        int remaining = size;
        for (String hash : new MerkleFrontier(size, frontier).hashes()) {
            subtrees.add(new Pruned(HEX.parseHex(hash), Integer.highestOneBit(remaining)));
            remaining -= subtrees.getLast().size();
        }
        return new MerkleLog(List.copyOf(subtrees), size, entryBytes(sealed), sealed);
    }

    public MerkleLog append(String entry) {
        return append(entry.getBytes(StandardCharsets.UTF_8));
    }

    /** Appends an entry in UTF-8 without copying it; the caller must not modify it later. */
    public MerkleLog append(byte[] encoded) {
        List<Node> next = new ArrayList<>(subtrees);
        Node node = new Leaf(encoded);
        while (!next.isEmpty() && next.getLast().size() == node.size()) {
            node = new Branch(next.removeLast(), node);
        }
        next.add(node);
        return new MerkleLog(List.copyOf(next), size + 1, bytes + encoded.length, sealed);
    }

    /** The number of entries, including sealed ones. */
    public int size() {
        return size;
    }

    /** The total length of the entries in UTF-8, including sealed ones. */
    public long bytes() {
        return bytes;
    }

    public Sealed sealed() {
        return sealed;
    }

    /** The sealed segments, oldest first. */
    public List<Segment> segments() {
        return sealed.segments();
    }

    /** The number of sealed entries. */
    public int sealedSize() {
        return segments().isEmpty() ? 0 : segments().getLast().end();
    }

    /** The hashes of the sealed entries' {@link MerkleFrontier}. */
    public List<String> sealedFrontier() {
        List<String> hashes = new ArrayList<>();
        for (int start = 0; start < sealedSize(); ) {
            int leaves = Integer.highestOneBit(sealedSize() - start);
            hashes.add(HEX.formatHex(subtreeHash(start, leaves)));
            start += leaves;
        }
        return hashes;
    }

    /** Returns the end of the next segment of at least this size; empty if it is not full yet. */
    public OptionalInt nextSegmentEnd(int minBytes) {
        if (bytes - entryBytes(sealed) < minBytes) {
            return OptionalInt.empty();
        }
        int end = sealedSize();
        for (long total = 0; total < minBytes; end++) {
            total += entryBytes(end).remaining();
        }
        return OptionalInt.of(end);
    }

    /**
     * Seals the entries below {@code end} as one segment.
     *
     * @param retained replaces the retained entries
     */
    public MerkleLog seal(int end, SortedMap<Integer, String> retained) {
        Objects.checkFromToIndex(sealedSize() + 1, end, size);
        List<Node> pruned = new ArrayList<>();
        int start = 0;
        for (Node subtree : subtrees) {
            pruned.add(prune(subtree, end - start));
            start += subtree.size();
        }
        List<Segment> segments =
                Stream.concat(segments().stream(), Stream.of(SegmentFile.of(this, end).segment()))
                        .toList();
        return new MerkleLog(
                        List.copyOf(pruned),
                        size,
                        bytes,
                        new Sealed(segments, leafHash(0), new TreeMap<>()))
                .retain(retained);
    }

    /** Replaces the retained entries with those of the given ones that are sealed. */
    public MerkleLog retain(SortedMap<Integer, String> entries) {
        return new MerkleLog(
                subtrees,
                size,
                bytes,
                new Sealed(segments(), sealed.firstLeafHash(), entries.headMap(sealedSize())));
    }

    /** Whether an entry exists and is unsealed or retained. */
    public boolean holds(int index) {
        return (index >= sealedSize() && index < size) || sealed.retained().containsKey(index);
    }

    /** Returns an entry that this log {@linkplain #holds holds}. */
    public String entry(int index) {
        String retained = sealed.retained().get(index);
        return retained != null ? retained : new String(leaf(index).entry, StandardCharsets.UTF_8);
    }

    /** Returns a read-only view of an unsealed entry's UTF-8 bytes, without copying them. */
    public ByteBuffer entryBytes(int index) {
        return ByteBuffer.wrap(leaf(index).entry).asReadOnlyBuffer();
    }

    /** Returns, in hex, the leaf hash of entry 0 or of an entry that this log holds. */
    public String leafHash(int index) {
        if (index >= sealedSize()) {
            return HEX.formatHex(leaf(index).hash);
        }
        return index == 0
                ? sealed.firstLeafHash()
                : HEX.formatHex(Merkle.leafHash(entry(index).getBytes(StandardCharsets.UTF_8)));
    }

    public byte[] rootHash() {
        return rootHash(size);
    }

    /** Returns the root hash that the log had at an earlier size, not below the sealed one. */
    public byte[] rootHash(int atSize) {
        Objects.checkFromToIndex(sealedSize(), atSize, size);
        SubtreeHashes hashes = this::subtreeHash;
        return atSize == 0 ? Merkle.emptyHash() : hashes.ofRange(0, atSize);
    }

    /**
     * Proves that the log at {@code fromSize} is a prefix of this one (RFC 9162, section 2.1.4.1).
     */
    List<byte[]> consistencyProof(int fromSize, SubtreeHashes hashes) {
        Objects.checkFromToIndex(0, fromSize, size);
        List<byte[]> topDown = new ArrayList<>();
        int start = 0;
        int end = size;
        while (fromSize > 0 && fromSize < end) {
            int split = split(start, end);
            if (fromSize <= split) {
                topDown.add(hashes.ofRange(split, end));
                end = split;
            } else {
                topDown.add(hashes.ofRange(start, split));
                start = split;
            }
        }
        if (start > 0) {
            topDown.add(hashes.ofRange(start, end));
        }
        return topDown.reversed();
    }

    /** Looks hashes up in this log, and pruned ones elsewhere. */
    SubtreeHashes hashesOr(SubtreeHashes pruned) {
        return (start, leaves) -> {
            Node node = subtree(start, leaves);
            return node != null ? node.hash.clone() : pruned.of(start, leaves);
        };
    }

    /** The hash of a complete subtree that is not pruned. */
    byte[] subtreeHash(int start, int leaves) {
        return Objects.requireNonNull(subtree(start, leaves)).hash.clone();
    }

    /** Returns the segment that contains a sealed entry. */
    Segment segmentOf(int index) {
        Segment key = new Segment(Objects.checkIndex(index, sealedSize()), 0, 0, "");
        int found =
                Collections.binarySearch(segments(), key, Comparator.comparingInt(Segment::start));
        return segments().get(found >= 0 ? found : -found - 2);
    }

    static int split(int start, int end) {
        return start + Integer.highestOneBit(end - start - 1);
    }

    private static long entryBytes(Sealed sealed) {
        return sealed.segments().stream().mapToLong(Segment::entryBytes).sum();
    }

    private Leaf leaf(int index) {
        if (subtree(index, 1) instanceof Leaf leaf) {
            return leaf;
        }
        throw new IllegalArgumentException("entry %s is sealed".formatted(index));
    }

    /** Finds a complete subtree; null if it is inside a pruned one. */
    private @Nullable Node subtree(int start, int leaves) {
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
        return node.size() == leaves ? node : null;
    }

    /** Returns a subtree without its first leaves. */
    private static Node prune(Node node, int leaves) {
        if (leaves >= node.size()) {
            return new Pruned(node.hash, node.size());
        }
        return leaves > 0 && node instanceof Branch branch
                ? new Branch(
                        prune(branch.left, leaves),
                        prune(branch.right, leaves - branch.left.size()))
                : node;
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof MerkleLog that
                && size == that.size
                && sealed.equals(that.sealed)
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

    private static final class Pruned extends Node {
        private final int size;

        Pruned(byte[] hash, int size) {
            super(hash);
            this.size = size;
        }

        @Override
        int size() {
            return size;
        }
    }
}
