package coop.sahkar.model.store.piece;

import java.io.IOException;
import java.nio.ByteBuffer;

/** A location from which model data can be downloaded. Thread-safe. */
public interface Source extends AutoCloseable {
    /** Receives downloaded bytes in order. */
    @FunctionalInterface
    interface Sink {
        /**
         * Receives the next chunk.
         *
         * @return false to stop the download
         */
        boolean accept(ByteBuffer bytes) throws IOException;
    }

    /** Returns the address as it appears in the model's source list; empty for the local store. */
    String address();

    /** Returns true for the local store, which is tried before any other source. */
    default boolean isLocal() {
        return false;
    }

    /**
     * Reads {@code piece} starting at byte {@code from}, blocking. Delivers exactly the remaining
     * bytes unless the sink stops the download.
     *
     * @throws SourceException if the source fails or sends the wrong number of bytes
     * @throws IOException if the sink throws it
     */
    void read(String modelId, Piece piece, long from, Sink sink, Cancellation cancellation)
            throws SourceException, IOException, InterruptedException;

    @Override
    void close();
}
