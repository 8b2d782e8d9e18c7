package coop.sahkar.coordinator.raft;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.zip.CRC32C;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.thirdparty.com.google.protobuf.CodedInputStream;
import org.jspecify.annotations.Nullable;

/**
 * The intact part of a Ratis log segment. A segment has a header, then entries, and then
 * preallocated zeros. An entry is a varint length, a protobuf message, and the CRC-32C of both.
 *
 * @param lastIndex the last intact entry; {@code firstIndex - 1} if there is none
 * @param lastTerm the term of that entry; 0 if there is none
 * @param hasConfiguration whether an intact entry lists the group's members
 */
record LogSegmentScan(
        Path file,
        long firstIndex,
        long lastIndex,
        long lastTerm,
        boolean hasConfiguration,
        int intactBytes,
        Tail tail) {
    static final Pattern NAME = Pattern.compile("log_(?:inprogress_)?(\\d{1,18})(?:-(\\d{1,18}))?");

    private static final byte[] HEADER = "RaftLog1".getBytes(StandardCharsets.US_ASCII);
    private static final int SECTOR_BYTES = 512;

    /** The protobuf tags of the two fields with which an entry begins. */
    private static final int TERM_TAG = 0x08;

    private static final int INDEX_TAG = 0x10;

    /** What follows the intact entries. */
    enum Tail {
        /** Nothing that Ratis reads. */
        CLEAN,
        /** An incomplete entry or header, and no valid entry after it. */
        TORN,
        /**
         * An unwritten sector before valid entries, as when a disk reorders one write's sectors.
         */
        HOLE,
        /**
         * A closed segment ends after a whole entry, before its name says: Ratis truncates, and
         * then renames.
         */
        UNRENAMED,
        /** Damage that no interrupted write explains. */
        CORRUPT
    }

    /** Scans a file whose name matches {@link #NAME}. */
    static LogSegmentScan of(Path file) throws IOException {
        MatchResult name =
                NAME.matcher(file.getFileName().toString()).results().findFirst().orElseThrow();
        boolean open = name.group(2) == null;
        long first = Long.parseLong(name.group(1));
        long end = open ? Long.MAX_VALUE : Long.parseLong(name.group(2));
        byte[] bytes = Files.readAllBytes(file);
        int offset = Arrays.equals(Arrays.copyOf(bytes, HEADER.length), HEADER) ? HEADER.length : 0;
        long last = first - 1;
        long term = 0;
        boolean hasConfiguration = false;
        while (offset > 0 && last < end) {
            Entry entry = entryAt(bytes, offset);
            if (entry == null || entry.message().getIndex() != last + 1) {
                break;
            }
            last++;
            term = entry.message().getTerm();
            hasConfiguration |= entry.message().hasConfigurationEntry();
            offset = entry.endOffset();
        }
        // A segment is synced before it is closed, so only an open one can be torn.
        Tail shortTail = offset == bytes.length && last >= first ? Tail.UNRENAMED : Tail.CORRUPT;
        Tail closedTail = last == end ? Tail.CLEAN : shortTail;
        return new LogSegmentScan(
                file,
                first,
                last,
                term,
                hasConfiguration,
                offset,
                open ? tailAt(bytes, offset) : closedTail);
    }

    private static Tail tailAt(byte[] bytes, int offset) {
        if (isZero(bytes, offset, bytes.length)) {
            return Tail.CLEAN;
        }
        for (int next = offset; next < bytes.length; next++) {
            if (entryAt(bytes, next) != null) {
                return hasUnwrittenSector(bytes, offset, next) ? Tail.HOLE : Tail.CORRUPT;
            }
        }
        return Tail.TORN;
    }

    /** The first sector may begin with older entries. */
    private static boolean hasUnwrittenSector(byte[] bytes, int from, int to) {
        for (int end = (from / SECTOR_BYTES + 1) * SECTOR_BYTES; end <= to; end += SECTOR_BYTES) {
            if (isZero(bytes, Math.max(from, end - SECTOR_BYTES), end)) {
                return true;
            }
        }
        return false;
    }

    private static boolean isZero(byte[] bytes, int from, int to) {
        for (int i = from; i < to; i++) {
            if (bytes[i] != 0) {
                return false;
            }
        }
        return true;
    }

    private record Entry(LogEntryProto message, int endOffset) {}

    /** Returns null unless a valid entry begins at the offset. */
    private static @Nullable Entry entryAt(byte[] bytes, int offset) {
        if (offset == bytes.length || bytes[offset] == 0) {
            return null;
        }
        try {
            CodedInputStream in =
                    CodedInputStream.newInstance(bytes, offset, bytes.length - offset);
            int length = in.readRawVarint32();
            int start = offset + in.getTotalBytesRead();
            if (length <= 0 || length > bytes.length - start - Integer.BYTES) {
                return null;
            }
            // Spares the search through a large torn entry most checksums. Index 0 is not encoded.
            if (offset != HEADER.length
                    && !(in.readRawByte() == TERM_TAG
                            && in.readRawVarint64() > 0
                            && in.readRawByte() == INDEX_TAG)) {
                return null;
            }
            CRC32C checksum = new CRC32C();
            checksum.update(bytes, offset, start + length - offset);
            return ByteBuffer.wrap(bytes).getInt(start + length) == (int) checksum.getValue()
                    ? new Entry(
                            LogEntryProto.parser().parseFrom(bytes, start, length),
                            start + length + Integer.BYTES)
                    : null;
        } catch (IOException _) {
            return null;
        }
    }
}
