package coop.sahkar.model.store.fetch;

import coop.sahkar.model.store.piece.Cancellation;
import coop.sahkar.model.store.piece.ChunkQueue;
import coop.sahkar.model.store.piece.Source;
import coop.sahkar.model.store.piece.SourceException;
import coop.sahkar.proto.time.Time;
import java.io.IOException;
import java.nio.ByteBuffer;

/** Copies one download from a transport's queue to a sink and checks its length. */
final class Download {
    private final Time time;
    private final ChunkQueue queue;
    private final Runnable requestNext;
    private final long stallMillis;

    /**
     * Creates a download that reads from {@code queue}.
     *
     * @param requestNext requests one more message from the transport
     */
    Download(ChunkQueue queue, Runnable requestNext, int stallMillis, Time time) {
        this.time = time;
        this.queue = queue;
        this.requestNext = requestNext;
        this.stallMillis = time.stretch(stallMillis);
    }

    /**
     * Copies bytes until the transport ends.
     *
     * @param expected the exact number of bytes expected
     * @return true if all bytes arrived; false if the sink stopped the download
     */
    boolean transfer(long expected, Source.Sink sink, Cancellation cancellation)
            throws SourceException, IOException, InterruptedException {
        long received = 0;
        for (ByteBuffer bytes = queue.next(stallMillis, time, cancellation);
                bytes != null;
                bytes = queue.next(stallMillis, time, cancellation)) {
            received += bytes.remaining();
            if (received > expected) {
                throw new SourceException(
                        SourceException.Kind.UNUSABLE, "it sent more bytes than requested");
            }
            if (!sink.accept(bytes)) {
                return false;
            }
            requestNext.run();
        }
        if (received < expected) {
            throw new SourceException(
                    SourceException.Kind.UNAVAILABLE,
                    "it ended after %d of %d bytes".formatted(received, expected));
        }
        return true;
    }
}
