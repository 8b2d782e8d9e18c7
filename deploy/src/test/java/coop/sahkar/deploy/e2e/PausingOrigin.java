package coop.sahkar.deploy.e2e;

import coop.sahkar.model.gguf.GgufModel;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.gguf.TensorSummary;
import coop.sahkar.model.store.piece.Piece;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.model.store.publish.ModelOrigin;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;

/** A model whose downloads block after the first few pieces, until {@link #resume}. */
final class PausingOrigin implements ModelOrigin {
    private static final int PIECES_BEFORE_PAUSE = 8;

    private final ModelOrigin origin;
    private final AtomicInteger requests = new AtomicInteger();
    private final CompletableFuture<Boolean> resumed = new CompletableFuture<>();

    PausingOrigin(ModelOrigin origin) {
        this.origin = origin;
    }

    boolean isPaused() {
        return requests.get() > PIECES_BEFORE_PAUSE;
    }

    void resume() {
        resumed.complete(true);
    }

    @Override
    public ServedCatalog serve(String modelId, List<Piece> pieces) throws IOException {
        ServedCatalog served = origin.serve(modelId, pieces);
        return new ServedCatalog() {
            @Override
            public Optional<Handle> find(String id, String piece) {
                if (requests.incrementAndGet() > PIECES_BEFORE_PAUSE) {
                    var _ = resumed.join();
                }
                return served.find(id, piece);
            }

            @Override
            public void close() throws IOException {
                resume();
                served.close();
            }
        };
    }

    @Override
    public GgufModel model() {
        return origin.model();
    }

    @Override
    public String fileName() {
        return origin.fileName();
    }

    @Override
    public String defaultName() {
        return origin.defaultName();
    }

    @Override
    public List<TensorSummary> scan(int threads, ProgressListener progress)
            throws IOException, StoreException, InterruptedException {
        return origin.scan(threads, progress);
    }

    @Override
    public List<String> addresses() {
        return origin.addresses();
    }

    @Override
    public boolean requiresServing() {
        return origin.requiresServing();
    }

    @Override
    public void close() {
        origin.close();
    }
}
