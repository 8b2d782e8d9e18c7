package coop.sahkar.model.store.piece;

/** Receives download progress. Called frequently from several threads; must not block. */
@FunctionalInterface
public interface FetchProgress {
    /** Ignores progress. */
    FetchProgress NONE = (done, total) -> {};

    /**
     * Reports the current progress.
     *
     * @param bytesDone the bytes downloaded; decreases if a piece turns out to be corrupt
     * @param bytesTotal the size of the shard
     */
    void onProgress(long bytesDone, long bytesTotal);
}
