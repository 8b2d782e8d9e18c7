package coop.sahkar.worker.boundarylog;

import coop.sahkar.model.store.disk.WriteBudget;
import java.io.IOException;
import java.util.Comparator;
import java.util.LinkedHashSet;
import java.util.Set;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The disk space shared by a worker's boundary logs: a fixed number of pages and one writer thread.
 * Its queue holds at most {@link #MAX_PENDING_WRITES} pages, plus at most one file close per
 * session. When the queue is full, the engine writes the page itself.
 *
 * <p>A replay needs a session's rows from position 0, so a log that has lost one page is nearly
 * worthless. A full disk therefore takes as much as it can from one log before it touches the next:
 * see {@link #allocatePage}.
 *
 * <p>After the first failure nothing is written until the worker restarts; positions evicted from
 * then on are requested from upstream stages.
 */
public final class LogDisk {
    /** Bounds the memory held by pages that wait to be written. */
    static final int MAX_PENDING_WRITES = 16;

    private static final Logger LOG = LoggerFactory.getLogger(LogDisk.class);

    private static final Comparator<LogFile> CHEAPEST_FIRST =
            Comparator.comparing((LogFile file) -> !file.isIdle())
                    .thenComparing(file -> file.start() == 0)
                    .thenComparingInt(LogFile::pageCount);

    /** Guarded by the lock of the logs. */
    private final Set<LogFile> openFiles = new LinkedHashSet<>();

    private final PageFile.Factory files;
    private final Executor writer;
    private final int pageBytes;
    private final WriteBudget writes;
    private final LongSupplier spareBytes;

    /** As of the last {@link #trim}. Guarded by the lock of the logs. */
    private boolean ownerNeedsSpace;

    private final AtomicInteger freePages;
    private final AtomicInteger pendingWrites = new AtomicInteger();
    private final AtomicBoolean failed = new AtomicBoolean();

    LogDisk(PageFile.Factory files, Executor writer, int pageBytes, long capacityBytes) {
        this(files, writer, pageBytes, capacityBytes, new WriteBudget(), () -> Long.MAX_VALUE);
    }

    /**
     * Creates a disk that stays within a day's writes, and within the space that its owner can
     * spare.
     */
    LogDisk(
            PageFile.Factory files,
            Executor writer,
            int pageBytes,
            long capacityBytes,
            WriteBudget writes,
            LongSupplier spareBytes) {
        this.writes = writes;
        this.spareBytes = spareBytes;
        this.files = files;
        this.writer = writer;
        this.pageBytes = pageBytes;
        this.freePages =
                new AtomicInteger((int) Math.min(Integer.MAX_VALUE, capacityBytes / pageBytes));
    }

    int pageBytes() {
        return pageBytes;
    }

    PageFile newFile() throws IOException {
        return files.create();
    }

    void register(LogFile file) {
        openFiles.add(file);
    }

    void unregister(LogFile file) {
        openFiles.remove(file);
    }

    /**
     * Reserves one page. On a full disk, the cheapest log of an idle session is evicted whole. If
     * there is none, the cheapest log of a running session loses its oldest page. Logs without
     * position 0 are the cheapest, and then the shortest.
     *
     * @return false if the disk has no pages at all
     */
    boolean allocatePage() {
        if (freePages.get() == 0) {
            openFiles.stream()
                    .filter(file -> !file.isEmpty())
                    .min(CHEAPEST_FIRST)
                    .ifPresent(LogFile::evict);
        }
        return freePages.getAndUpdate(free -> Math.max(0, free - 1)) > 0;
    }

    void releasePages(int count) {
        freePages.addAndGet(count);
    }

    public int freePages() {
        return freePages.get();
    }

    boolean canWrite() {
        return !failed.get() && !ownerNeedsSpace && writes.cacheBytesLeft() >= pageBytes;
    }

    void onWrite(int bytes) {
        writes.onCacheWrite(bytes);
    }

    /** Deletes the cheapest logs while other programs need their space. */
    void trim() {
        long missingBytes = -spareBytes.getAsLong();
        ownerNeedsSpace = missingBytes > 0;
        for (LogFile file :
                openFiles.stream()
                        .filter(each -> ownerNeedsSpace && !each.isEmpty())
                        .sorted(CHEAPEST_FIRST)
                        .toList()) {
            if (missingBytes > 0) {
                missingBytes -= (long) file.pageCount() * pageBytes;
                file.truncate(0);
            }
        }
    }

    /** Queues a page write, or runs it if the queue is full; false if the writer has stopped. */
    boolean write(Runnable task) {
        if (pendingWrites.get() >= MAX_PENDING_WRITES) {
            task.run();
            return true;
        }
        pendingWrites.incrementAndGet();
        boolean accepted =
                trySubmit(() -> {
                    try {
                        task.run();
                    } finally {
                        pendingWrites.decrementAndGet();
                    }
                });
        if (!accepted) {
            pendingWrites.decrementAndGet();
        }
        return accepted;
    }

    /** Queues a file close after the file's pending writes. */
    void close(Runnable task) {
        if (!trySubmit(task)) {
            task.run();
        }
    }

    /** Disables the disk after a failed write or a corrupt read. */
    void markFailed(String reason) {
        if (failed.compareAndSet(false, true)) {
            LOG.warn(
                    "Hidden states are no longer spilled to disk: {}. Repairs of long sessions"
                            + " will take longer. Free space in the worker's data folder and restart"
                            + " the worker.",
                    reason);
        }
    }

    private boolean trySubmit(Runnable task) {
        try {
            writer.execute(task);
            return true;
        } catch (RejectedExecutionException e) {
            return false; // the worker is shutting down
        }
    }
}
