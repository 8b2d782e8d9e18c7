package coop.sahkar.worker.diskcache;

import static coop.sahkar.worker.boundarylog.PrivateFile.PAGE_BYTES;

import coop.sahkar.model.store.disk.WriteBudget;
import coop.sahkar.worker.boundarylog.PageFile;
import coop.sahkar.worker.boundarylog.PrivateFile;
import coop.sahkar.worker.stage.KvDisk.KvFile;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SequencedSet;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongSupplier;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The files of KV state that a worker's stages have evicted. Thread-safe; no lock is held while
 * data is read or written. It is off until {@link #setEnabled}.
 *
 * <p>When the budget or the disk is full, the oldest file is deleted, whichever stage wrote it. Its
 * owner finds it lost, as after an I/O error, and recomputes.
 */
public final class DiskCache {
    /** The space that the cache leaves free on its disk. */
    static final long MIN_FREE_BYTES = 2L << 30;

    /** Each file holds a descriptor. */
    static final int MAX_FILES = 1024;

    private static final Logger LOG = LoggerFactory.getLogger(DiskCache.class);

    private final PageFile.Factory factory;
    private final LongSupplier freeBytes;
    private final long budgetBytes;
    private final WriteBudget writes;
    private final AtomicLong writtenBytes = new AtomicLong();
    private final AtomicLong readBytes = new AtomicLong();

    /** Oldest first. Guarded by this, like the fields after it. */
    private final SequencedSet<CacheFile> files = new LinkedHashSet<>();

    private boolean enabled;
    private boolean readOnly;
    private long usedBytes;
    private long evictions;
    private long failures;

    /**
     * The tier's counters.
     *
     * @param limitBytes the budget; 0 while the tier is off
     * @param evictions files deleted for lack of space
     * @param failures files lost to an I/O error or damage
     */
    public record Stats(
            long usedBytes,
            long limitBytes,
            long writtenBytes,
            long readBytes,
            long evictions,
            long failures) {}

    /**
     * Creates a cache without files.
     *
     * @param freeBytes supplies the disk's free space
     */
    public DiskCache(
            PageFile.Factory factory,
            LongSupplier freeBytes,
            long budgetBytes,
            WriteBudget writes) {
        this.writes = writes;
        this.factory = factory;
        this.freeBytes = freeBytes;
        this.budgetBytes = budgetBytes;
    }

    /** Creates a cache of {@link PrivateFile}s in a dedicated directory, and deletes leftovers. */
    public static DiskCache open(Path directory, long budgetBytes, WriteBudget writes) {
        try {
            PrivateFile.prepare(directory);
        } catch (IOException e) {
            LOG.warn("The folder of the disk cache is unusable: {}", e.toString());
        }
        Path parent = directory.resolve("..").normalize();
        return new DiskCache(
                () -> PrivateFile.create(directory),
                parent.toFile()::getUsableSpace,
                budgetBytes,
                writes);
    }

    /** Applies the pool's policy. Turning the tier off deletes all files. */
    public synchronized void setEnabled(boolean allowed) {
        enabled = allowed && budgetBytes > 0;
        if (!enabled) {
            List.copyOf(files).forEach(this::delete);
        }
    }

    /** Creates no more files from now on. */
    public synchronized void stopWriting() {
        readOnly = true;
    }

    /** True if files can be created. */
    public synchronized boolean isEnabled() {
        return enabled && !readOnly;
    }

    public synchronized Stats stats() {
        return new Stats(
                usedBytes,
                enabled ? budgetBytes : 0,
                writtenBytes.get(),
                readBytes.get(),
                evictions,
                failures);
    }

    /**
     * Creates a file; null if the tier is off, or the bytes exceed the day's writes or would not
     * fit after all evictions.
     *
     * @param onProgress called after each page that is written or read
     */
    public synchronized @Nullable KvFile create(long bytes, Runnable onProgress) {
        if (!mayWrite(bytes, bytes)) {
            return null;
        }
        try {
            CacheFile file = new CacheFile(factory.create(), onProgress);
            files.add(file);
            if (files.size() > MAX_FILES) {
                evictOldest();
            }
            return file;
        } catch (IOException e) {
            countFailure(e);
            return null;
        }
    }

    private boolean mayWrite(long bytes, long fileBytes) {
        long pinnedBytes =
                files.stream().filter(f -> f.pinned).mapToLong(f -> f.reservedBytes).sum();
        return isEnabled()
                && fileBytes <= capacityBytes() - pinnedBytes
                && bytes <= writes.cacheBytesLeft();
    }

    /** Deletes the oldest files while other programs need their space. */
    public synchronized void trim() {
        long capacityBytes = capacityBytes();
        while (usedBytes > Math.max(0, capacityBytes)) {
            evictOldest();
        }
    }

    private long capacityBytes() {
        return Math.min(budgetBytes, usedBytes + freeBytes.getAsLong() - MIN_FREE_BYTES);
    }

    /** Extends a file's space at the cost of the oldest files; false if it is deleted itself. */
    private synchronized boolean reserve(CacheFile file, long bytes) {
        long capacityBytes = capacityBytes();
        while (!file.deleted && usedBytes + bytes > capacityBytes) {
            evictOldest();
        }
        if (!file.deleted) {
            file.reservedBytes += bytes;
            usedBytes += bytes;
        }
        return !file.deleted;
    }

    private void evictOldest() {
        evictions++;
        delete(files.stream().filter(file -> !file.pinned).findFirst().orElse(files.getLast()));
    }

    private synchronized void onFailure(CacheFile file, IOException cause) {
        if (!file.deleted) {
            countFailure(cause);
            delete(file);
        }
    }

    private void countFailure(IOException cause) {
        failures++;
        LOG.warn(
                "A chat's cache on disk is lost and will be recomputed: {}. Check the disk of the"
                        + " worker's data folder.",
                cause.toString());
    }

    private synchronized void delete(CacheFile file) {
        if (files.remove(file)) {
            file.deleted = true;
            usedBytes -= file.reservedBytes;
            try {
                file.pages.close();
            } catch (IOException e) {
                LOG.warn("Could not delete a file of the disk cache: {}", e.toString());
            }
        }
    }

    /** Each part starts on a new page. One thread at a time appends or reads. */
    private final class CacheFile implements KvFile {
        private final PageFile pages;
        private final Runnable onProgress;

        /** The numbers of its pages, by part. */
        private final Map<Integer, int[]> partPages = new HashMap<>();

        private final BitSet usedPages = new BitSet();
        private int parts;
        private long reservedBytes;
        private volatile boolean pinned;
        private volatile boolean deleted;

        CacheFile(PageFile pages, Runnable onProgress) {
            this.pages = pages;
            this.onProgress = onProgress;
        }

        @Override
        public int pageBytes() {
            return PAGE_BYTES;
        }

        @Override
        public boolean append(MemorySegment part) {
            int[] numbers = new int[Math.toIntExact(Math.ceilDiv(part.byteSize(), PAGE_BYTES))];
            for (int i = 0; i < numbers.length; i++) {
                numbers[i] = usedPages.nextClearBit(0);
                usedPages.set(numbers[i]);
            }
            partPages.put(parts++, numbers);
            return reserve(
                            this,
                            Math.max(0, (long) usedPages.length() * PAGE_BYTES - reservedBytes))
                    && forEachPage(
                            part,
                            numbers,
                            (memory, buffer, offset) -> {
                                MemorySegment.ofBuffer(buffer).copyFrom(memory);
                                pages.write(buffer, offset);
                                writtenBytes.addAndGet(memory.byteSize());
                                writes.onCacheWrite(memory.byteSize());
                            });
        }

        @Override
        public boolean read(int part, MemorySegment target) {
            return forEachPage(
                    target,
                    Objects.requireNonNull(partPages.get(part)),
                    (memory, buffer, offset) -> {
                        pages.read(buffer, offset);
                        memory.copyFrom(MemorySegment.ofBuffer(buffer.flip()));
                        readBytes.addAndGet(memory.byteSize());
                    });
        }

        /** Pages pass through a heap buffer, since the JDK's AES-GCM is fastest on arrays. */
        private boolean forEachPage(MemorySegment part, int[] numbers, PageTransfer transfer) {
            ByteBuffer buffer = ByteBuffer.allocate((int) Math.min(PAGE_BYTES, part.byteSize()));
            try {
                for (long offset = 0; offset < part.byteSize() && !deleted; offset += PAGE_BYTES) {
                    int length = (int) Math.min(PAGE_BYTES, part.byteSize() - offset);
                    transfer.run(
                            part.asSlice(offset, length),
                            buffer.clear().limit(length),
                            (long) numbers[(int) (offset / PAGE_BYTES)] * PAGE_BYTES);
                    onProgress.run();
                }
            } catch (IOException e) {
                onFailure(this, e);
            }
            return !deleted;
        }

        @Override
        public void free(int part) {
            IntStream.of(Objects.requireNonNull(partPages.remove(part))).forEach(usedPages::clear);
        }

        @Override
        public void markRedundant() {
            synchronized (DiskCache.this) {
                pinned = false;
                if (!deleted) {
                    files.addFirst(this);
                }
            }
        }

        @Override
        public boolean extend(long bytes) {
            synchronized (DiskCache.this) {
                boolean allowed =
                        !deleted
                                && mayWrite(
                                        bytes, (long) usedPages.cardinality() * PAGE_BYTES + bytes);
                if (allowed) {
                    files.addLast(this);
                }
                return allowed;
            }
        }

        @Override
        public void setPinned(boolean pinned) {
            this.pinned = pinned;
        }

        @Override
        public boolean isDeleted() {
            return deleted;
        }

        @Override
        public void close() {
            delete(this);
        }
    }

    private interface PageTransfer {
        void run(MemorySegment memory, ByteBuffer buffer, long offset) throws IOException;
    }
}
