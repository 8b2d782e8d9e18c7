package coop.sahkar.worker.ring;

import com.google.protobuf.CodedOutputStream;
import com.google.protobuf.MessageLite;
import coop.sahkar.proto.Limits;
import io.grpc.netty.shaded.io.netty.buffer.ByteBuf;
import io.grpc.netty.shaded.io.netty.buffer.Unpooled;
import java.io.IOException;
import java.nio.ByteBuffer;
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

    /** On the heap, so it needs no release. */
    private ByteBuf buffer = Unpooled.buffer(DEFAULT_CAPACITY);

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

    /** Adds received bytes. */
    public void append(ByteBuf bytes) {
        int count = bytes.readableBytes();
        if (!buffer.isReadable()
                && buffer.capacity() > DEFAULT_CAPACITY
                && count <= DEFAULT_CAPACITY) {
            buffer = Unpooled.buffer(DEFAULT_CAPACITY);
        } else if (!buffer.isWritable(count)) {
            buffer.discardReadBytes();
        }
        buffer.writeBytes(bytes);
    }

    /** The next complete message, or null if more bytes are needed. */
    public byte @Nullable [] next() throws LinkViolation {
        while (buffer.isReadable(HEADER_BYTES)) {
            int length = buffer.getInt(buffer.readerIndex());
            if (length < 0 || length > Limits.MAX_MESSAGE_BYTES) {
                throw new LinkViolation(
                        "A message of %s bytes was announced; at most %d are allowed."
                                .formatted(
                                        Integer.toUnsignedString(length),
                                        Limits.MAX_MESSAGE_BYTES));
            }
            if (!buffer.isReadable(HEADER_BYTES + length)) {
                return null;
            }
            buffer.skipBytes(HEADER_BYTES);
            if (length > 0) {
                byte[] message = new byte[length];
                buffer.readBytes(message);
                return message;
            }
        }
        return null;
    }

    /** Discards all buffered bytes. */
    void clear() {
        buffer.clear();
    }
}
