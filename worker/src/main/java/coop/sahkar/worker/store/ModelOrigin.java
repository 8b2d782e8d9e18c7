package coop.sahkar.worker.store;

import coop.sahkar.worker.gguf.GgufModel;
import coop.sahkar.worker.gguf.ProgressListener;
import coop.sahkar.worker.gguf.TensorSummary;
import java.io.IOException;
import java.util.List;

/** Where a model is that somebody wants to publish. */
public interface ModelOrigin extends AutoCloseable {
    /** All of it but its tensors' data. */
    GgufModel model();

    /** Its first file's name; for a model in Ollama's store, its name there. */
    String fileName();

    /** The name under which the model is published unless another is given. */
    String defaultName();

    /**
     * Reads all tensor data once and returns a summary of each tensor, in the model's order.
     *
     * @param threads that digest it
     */
    List<TensorSummary> scan(int threads, ProgressListener progress)
            throws IOException, StoreException, InterruptedException;

    /** Where workers can fetch it without this process; empty if nowhere. */
    List<String> addresses();

    /** Whether some workers can fetch it only through this process. */
    boolean needed();

    /**
     * Gives its pieces to workers, until it is closed.
     *
     * @param modelId under which it was published
     * @param pieces what it consists of
     */
    ServedCatalog serve(String modelId, List<Piece> pieces) throws IOException;

    /** A catalog that holds something open. */
    interface ServedCatalog extends TensorCatalog, AutoCloseable {
        @Override
        void close() throws IOException;
    }

    @Override
    void close();
}
