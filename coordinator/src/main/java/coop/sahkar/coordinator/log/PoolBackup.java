package coop.sahkar.coordinator.log;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.proto.Sha256;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.util.Arrays;

/**
 * The backup file format for the replicated state: a magic line, a line with the SHA-256 checksum
 * of the rest, and a snapshot.
 */
public final class PoolBackup {
    private static final String FIRST_LINE = "sahkar pool backup 1\n";
    private static final int CHECKSUM_CHARS = 64;
    private static final int HEADER_BYTES = FIRST_LINE.length() + CHECKSUM_CHARS + 1;

    private PoolBackup() {}

    /** Returns the contents of a backup file for the state. */
    public static byte[] write(PoolState state) {
        byte[] snapshot = SnapshotCodec.write(state);
        byte[] header = header(snapshot, 0);
        byte[] file = Arrays.copyOf(header, header.length + snapshot.length);
        System.arraycopy(snapshot, 0, file, header.length, snapshot.length);
        return file;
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
