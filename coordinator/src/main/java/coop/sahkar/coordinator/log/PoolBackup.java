package coop.sahkar.coordinator.log;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.WireFormat;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.proto.Sha256;
import coop.sahkar.proto.v1.PoolSnapshot;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.util.Arrays;

/**
 * The backup file format for the replicated state: a magic line, a line with the SHA-256 checksum
 * of the rest, and a snapshot with the time of the backup.
 */
public final class PoolBackup {
    private static final String FIRST_LINE = "sahkar pool backup 1\n";
    private static final int CHECKSUM_CHARS = 64;
    private static final int HEADER_BYTES = FIRST_LINE.length() + CHECKSUM_CHARS + 1;

    private PoolBackup() {}

    /** Returns the contents of a backup file for the state. */
    public static byte[] write(PoolState state, long nowMillis) {
        // Concatenated protobuf messages parse as one.
        byte[] time = PoolSnapshot.newBuilder().setBackupAtMillis(nowMillis).build().toByteArray();
        byte[] snapshot = SnapshotCodec.write(state);
        byte[] file = new byte[HEADER_BYTES + time.length + snapshot.length];
        ByteBuffer.wrap(file)
                .position(HEADER_BYTES)
                .put(time)
                .put(snapshot)
                .put(0, header(file, HEADER_BYTES));
        return file;
    }

    /** Returns when a file that {@link #read} accepts was made; 0 if an older release made it. */
    public static long madeAtMillis(byte[] file) throws IOException {
        CodedInputStream in =
                CodedInputStream.newInstance(file, HEADER_BYTES, file.length - HEADER_BYTES);
        return WireFormat.getTagFieldNumber(in.readTag())
                        == PoolSnapshot.BACKUP_AT_MILLIS_FIELD_NUMBER
                ? in.readUInt64()
                : 0;
    }

    /**
     * Parses a backup file.
     *
     * @throws LogFormatException if the file is not a backup, is corrupt or comes from a newer
     *     release
     */
    public static PoolState read(byte[] file) {
        if (file.length < HEADER_BYTES || !firstLine(file).equals(FIRST_LINE)) {
            throw new LogFormatException(
                    "this file is not a pool backup that this release can read");
        }

        if (!Arrays.equals(header(file, HEADER_BYTES), Arrays.copyOf(file, HEADER_BYTES))) {
            throw new LogFormatException(
                    "the backup is damaged: its checksum does not match its content");
        }
        try {
            return SnapshotCodec.read(
                    new ByteArrayInputStream(file, HEADER_BYTES, file.length - HEADER_BYTES));
        } catch (IOException e) {
            throw new LogFormatException("the backup cannot be read: " + e.getMessage());
        }
    }

    private static String firstLine(byte[] file) {
        return new String(file, 0, FIRST_LINE.length(), StandardCharsets.US_ASCII);
    }

    private static byte[] header(byte[] bytes, int snapshotOffset) {
        MessageDigest digest = Sha256.newDigest();
        digest.update(bytes, snapshotOffset, bytes.length - snapshotOffset);
        String checksum = Sha256.hex(digest);
        return (FIRST_LINE + checksum + "\n").getBytes(StandardCharsets.US_ASCII);
    }
}
