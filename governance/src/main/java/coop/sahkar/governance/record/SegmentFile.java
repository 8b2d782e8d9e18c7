package coop.sahkar.governance.record;

import coop.sahkar.proto.Sha256;
import coop.sahkar.proto.record.Merkle;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Objects;

/**
 * The content of a sealed segment. Every coordinator must produce the same bytes, since the
 * replicated state holds their checksum.
 *
 * <ol>
 *   <li>The line {@code sahkar record segment 1}.
 *   <li>For each entry, its leaf hash and then the hashes of the subtrees that it completes,
 *       smallest first. A proof thus reads single hashes at known offsets, as in Go's {@code tlog}.
 *   <li>For each entry, its offset in the file, and then the file's length; big-endian, 32 bits.
 *   <li>The entries in UTF-8.
 * </ol>
 */
public final class SegmentFile {
    private static final byte[] FIRST_LINE =
            "sahkar record segment 1\n".getBytes(StandardCharsets.US_ASCII);

    private final Segment segment;
    private final byte[] bytes;

    /** Wraps bytes that {@link Segment#matches} has accepted, without copying them. */
    public SegmentFile(Segment segment, byte[] bytes) {
        this.segment = segment;
        this.bytes = bytes;
    }

    /** Encodes a record's oldest unsealed entries, up to the index {@code end}. */
    public static SegmentFile of(MerkleLog record, int end) {
        int start = record.sealedSize();
        int offset = entriesOffset(start, end);
        int length = offset;
        for (int i = start; i < end; i++) {
            length = Math.addExact(length, record.entryBytes(i).remaining());
        }
        ByteBuffer file = ByteBuffer.allocate(length).put(FIRST_LINE);
        for (int size = start + 1; size <= end; size++) {
            for (int leaves = 1; leaves <= Integer.lowestOneBit(size); leaves *= 2) {
                file.put(record.subtreeHash(size - leaves, leaves));
            }
        }
        for (int i = start; i < end; i++) {
            file.putInt(offset);
            offset += record.entryBytes(i).remaining();
        }
        file.putInt(offset);
        for (int i = start; i < end; i++) {
            file.put(record.entryBytes(i));
        }
        return new SegmentFile(
                new Segment(start, end, length, Sha256.hexOf(file.array())), file.array());
    }

    public Segment segment() {
        return segment;
    }

    /** The file's content, which the caller must not modify. */
    public byte[] bytes() {
        return bytes;
    }

    /** Returns an entry by its index in the record. */
    String entry(int index) {
        int position = Objects.checkIndex(index - segment.start(), segment.end() - segment.start());
        int at = leafOffset(segment.start(), segment.end()) + position * Integer.BYTES;
        ByteBuffer file = ByteBuffer.wrap(bytes);
        int from = file.getInt(at);
        return new String(
                bytes, from, file.getInt(at + Integer.BYTES) - from, StandardCharsets.UTF_8);
    }

    byte[] hashAt(int offset) {
        return Arrays.copyOfRange(bytes, offset, offset + Merkle.HASH_BYTES);
    }

    /** The offset of a complete subtree's hash in the segment that holds its last leaf. */
    static int hashOffset(Segment segment, int start, int leaves) {
        return leafOffset(segment.start(), start + leaves - 1)
                + Integer.numberOfTrailingZeros(leaves) * Merkle.HASH_BYTES;
    }

    static int entriesOffset(int start, int end) {
        return leafOffset(start, end) + (end - start + 1) * Integer.BYTES;
    }

    /** The first n leaves complete 2n - bitCount(n) subtrees. */
    private static int leafOffset(int start, int index) {
        int hashes = 2 * (index - start) - Integer.bitCount(index) + Integer.bitCount(start);
        return FIRST_LINE.length + hashes * Merkle.HASH_BYTES;
    }
}
