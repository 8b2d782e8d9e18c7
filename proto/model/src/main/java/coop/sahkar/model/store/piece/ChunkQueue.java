package coop.sahkar.model.store.piece;

import coop.sahkar.proto.time.Time;
import java.nio.ByteBuffer;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Passes the chunks of one download from the transport thread to the writing thread. The consumer
 * requests one message for each that it takes, so the queue never holds more than {@link
 * #CAPACITY}.
 */
public final class ChunkQueue {
    /** Maximum messages in flight. */
    public static final int CAPACITY = 4;

    private static final int CANCELLATION_POLL_MILLIS = 100;

    private sealed interface Item {}

    private record Bytes(ByteBuffer bytes) implements Item {}

    private record End(@Nullable SourceException failure) implements Item {}

    private final BlockingQueue<Item> items = new ArrayBlockingQueue<>(CAPACITY + 2);

    /** Called by the transport with the next chunk. */
    public void add(ByteBuffer bytes) {
        put(new Bytes(bytes));
    }

    /** Called by the transport at the end of the stream. */
    public void complete() {
        put(new End(null));
    }

    /** Called by the transport on failure. */
    public void fail(SourceException failure) {
        put(new End(failure));
    }

    private void put(Item item) {
        if (!items.offer(item) && item instanceof Bytes) {
            items.clear();
            items.add(
                    new End(
                            new SourceException(
                                    SourceException.Kind.UNUSABLE,
                                    "it sent more bytes than requested")));
        }
    }

    /**
     * Returns the next chunk, or null at the end of the stream.
     *
     * @throws SourceException if the transport failed or was silent for {@code stallMillis}
     */
    public @Nullable ByteBuffer next(long stallMillis, Time time, Cancellation cancellation)
            throws SourceException, InterruptedException {
        long deadline = time.nanoTime() + TimeUnit.MILLISECONDS.toNanos(stallMillis);
        while (time.nanoTime() - deadline < 0) {
            cancellation.throwIfCancelled();
            Item item = items.poll(CANCELLATION_POLL_MILLIS, TimeUnit.MILLISECONDS);
            switch (item) {
                case null -> {}
                case Bytes(ByteBuffer bytes) -> {
                    return bytes;
                }
                case End(SourceException failure) -> {
                    if (failure != null) {
                        throw failure;
                    }
                    return null;
                }
            }
        }
        throw new SourceException(
                SourceException.Kind.UNAVAILABLE,
                "it sent no byte for %d seconds".formatted(Math.max(1, stallMillis / 1000)));
    }
}
