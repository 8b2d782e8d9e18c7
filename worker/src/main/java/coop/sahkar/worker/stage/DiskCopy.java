package coop.sahkar.worker.stage;

/** What stays on disk of a restored sequence, so that its next offload writes only the rest. */
public interface DiskCopy extends AutoCloseable {
    /** Records that the sequence has lost its positions from this one on. */
    void truncate(int position);

    /** Deletes the copy. */
    @Override
    void close();
}
