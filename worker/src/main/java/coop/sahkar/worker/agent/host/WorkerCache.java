package coop.sahkar.worker.agent.host;

import coop.sahkar.model.store.disk.WriteBudget;
import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.proto.time.Time;
import coop.sahkar.worker.boundarylog.LogStorage;
import coop.sahkar.worker.diskcache.DiskCache;
import coop.sahkar.worker.engine.session.ShardCache;
import coop.sahkar.worker.stage.HeapBudget;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;

/**
 * What a worker keeps of its chats beyond the life of a shard: the disk tier of the prefix cache
 * and the boundary logs. A worker that pauses passes it to its next start. Thread-safe.
 */
public final class WorkerCache implements AutoCloseable {
    /** How often the sessions of unloaded shards are checked for expiry, and the disk for space. */
    private static final long EXPIRY_CHECK_SECONDS = 5;

    private final long logDiskBytes;
    private final long cacheDiskBytes;
    private final LogStorage logs;
    private final DiskCache disk;
    private final Time time;
    private final WriteBudget writes;
    private final Map<ShardKey, ShardCache> shards = new ConcurrentHashMap<>();
    private final ScheduledExecutorService timer;

    /** Deletes leftover files in the data folder, which the caller must have locked. */
    public WorkerCache(
            Path data, long logDiskBytes, long cacheDiskBytes, WriteBudget writes, Time time) {
        this.writes = writes;
        this.logDiskBytes = logDiskBytes;
        this.cacheDiskBytes = cacheDiskBytes;
        this.logs =
                LogStorage.open(
                        data.resolve("hidden-states"),
                        HeapBudget.of(0).logBytes(),
                        logDiskBytes,
                        writes);
        this.disk = DiskCache.open(data.resolve("kv-cache"), cacheDiskBytes, writes);
        this.time = time;
        this.timer = time.newScheduler("cache-expiry");
        var _ =
                timer.scheduleWithFixedDelay(
                        this::expire, EXPIRY_CHECK_SECONDS, EXPIRY_CHECK_SECONDS, TimeUnit.SECONDS);
    }

    /** True if it was opened with these limits. */
    public boolean hasLimits(long logBytes, long cacheBytes) {
        return logDiskBytes == logBytes && cacheDiskBytes == cacheBytes;
    }

    public WriteBudget writes() {
        return writes;
    }

    LogStorage logs() {
        return logs;
    }

    ShardCache shard(ShardKey key) {
        return shards.computeIfAbsent(key, _ -> new ShardCache(disk));
    }

    /** Applies the pool's policy. Turning the disk tier off deletes its files. */
    public void allowDisk(boolean allowed) {
        disk.setEnabled(allowed);
        expire();
    }

    /** Frees the sessions that wait for a model's shards to be loaded again. */
    void discard(String modelId) {
        shards.forEach((key, shard) -> {
            if (key.modelId().equals(modelId)) {
                shard.clear();
            }
        });
    }

    /** Writes no more files, so that a worker exits at once. Existing files can still be read. */
    public void stopSaving() {
        disk.stopWriting();
    }

    public DiskCache.Stats stats() {
        return disk.stats();
    }

    /** Returns the number of sessions that wait for their shard to be loaded again. */
    public int unloadedSessions() {
        return shards.values().stream().mapToInt(ShardCache::unloadedSessions).sum();
    }

    private void expire() {
        disk.trim();
        logs.trim();
        shards.values().forEach(shard -> shard.expire(time.nanoTime()));
    }

    /** Deletes all files. The shards must already be unloaded. */
    @Override
    public void close() {
        timer.shutdown();
        allowDisk(false);
        logs.close();
    }
}
