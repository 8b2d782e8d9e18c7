package coop.sahkar.worker.ring;

import com.google.protobuf.CodedOutputStream;
import com.google.protobuf.MessageLite;
import coop.sahkar.proto.Limits;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import org.jspecify.annotations.Nullable;

/**
 * Splits a link's byte stream into messages, each prefixed with a four-byte big-endian length. A
 * length of 0 is a keepalive. The buffer grows with the bytes received, never with a claimed
 * length. Not thread-safe.
 */
public final class MessageFramer {
    /** The size of the length prefix. */
    static final int HEADER_BYTES = Integer.BYTES;

    private static final int DEFAULT_CAPACITY = 64 * 1024;

    private byte[] buffer = new byte[DEFAULT_CAPACITY];
    private int readIndex;
    private int writeIndex;

    /**
     * Writes a length-prefixed message into {@code target}, which must be large enough.
     *
     * @param size the message's serialized size
     */
    public static void write(MessageLite message, int size, ByteBuffer target) {
        target.putInt(size);
        try {
            CodedOutputStream coded = CodedOutputStream.newInstance(target);
            message.writeTo(coded);
            coded.flush();
        } catch (IOException e) {
            throw new IllegalStateException("the message is larger than its declared size", e);
        }
    }

    /** Returns space for the next bytes; call {@link #commit} with the number written. */
    public ByteBuffer reserve(int count) {
        if (readIndex == writeIndex
                && buffer.length > DEFAULT_CAPACITY
                && count <= DEFAULT_CAPACITY) {
            buffer = new byte[DEFAULT_CAPACITY];
            readIndex = 0;
            writeIndex = 0;
        }
        if (buffer.length - writeIndex < count) {
            byte[] target =
                    writeIndex - readIndex + count > buffer.length
                            ? new byte[Math.max(2 * buffer.length, writeIndex - readIndex + count)]
                            : buffer;
            System.arraycopy(buffer, readIndex, target, 0, writeIndex - readIndex);
            writeIndex -= readIndex;
            readIndex = 0;
            buffer = target;
        }
        return ByteBuffer.wrap(buffer, writeIndex, count);
    }

    /** Marks this many reserved bytes as written. */
    public void commit(int count) {
        writeIndex += count;
    }

    /** The next complete message, or null if more bytes are needed. */
    public byte @Nullable [] next() throws LinkViolation {
        while (writeIndex - readIndex >= HEADER_BYTES) {
            int length = ByteBuffer.wrap(buffer, readIndex, HEADER_BYTES).getInt();
            if (length < 0 || length > Limits.MAX_MESSAGE_BYTES) {
                throw new LinkViolation(
                        "A message of %s bytes was announced; at most %d are allowed."
                                .formatted(
                                        Integer.toUnsignedString(length),
                                        Limits.MAX_MESSAGE_BYTES));
            }
            if (writeIndex - readIndex - HEADER_BYTES < length) {
                return null;
            }
            int begin = readIndex + HEADER_BYTES;
            readIndex = begin + length;
            if (length > 0) {
                return Arrays.copyOfRange(buffer, begin, readIndex);
            }
        }
        return null;
    }

    /** Discards all buffered bytes. */
    void clear() {
        readIndex = 0;
        writeIndex = 0;
    }
}
