package coop.sahkar.worker.store;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.ByteBuffer;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** Pieces of a model that are fetched from a hub when somebody asks for them, and not kept. */
final class HubProxyCatalog implements ModelOrigin.ServedCatalog {
    /** What is fetched at once for each who asks. */
    private static final int STRETCH_BYTES = 4 << 20;

    private final String modelId;
    private final Map<String, Piece> pieces = new LinkedHashMap<>();
    private final PieceFetcher fetcher;

    HubProxyCatalog(String modelId, List<Piece> pieces, PieceFetcher fetcher) {
        this.modelId = modelId;
        pieces.forEach(piece -> this.pieces.put(piece.name(), piece));
        this.fetcher = fetcher;
    }

    @Override
    public Optional<Handle> find(String wantedModel, String wantedPiece) {
        Piece piece = pieces.get(wantedPiece);
        return piece == null || !wantedModel.equals(modelId)
                ? Optional.empty()
                : Optional.of(new ProxiedPiece(piece, fetcher));
    }

    @Override
    public void close() {
        // the fetcher belongs to the model
    }

    /** One who reads a piece, mostly from its beginning to its end. */
    private static final class ProxiedPiece implements Handle {
        private final Piece piece;
        private final PieceFetcher fetcher;
        private final Cancellation over = new Cancellation();
        private byte[] stretch = new byte[0];
        private long start;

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
            long at = offset;
            while (destination.hasRemaining()) {
                if (at < start || at >= start + stretch.length) {
                    fetch(at);
                }
                int from = (int) (at - start);
                int count = Math.min(destination.remaining(), stretch.length - from);
                destination.put(stretch, from, count);
                at += count;
            }
        }

        private void fetch(long from) throws IOException {
            long count = Math.min(STRETCH_BYTES, piece.bytes() - from);
            if (count <= 0) {
                throw new IllegalArgumentException("outside the piece");
            }
            InMemoryTarget target =
                    InMemoryTarget.of(piece.name(), piece.offset() + from, count, new byte[0]);
            try {
                fetcher.fetch(target, over);
            } catch (StoreException e) {
                throw new IOException(e.getMessage(), e);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                throw new InterruptedIOException("passing it on was interrupted");
            }
            stretch = target.bytes();
            start = from;
        }

        @Override
        public void close() {
            over.cancel();
        }
    }
}
