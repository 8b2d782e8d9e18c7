package coop.sahkar.worker.boundarylog;

import coop.sahkar.model.store.disk.FreeSpace;
import coop.sahkar.model.store.disk.WriteBudget;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The memory and spill disk shared by all boundary logs of one worker.
 *
 * <p>Stages with sessions share the memory evenly. When another stage registers, existing stages
 * shrink to their share as they append; until then the new stage uses what is left.
 *
 * <p>A log that needs disk space takes it from the logs of other stages too, so all logs of a
 * storage use it as their lock.
 */
public final class LogStorage implements AutoCloseable {
    /** Sized for a heap that should stay below 60 MB; pending page writes take another 4 MB. */
    public static final long MEMORY_BYTES = 14L << 20;

    private static final long CLOSE_TIMEOUT_MILLIS = 2_000;
    private static final Logger LOG = LoggerFactory.getLogger(LogStorage.class);

    private final long memoryBytes;
    private final @Nullable LogDisk disk;
    private final @Nullable ExecutorService writer;
    private final AtomicLong used = new AtomicLong();
    private final AtomicInteger stages = new AtomicInteger();

    private LogStorage(long memoryBytes, @Nullable LogDisk disk, @Nullable ExecutorService writer) {
        this.memoryBytes = memoryBytes;
        this.disk = disk;
        this.writer = writer;
    }

    /** Creates storage without a disk. */
    public static LogStorage inMemory(long memoryBytes) {
        return new LogStorage(memoryBytes, null, null);
    }

    /** Creates storage that spills to the given disk. */
    public static LogStorage withDisk(long memoryBytes, LogDisk disk) {
        return new LogStorage(memoryBytes, disk, null);
    }

    /**
     * Creates storage that spills to a dedicated directory, deleting leftover files there. Logs a
     * warning and uses only memory if the directory is unusable.
     *
     * @param diskBytes limit for all files together, which never take more than half of the space
     *     that is free now; 0 for memory only
     */
    public static LogStorage open(
            Path directory, long memoryBytes, long diskBytes, WriteBudget writes) {
        long capacityBytes;
        try {
            PrivateFile.prepare(directory);
            capacityBytes = Math.min(diskBytes, Files.getFileStore(directory).getUsableSpace() / 2);
        } catch (IOException e) {
            if (diskBytes > 0) {
                LOG.warn("Hidden states are kept in memory only: {}", e.toString());
            }
            return inMemory(memoryBytes);
        }
        if (capacityBytes < PrivateFile.PAGE_BYTES) {
            return inMemory(memoryBytes);
        }
        ExecutorService writer =
                Executors.newSingleThreadExecutor(
                        Thread.ofPlatform().daemon().name("log-writer").factory());
        PageFile.Factory files = () -> PrivateFile.create(directory);
        return new LogStorage(
                memoryBytes,
                new LogDisk(
                        files,
                        writer,
                        PrivateFile.PAGE_BYTES,
                        capacityBytes,
                        writes,
                        () -> FreeSpace.spareBytes(directory)),
                writer);
    }

    /** Returns the memory currently used by all logs. */
    public long usedBytes() {
        return used.get();
    }

    void addBytes(long delta) {
        used.addAndGet(delta);
    }

    /** Called when a stage opens its first log. */
    void registerStage() {
        stages.incrementAndGet();
    }

    /** Called when a stage closes its last log. */
    void unregisterStage() {
        stages.decrementAndGet();
    }

    /** True if a stage whose logs hold this many bytes must evict. */
    boolean isOverBudget(long bytes) {
        long share = memoryBytes / Math.max(1, stages.get());
        return bytes > 0 && (bytes > share || used.get() > memoryBytes);
    }

    /** Creates the spill file for one log; null if there is no disk. */
    @Nullable LogFile newFile() {
        return disk == null ? null : new LogFile(disk);
    }

    /** Gives disk space back if the machine's owner needs it. */
    public synchronized void trim() {
        if (disk != null) {
            disk.trim();
        }
    }

    /** Stops the writer thread. All logs must already be closed. */
    @Override
    public void close() {
        if (writer == null) {
            return;
        }
        writer.shutdown();
        try {
            if (!writer.awaitTermination(CLOSE_TIMEOUT_MILLIS, TimeUnit.MILLISECONDS)) {
                LOG.warn("the log writer is still busy after {} ms", CLOSE_TIMEOUT_MILLIS);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
