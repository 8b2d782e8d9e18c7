package coop.sahkar.worker.engine.session;

import coop.sahkar.proto.SessionId;
import coop.sahkar.worker.diskcache.DiskCache;
import coop.sahkar.worker.stage.KvDisk;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.SequencedMap;
import org.jspecify.annotations.Nullable;

/**
 * The part of one shard's prefix cache that outlives its engines: the access to the disk, and the
 * sessions that wait there while the shard is unloaded. Thread-safe.
 */
public final class ShardCache implements KvDisk {
    private final DiskCache disk;

    /** Oldest first. */
    private final SequencedMap<SessionId, UnloadedSession> unloaded = new LinkedHashMap<>();

    /** Belongs to the current engine, which also reads the files of earlier ones. */
    private volatile Runnable onProgress = () -> {};

    public ShardCache(DiskCache disk) {
        this.disk = disk;
    }

    @Override
    public @Nullable KvFile create(long bytes) {
        return disk.create(bytes, this::reportProgress);
    }

    /** Tells the current engine that its slow disk I/O advances. */
    void reportProgress() {
        onProgress.run();
    }

    /** True if sessions can be moved to disk. */
    boolean isEnabled() {
        return disk.isEnabled();
    }

    /** Hands the waiting sessions to a new engine. */
    synchronized List<UnloadedSession> attach(Runnable engineProgress) {
        onProgress = engineProgress;
        List<UnloadedSession> sessions = List.copyOf(unloaded.values());
        unloaded.clear();
        return sessions;
    }

    /** Keeps a session for the shard's next engine. */
    synchronized void add(UnloadedSession session) {
        UnloadedSession older = unloaded.put(session.open().ticket().ticket().session(), session);
        if (older != null) {
            older.close();
        }
        if (unloaded.size() > PrefixCache.MAX_SESSIONS) {
            unloaded.pollFirstEntry().getValue().close();
        }
    }

    /** Returns the number of sessions that wait for an engine. */
    public synchronized int unloadedSessions() {
        return unloaded.size();
    }

    /** Frees all waiting sessions. */
    public synchronized void clear() {
        unloaded.values().forEach(UnloadedSession::close);
        unloaded.clear();
    }

    /** Frees the waiting sessions that have expired, or whose data the disk has deleted. */
    public synchronized void expire(long nowNanos) {
        for (UnloadedSession session : List.copyOf(unloaded.values())) {
            if (session.expiresAtNanos() - nowNanos <= 0 || session.kv().data().isLost()) {
                unloaded.values().remove(session);
                session.close();
            }
        }
    }
}
