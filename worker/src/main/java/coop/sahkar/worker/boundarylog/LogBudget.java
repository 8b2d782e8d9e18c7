package coop.sahkar.worker.boundarylog;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Tracks one stage's share of the worker's boundary log memory. When it is exceeded, the largest
 * log is evicted from first, and idle sessions before active ones.
 */
public final class LogBudget {
    private static final Comparator<BoundaryLog> EVICTION_PRIORITY =
            Comparator.comparing(BoundaryLog::isIdle).thenComparingLong(BoundaryLog::bytes);

    private final LogStorage storage;
    private final List<BoundaryLog> logs = new ArrayList<>();
    private long bytes;

    public LogBudget(LogStorage storage) {
        this.storage = storage;
    }

    /** Returns the lock of all logs of the worker. */
    Object lock() {
        return storage;
    }

    void register(BoundaryLog log) {
        if (logs.isEmpty()) {
            storage.registerStage();
        }
        logs.add(log);
    }

    void unregister(BoundaryLog log) {
        if (logs.remove(log) && logs.isEmpty()) {
            storage.unregisterStage();
        }
    }

    /** Creates the spill file for one log; null if there is no disk. */
    @Nullable LogFile newFile() {
        return storage.newFile();
    }

    /** Accounts for bytes that a log has added, or released if negative. */
    void addBytes(long delta) {
        bytes += delta;
        storage.addBytes(delta);
    }

    /** Evicts from memory until the stage is within its budget. */
    void evictToFit() {
        while (storage.isOverBudget(bytes)) {
            logs.stream()
                    .filter(log -> log.bytes() > 0)
                    .max(EVICTION_PRIORITY)
                    .orElseThrow()
                    .evict();
        }
    }

    long bytes() {
        return bytes;
    }
}
