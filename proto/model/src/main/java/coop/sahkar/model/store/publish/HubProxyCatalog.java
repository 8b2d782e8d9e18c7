package coop.sahkar.model.store.publish;

import coop.sahkar.model.store.fetch.InMemoryTarget;
import coop.sahkar.model.store.fetch.PieceFetcher;
import coop.sahkar.model.store.piece.Cancellation;
import coop.sahkar.model.store.piece.Piece;
import coop.sahkar.model.store.piece.StoreException;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.ByteBuffer;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** Serves a model's pieces by fetching them from a hub on demand, without storing them. */
final class HubProxyCatalog implements ModelOrigin.ServedCatalog {
    /** Bytes fetched at a time for each reader. */
    private static final int BUFFER_BYTES = 4 << 20;

    private final String modelId;
    private final Map<String, Piece> pieces = new LinkedHashMap<>();
    private final PieceFetcher fetcher;

    HubProxyCatalog(String modelId, List<Piece> pieces, PieceFetcher fetcher) {
        this.modelId = modelId;
        pieces.forEach(piece -> this.pieces.put(piece.name(), piece));
        this.fetcher = fetcher;
    }

    @Override
    public Optional<Handle> find(String requestedModel, String requestedPiece) {
        Piece piece = pieces.get(requestedPiece);
        return piece == null || !requestedModel.equals(modelId)
                ? Optional.empty()
                : Optional.of(new ProxiedPiece(piece, fetcher));
    }

    @Override
    public void close() {
        // the fetcher is owned by the RemoteModel
    }

    /** A buffered reader of one piece, optimized for sequential reads. */
    private static final class ProxiedPiece implements Handle {
        private final Piece piece;
        private final PieceFetcher fetcher;
        private final Cancellation cancellation = new Cancellation();
        private byte[] buffer = new byte[0];
        private long bufferOffset;

        ProxiedPiece(Piece piece, PieceFetcher fetcher) {
            this.piece = piece;
            this.fetcher = fetcher;
        }

        @Override
        public long bytes() {
            return piece.bytes();
        }

        @Override
        public void read(long offset, ByteBuffer destination) throws IOException {
            long position = offset;
            while (destination.hasRemaining()) {
                if (position < bufferOffset || position >= bufferOffset + buffer.length) {
                    fetch(position);
                }
                int from = (int) (position - bufferOffset);
                int count = Math.min(destination.remaining(), buffer.length - from);
                destination.put(buffer, from, count);
                position += count;
            }
        }

        private void fetch(long from) throws IOException {
            long count = Math.min(BUFFER_BYTES, piece.bytes() - from);
            if (count <= 0) {
                throw new IllegalArgumentException("outside the piece");
            }
            InMemoryTarget target =
                    InMemoryTarget.of(piece.name(), piece.offset() + from, count, new byte[0]);
            try {
                fetcher.fetch(target, cancellation);
            } catch (StoreException e) {
                throw new IOException(e.getMessage(), e);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                throw new InterruptedIOException("interrupted while fetching from the hub");
            }
            buffer = target.bytes();
            bufferOffset = from;
        }

        @Override
        public void close() {
            cancellation.cancel();
        }
    }
}
