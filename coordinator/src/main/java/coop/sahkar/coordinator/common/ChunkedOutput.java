package coop.sahkar.coordinator.common;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.util.Arrays;

/** Turns a byte stream into network messages. Not thread-safe. */
public final class ChunkedOutput extends OutputStream {
    /** A receiver that takes no chunk for this long is given up. */
    public static final int STALL_TIMEOUT_SECONDS = 300;

    private static final int CHUNK_BYTES = 512 * 1024;

    private final Sink sink;
    private final ByteBuffer buffer = ByteBuffer.allocate(CHUNK_BYTES);

    /** Sends one chunk, and blocks while the receiver is behind. */
    @FunctionalInterface
    public interface Sink {
        void send(byte[] chunk) throws IOException, InterruptedException;
    }

    public ChunkedOutput(Sink sink) {
        this.sink = sink;
    }

    @Override
    public void write(int value) throws IOException {
        write(new byte[] {(byte) value}, 0, 1);
    }

    @Override
    public void write(byte[] bytes, int offset, int length) throws IOException {
        for (int done = 0; done < length; ) {
            int count = Math.min(length - done, buffer.remaining());
            buffer.put(bytes, offset + done, count);
            done += count;
            if (!buffer.hasRemaining()) {
                flush();
            }
        }
    }

    @Override
    public void flush() throws IOException {
        try {
            if (buffer.position() > 0) {
                sink.send(Arrays.copyOf(buffer.array(), buffer.position()));
                buffer.clear();
            }
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException();
        }
    }
}
