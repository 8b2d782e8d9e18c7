package coop.sahkar.governance.record;

import java.util.List;
import java.util.Optional;

/** Provides the files of sealed segments. May block. Thread-safe. */
public interface SegmentSource {
    /** For a log in memory, which seals nothing. */
    SegmentSource NONE = _ -> Optional.empty();

    /** Returns a segment whose checksum was verified; empty if no intact copy is available. */
    Optional<SegmentFile> read(Segment segment);

    /** Reads the hash at an offset of a segment's file, possibly without verifying the file. */
    default Optional<byte[]> readHash(Segment segment, int offset) {
        return read(segment).map(file -> file.hashAt(offset));
    }

    /** Returns those of a record's segments that are known to be absent or damaged here. */
    default List<Segment> missing(MerkleLog record) {
        return List.of();
    }
}
