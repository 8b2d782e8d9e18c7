package coop.sahkar.model.store.fetch;

import coop.sahkar.model.store.piece.Cancellation;
import coop.sahkar.model.store.piece.Piece;
import coop.sahkar.model.store.piece.Source;
import coop.sahkar.model.store.piece.SourceException;
import coop.sahkar.model.store.piece.TensorCatalog;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Optional;

/**
 * Reads pieces that are already on this machine, for example in the shard of an overlapping span,
 * or in another version of the model.
 */
public final class LocalSource implements Source {
    private static final int BUFFER_BYTES = 1 << 20;

    private final TensorCatalog catalog;

    public LocalSource(TensorCatalog catalog) {
        this.catalog = catalog;
    }

    @Override
    public String address() {
        return "";
    }

    @Override
    public boolean isLocal() {
        return true;
    }

    @Override
    public void read(String modelId, Piece piece, long from, Sink sink, Cancellation cancellation)
            throws SourceException, IOException {
        Optional<TensorCatalog.Handle> found = catalog.findInAnyVersion(modelId, piece);
        if (found.isEmpty()) {
            throw missingPiece("it is not stored locally");
        }
        try (TensorCatalog.Handle handle = found.get()) {
            if (handle.bytes() != piece.bytes()) {
                throw missingPiece("the local copy has a different length");
            }
            copy(handle, from, sink, cancellation);
        }
    }

    private static void copy(
            TensorCatalog.Handle handle, long from, Sink sink, Cancellation cancellation)
            throws SourceException, IOException {
        ByteBuffer buffer = ByteBuffer.allocate(BUFFER_BYTES);
        for (long offset = from; offset < handle.bytes(); offset += buffer.limit()) {
            cancellation.throwIfCancelled();
            buffer.clear().limit((int) Math.min(BUFFER_BYTES, handle.bytes() - offset));
            try {
                handle.read(offset, buffer);
            } catch (IOException e) {
                throw new SourceException(
                        SourceException.Kind.UNUSABLE, "it cannot be read: " + e.getMessage(), e);
            }
            if (!sink.accept(buffer.flip())) {
                return;
            }
        }
    }

    private static SourceException missingPiece(String reason) {
        return new SourceException(SourceException.Kind.MISSING_PIECE, reason);
    }

    @Override
    public void close() {}
}
