package coop.sahkar.worker.stage;

import org.jspecify.annotations.Nullable;

/**
 * The KV state of one sequence, moved out of the KV cache into separate memory or onto disk. In
 * memory it is confined to its stage's thread. On disk it can outlive the stage, and be handed to
 * the next stage of the same shard.
 */
public interface OffloadedKv extends AutoCloseable {
    /** Returns the number of positions, starting at position 0. */
    int positions();

    /** See {@link Stage#minRollback}. */
    default int minRollback() {
        return 0;
    }

    /** Returns how many positions {@link Stage#restore} loads if {@code wanted} are needed. */
    default int positionsToRestore(int wanted) {
        return positions();
    }

    /** Returns the memory that it occupies; 0 on disk. */
    long memoryBytes();

    /** Moves the state to disk, unless it is there; false if it stays in memory. */
    boolean moveTo(KvDisk disk);

    /** While it is pinned, the disk does not evict the state to make space for others. */
    void setPinned(boolean pinned);

    /** True if the disk has deleted the state. */
    boolean isLost();

    /**
     * Hands over what it has on disk, after its last restore; null for nothing. {@link #close}
     * follows.
     */
    default @Nullable DiskCopy takeDiskCopy() {
        return null;
    }

    /** Frees the memory or the file. */
    @Override
    void close();
}
