package coop.sahkar.coordinator.log;

import com.google.protobuf.InvalidProtocolBufferException;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.governance.record.MissingSegmentException;
import coop.sahkar.governance.record.Segment;
import coop.sahkar.governance.record.SegmentFile;
import coop.sahkar.governance.record.SegmentSource;
import coop.sahkar.proto.Sha256;
import coop.sahkar.proto.v1.PoolSnapshot;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.security.DigestInputStream;
import java.security.DigestOutputStream;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * A backup of the replicated state and the record's sealed segments, which is written and read as a
 * stream.
 *
 * <p>A file has a magic line, a line with the SHA-256 checksum of the snapshot, and a snapshot with
 * the time of the backup. Format 2, for a record with segments, prefixes the snapshot with its
 * length. Each segment then follows as the byte 1 and its file, or as the byte 0 if no coordinator
 * had it. The snapshot holds the segments' lengths and checksums.
 *
 * @param madeAtMillis Unix time; 0 if an older release made the backup
 */
public record PoolBackup(PoolState state, long madeAtMillis) {
    private static final String FORMAT_1 = "sahkar pool backup 1\n";
    private static final String FORMAT_2 = "sahkar pool backup 2\n";
    private static final int CHECKSUM_LINE_CHARS = 65;

    /** Receives a backup's segments as they are read. */
    @FunctionalInterface
    public interface SegmentSink {
        void accept(SegmentFile file) throws IOException;
    }

    /** Returns the contents of a backup file for a state without sealed segments. */
    public static byte[] write(PoolState state, long nowMillis) {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        try {
            requireComplete(new PoolBackup(state, nowMillis).writeTo(out, SegmentSource.NONE));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return out.toByteArray();
    }

    /** Throws {@link MissingSegmentException} if any segment is missing. */
    public static void requireComplete(List<Segment> missing) {
        if (!missing.isEmpty()) {
            throw new MissingSegmentException(missing.getFirst());
        }
    }

    /** The approximate length of the file. */
    public long estimatedBytes() {
        return SnapshotCodec.toMessage(state).getSerializedSize()
                + segments().stream().mapToLong(Segment::fileBytes).sum();
    }

    /**
     * Writes the file. A lost segment does not prevent a backup of everything else.
     *
     * @return the segments that the file lacks
     */
    public List<Segment> writeTo(OutputStream out, SegmentSource source) throws IOException {
        PoolSnapshot snapshot =
                SnapshotCodec.toMessage(state).toBuilder().setBackupAtMillis(madeAtMillis).build();
        MessageDigest digest = Sha256.newDigest();
        write(snapshot, new DigestOutputStream(OutputStream.nullOutputStream(), digest));
        String header = (segments().isEmpty() ? FORMAT_1 : FORMAT_2) + Sha256.hex(digest) + "\n";
        out.write(header.getBytes(StandardCharsets.US_ASCII));
        write(snapshot, out);
        List<Segment> missing = new ArrayList<>();
        for (Segment segment : segments()) {
            Optional<SegmentFile> file = source.read(segment);
            out.write(file.isPresent() ? 1 : 0);
            if (file.isPresent()) {
                out.write(file.get().bytes());
            } else {
                missing.add(segment);
            }
        }
        return missing;
    }

    private void write(PoolSnapshot snapshot, OutputStream out) throws IOException {
        if (segments().isEmpty()) {
            snapshot.writeTo(out);
        } else {
            snapshot.writeDelimitedTo(out);
        }
    }

    /** Parses and verifies a whole backup file, and returns its state. */
    public static PoolState read(byte[] file) {
        InputStream in = new ByteArrayInputStream(file);
        try {
            PoolBackup backup = readState(in);
            requireComplete(backup.readSegments(in, _ -> {}));
            return backup.state();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /**
     * Reads a backup file up to its segments.
     *
     * @throws LogFormatException if the file is not a backup, is corrupt or comes from a newer
     *     release
     */
    public static PoolBackup readState(InputStream in) throws IOException {
        String format = readText(in, FORMAT_1.length());
        String checksum = readText(in, CHECKSUM_LINE_CHARS);
        if (!format.equals(FORMAT_1) && !format.equals(FORMAT_2)) {
            throw new LogFormatException(
                    "this file is not a pool backup that this release can read");
        }
        MessageDigest digest = Sha256.newDigest();
        PoolSnapshot.Builder snapshot = PoolSnapshot.newBuilder();
        try {
            if (format.equals(FORMAT_1)) {
                snapshot.mergeFrom(new DigestInputStream(in, digest));
            } else {
                snapshot.mergeDelimitedFrom(new DigestInputStream(in, digest));
            }
        } catch (InvalidProtocolBufferException _) {
            throw damaged();
        }
        if (!checksum.equals(Sha256.hex(digest) + "\n")) {
            throw damaged();
        }
        return new PoolBackup(SnapshotCodec.read(snapshot), snapshot.getBackupAtMillis());
    }

    /**
     * Reads the rest of the file after {@link #readState}.
     *
     * @return the segments that the file lacks
     * @throws LogFormatException if the file is corrupt
     */
    public List<Segment> readSegments(InputStream in, SegmentSink sink) throws IOException {
        List<Segment> missing = new ArrayList<>();
        for (Segment segment : segments()) {
            if (in.read() == 0) {
                missing.add(segment);
                continue;
            }
            byte[] file = in.readNBytes(segment.fileBytes());
            if (!segment.matches(file)) {
                throw damaged();
            }
            sink.accept(new SegmentFile(segment, file));
        }
        if (in.read() >= 0) {
            throw damaged();
        }
        return missing;
    }

    /** Describes what an incomplete backup lacks, and what to do. */
    public static String describeMissing(List<Segment> missing) {
        return ("lacks %s of the public record's segments, starting with %s; keep older backups,"
                        + " and run 'sahkar doctor'")
                .formatted(missing.size(), missing.getFirst());
    }

    private List<Segment> segments() {
        return state.governance().record().segments();
    }

    private static String readText(InputStream in, int length) throws IOException {
        return new String(in.readNBytes(length), StandardCharsets.US_ASCII);
    }

    private static LogFormatException damaged() {
        return new LogFormatException(
                "the backup is damaged: its checksum does not match its content");
    }
}
