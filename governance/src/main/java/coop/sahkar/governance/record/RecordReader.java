package coop.sahkar.governance.record;

import coop.sahkar.governance.record.MerkleLog.SubtreeHashes;
import coop.sahkar.proto.record.Merkle;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Reads one version of the whole record, including its sealed segments. A method that needs an
 * unavailable segment throws {@link MissingSegmentException}. Not thread-safe.
 */
public final class RecordReader {
    private final MerkleLog record;
    private final SegmentSource segments;
    private @Nullable SegmentFile lastRead;

    public RecordReader(MerkleLog record, SegmentSource segments) {
        this.record = record;
        this.segments = segments;
    }

    public int size() {
        return record.size();
    }

    public String entry(int index) {
        return record.holds(index) ? record.entry(index) : fileWith(index).entry(index);
    }

    /**
     * Proves that the record at {@code fromSize} is a prefix of this one. It reads single hashes,
     * and whole segments only if those do not lead to the root: a wrong proof would raise an alarm.
     */
    public List<byte[]> consistencyProof(int fromSize) {
        SubtreeHashes unverified = record.hashesOr(this::readUnverifiedHash);
        List<byte[]> proof = record.consistencyProof(fromSize, unverified);
        return fromSize == 0
                        || Merkle.isConsistent(
                                fromSize,
                                unverified.ofRange(0, fromSize),
                                record.size(),
                                record.rootHash(),
                                proof)
                ? proof
                : record.consistencyProof(fromSize, record.hashesOr(this::readHash));
    }

    /** Returns an entry with its inclusion proof. */
    public ProvenEntry prove(int index) {
        ProvenEntry proven = prove(index, record.hashesOr(this::readUnverifiedHash));
        return proven.isIn(record) ? proven : prove(index, record.hashesOr(this::readHash));
    }

    private ProvenEntry prove(int index, SubtreeHashes hashes) {
        List<String> path = new ArrayList<>();
        int start = 0;
        int end = record.size();
        while (end - start > 1) {
            int split = MerkleLog.split(start, end);
            if (index < split) {
                path.add(HexFormat.of().formatHex(hashes.ofRange(split, end)));
                end = split;
            } else {
                path.add(HexFormat.of().formatHex(hashes.ofRange(start, split)));
                start = split;
            }
        }
        return new ProvenEntry(index, entry(index), record.size(), path);
    }

    private byte[] readUnverifiedHash(int start, int leaves) {
        Segment segment = record.segmentOf(start + leaves - 1);
        return segments.readHash(segment, SegmentFile.hashOffset(segment, start, leaves))
                .orElseThrow(() -> new MissingSegmentException(segment));
    }

    private byte[] readHash(int start, int leaves) {
        SegmentFile file = fileWith(start + leaves - 1);
        return file.hashAt(SegmentFile.hashOffset(file.segment(), start, leaves));
    }

    private SegmentFile fileWith(int index) {
        Segment segment = record.segmentOf(index);
        if (lastRead == null || !lastRead.segment().equals(segment)) {
            lastRead =
                    segments.read(segment).orElseThrow(() -> new MissingSegmentException(segment));
        }
        return lastRead;
    }
}
