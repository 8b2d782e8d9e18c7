package coop.sahkar.model.store.piece;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.security.MessageDigest;

/** Hashes ranges of a file. */
public final class Digests {
    private static final int BUFFER_BYTES = 1 << 20;

    private Digests() {}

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
