package coop.sahkar.worker.stage;

import java.nio.ByteBuffer;

/**
 * The KV state of one sequence, moved out of the KV cache into separate memory. Owned by the stage
 * that created it and confined to that stage's thread.
 */
public interface OffloadedKv extends AutoCloseable {
    /** Returns the number of positions, starting at position 0. */
    int positions();

    /** Returns the size of the serialized state. */
    long bytes();

    /** Returns the memory that it occupies, including parts that stay on this worker. */
    default long memoryBytes() {
        return bytes();
    }

    /** Copies a range of the serialized state. The range must lie within {@link #bytes}. */
    ByteBuffer read(long offset, int length);

    /** Frees the memory. */
    @Override
    void close();
}
