package coop.sahkar.model.gguf;

/**
 * Receives the progress of a long operation on tensors. May be called from several threads at once.
 */
@FunctionalInterface
public interface ProgressListener {
    /** Ignores progress. */
    ProgressListener NONE = (done, total) -> {};

    /** Called whenever more bytes have been processed. */
    void onProgress(long doneBytes, long totalBytes);
}
