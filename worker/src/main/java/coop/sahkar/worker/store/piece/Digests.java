package coop.sahkar.worker.store.piece;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;

/** SHA-256 helpers for file ranges. */
public final class Digests {
    private static final int BUFFER_BYTES = 1 << 20;

    private Digests() {}

    public static MessageDigest sha256() {
        try {
            return MessageDigest.getInstance("SHA-256");
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException("every Java platform has SHA-256", e);
        }
    }

    public static String hex(MessageDigest digest) {
        return HexFormat.of().formatHex(digest.digest());
    }

    /**
     * Feeds a range of a file to {@code digest}.
     *
     * @return the number of bytes read; less than {@code bytes} if the file ends early
     */
    public static long update(
            MessageDigest digest,
            FileChannel channel,
            long position,
            long bytes,
            Cancellation cancellation)
            throws IOException {
        ByteBuffer buffer = ByteBuffer.allocate((int) Math.min(BUFFER_BYTES, Math.max(1, bytes)));
        long done = 0;
        while (done < bytes) {
            cancellation.throwIfCancelled();
            buffer.clear().limit((int) Math.min(buffer.capacity(), bytes - done));
            int count = channel.read(buffer, position + done);
            if (count < 0) {
                break;
            }
            digest.update(buffer.flip());
            done += count;
        }
        return done;
    }
}
