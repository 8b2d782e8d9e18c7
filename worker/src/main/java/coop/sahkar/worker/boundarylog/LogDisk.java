package coop.sahkar.worker.boundarylog;

import java.io.IOException;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The disk space shared by a worker's boundary logs: a fixed number of pages and one writer thread.
 * Its queue holds at most {@link #MAX_PENDING_WRITES} pages, plus at most one file close per
 * session.
 *
 * <p>After the first failure nothing is written until the worker restarts; positions evicted from
 * then on are requested from upstream stages.
 */
public final class LogDisk {
    /** Bounds the memory held by pages that wait to be written. */
    static final int MAX_PENDING_WRITES = 16;

    private static final Logger LOG = LoggerFactory.getLogger(LogDisk.class);

    private final PageFile.Factory files;
    private final Executor writer;
    private final int pageBytes;
    private final AtomicInteger freePages;
    private final AtomicInteger pendingWrites = new AtomicInteger();
    private final AtomicBoolean failed = new AtomicBoolean();

    LogDisk(PageFile.Factory files, Executor writer, int pageBytes, long capacityBytes) {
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

    /** Reserves one page; false if the disk is full. */
    boolean tryAllocatePage() {
        return freePages.getAndUpdate(free -> Math.max(0, free - 1)) > 0;
    }

    void releasePages(int count) {
        freePages.addAndGet(count);
    }

    public int freePages() {
        return freePages.get();
    }

    boolean canWrite() {
        return !failed.get() && pendingWrites.get() < MAX_PENDING_WRITES;
    }

    /** Queues a page write; false if the writer rejects it. */
    boolean write(Runnable task) {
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
