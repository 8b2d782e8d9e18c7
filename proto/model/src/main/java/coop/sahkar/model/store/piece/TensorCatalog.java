package coop.sahkar.model.store.piece;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Optional;

/** The complete, verified model pieces available on this machine. Thread-safe. */
@FunctionalInterface
public interface TensorCatalog {
    /** An open piece. Its file is not evicted until the handle is closed. */
    interface Handle extends AutoCloseable {
        /** Length in bytes. */
        long bytes();

        /** Fills {@code destination} with the bytes starting at {@code offset}. */
        void read(long offset, ByteBuffer destination) throws IOException;

        @Override
        void close();
    }

    /**
     * Looks up and opens a piece.
     *
     * @param modelId {@code name@digest}
     * @param piece the tensor name, or {@link Piece#KEY_VALUES} for the key-value section
     */
    Optional<Handle> find(String modelId, String piece);

    /** Opens a piece of this model, or an equal piece of another model. */
    default Optional<Handle> findInAnyVersion(String modelId, Piece piece) {
        return find(modelId, piece.name());
    }
}
