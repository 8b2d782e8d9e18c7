package coop.sahkar.worker.engine.session;

import coop.sahkar.proto.SessionId;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * One stage's prefix cache: finished sessions whose KV data is kept for a chat's next turn, oldest
 * first. Bounded in count, memory, KV cells and time.
 *
 * <p>llama.cpp's cost per token grows with every cell in use, whichever sequence owns it. So a
 * cached session is offloaded from the KV cache, where it would slow the others; only a few that
 * are too large to offload stay resident.
 */
public final class PrefixCache {
    /** Maximum cached sessions per stage. */
    static final int MAX_SESSIONS = 64;

    /**
     * Memory for offloaded sessions when the worker has none to spare. Like the heap, it is not
     * part of a shard's memory estimate.
     */
    static final long MIN_BYTES = 32L << 20;

    /** Several resident sessions may together fill the KV cells divided by this. */
    static final int CELLS_DIVISOR = 16;

    /** The divisor for a single resident session: a long chat gains the most from caching. */
    static final int SINGLE_CELLS_DIVISOR = 2;

    /** Caps the time to live that a head requests. */
    public static final int MAX_TTL_MILLIS = 600_000;

    private final Map<SessionId, StageSession> sessions = new LinkedHashMap<>();
    private long maxBytes = MIN_BYTES;

    /** Returns the current memory limit for offloaded sessions. */
    long maxBytes() {
        return maxBytes;
    }

    /** Lets the cache use lent memory for as long as no shard needs it. */
    void setSpareBytes(long bytes) {
        maxBytes = Math.max(MIN_BYTES, bytes);
    }

    @Nullable StageSession find(SessionId id) {
        return sessions.get(id);
    }

    void add(StageSession session) {
        sessions.put(session.id(), session);
    }

    List<StageSession> all() {
        return List.copyOf(sessions.values());
    }

    /** Removes a session; false if it was not cached. */
    boolean remove(StageSession session) {
        return sessions.remove(session.id(), session);
    }

    int count() {
        return sessions.size();
    }

    /** Returns the number of cached sessions that occupy a KV cache sequence. */
    int residentCount() {
        return (int) resident().count();
    }

    /** Returns the KV cells that resident sessions fill. */
    int residentCells() {
        return resident().mapToInt(StageSession::held).sum();
    }

    /** Returns the positions held by all cached sessions. */
    int positions() {
        return sessions.values().stream().mapToInt(StageSession::held).sum();
    }

    long offloadedBytes() {
        return sessions.values().stream().mapToLong(session -> session.kv().offloadedBytes()).sum();
    }

    /** Returns the session to evict if a limit is exceeded; otherwise null. */
    @Nullable StageSession nextToEvict(int kvCells) {
        int divisor = residentCount() > 1 ? CELLS_DIVISOR : SINGLE_CELLS_DIVISOR;
        if (residentCells() > kvCells / divisor) {
            return oldestResident();
        }
        if (offloadedBytes() > maxBytes) {
            return offloaded().findFirst().orElse(null);
        }
        return count() > MAX_SESSIONS ? oldest() : null;
    }

    /** Returns the session cached longest. The cache must not be empty. */
    StageSession oldest() {
        return sessions.values().iterator().next();
    }

    /** Returns the oldest resident session; null if there is none. */
    @Nullable StageSession oldestResident() {
        return resident().findFirst().orElse(null);
    }

    private Stream<StageSession> resident() {
        return sessions.values().stream().filter(session -> !session.kv().isOffloaded());
    }

    private Stream<StageSession> offloaded() {
        return sessions.values().stream().filter(session -> session.kv().isOffloaded());
    }

    List<StageSession> expired(long nowNanos) {
        return sessions.values().stream()
                .filter(s -> s.cachedUntilNanos() - nowNanos <= 0)
                .toList();
    }

    /** Returns the time until the next expiry; {@code Long.MAX_VALUE} if the cache is empty. */
    long nanosToExpiry(long nowNanos) {
        return sessions.values().stream()
                .mapToLong(session -> Math.max(0, session.cachedUntilNanos() - nowNanos))
                .min()
                .orElse(Long.MAX_VALUE);
    }
}
