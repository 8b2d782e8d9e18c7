package coop.sahkar.governance.record;

import coop.sahkar.proto.Sha256;

/**
 * What the replicated state keeps of a sealed range of entries, which are in a {@link SegmentFile}.
 *
 * @param start the index of its first entry
 * @param end the index after its last entry
 * @param fileBytes the length of its file
 * @param checksum the SHA-256 of its file, in hex
 */
public record Segment(int start, int end, int fileBytes, String checksum) {
    /** Whether these bytes are this segment's file. */
    public boolean matches(byte[] file) {
        return file.length == fileBytes && Sha256.hexOf(file).equals(checksum);
    }

    /** The total length of its entries in UTF-8. */
    long entryBytes() {
        return (long) fileBytes - SegmentFile.entriesOffset(start, end);
    }

    @Override
    public String toString() {
        return "entries %s to %s".formatted(start, end - 1);
    }
}
