package coop.sahkar.worker.stage;

import java.lang.foreign.MemorySegment;
import org.jspecify.annotations.Nullable;

/** Disk space for offloaded KV state. Any operation may fail, which only loses that state. */
@FunctionalInterface
public interface KvDisk {
    /** Creates a file for about this many bytes; null if the disk is off or too small. */
    @Nullable KvFile create(long bytes);

    /** A list of byte strings. The disk may delete it at any time. */
    interface KvFile extends AutoCloseable {
        /** A part takes a multiple of this much space. */
        int pageBytes();

        /** Adds a part; false on failure. */
        boolean append(MemorySegment part);

        /** Fills {@code target}, which has the part's size; false on failure. */
        boolean read(int part, MemorySegment target);

        /** Frees a part's space for later ones. The other parts keep their numbers. */
        void free(int part);

        /** Makes it the first file to be evicted, since its content is in memory too. */
        void markRedundant();

        /**
         * Makes it the newest file again, for about this many more bytes; false if they may not be
         * written.
         */
        boolean extend(long bytes);

        /** A pinned file is not evicted. */
        void setPinned(boolean pinned);

        /** True after a failure, an eviction or {@link #close}. */
        boolean isDeleted();

        @Override
        void close();
    }
}
