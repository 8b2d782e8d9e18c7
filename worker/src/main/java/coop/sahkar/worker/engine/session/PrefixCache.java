package coop.sahkar.worker.engine.session;

import coop.sahkar.proto.SessionId;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.SequencedMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * One stage's prefix cache: sessions whose KV data is kept for a chat's next turn, a retry or the
 * end of a preemption. Bounded in count, memory and time. The session that is evicted is the
 * cheapest to lose: idle-only, short, long unused, or one of many of its account.
 */
public final class PrefixCache {
    /** Maximum cached sessions per stage. */
    static final int MAX_SESSIONS = 256;

    /**
     * Memory for offloaded sessions when the worker has none to spare. Like the heap, it is not
     * part of a shard's memory estimate.
     */
    static final long MIN_BYTES = 32L << 20;

    /** Caps the time to live that a head requests. */
    public static final int MAX_TTL_MILLIS = 24 * 60 * 60 * 1000;

    /** A session that has been unused for this long is worth half as much as a new one. */
    private static final long HALF_VALUE_NANOS = TimeUnit.MINUTES.toNanos(1);

    private final SequencedMap<SessionId, StageSession> sessions = new LinkedHashMap<>();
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

    long memoryBytes() {
        return sessions.values().stream().mapToLong(session -> session.kv().memoryBytes()).sum();
    }

    /** Returns the sessions in the order in which they are evicted. */
    List<StageSession> cheapestFirst() {
        return sessions.values().stream().sorted(Comparator.comparingDouble(this::value)).toList();
    }

    /** Returns the session to evict first among those that match; null if there is none. */
    @Nullable StageSession cheapest(Predicate<StageSession> condition) {
        return sessions.values().stream()
                .filter(condition)
                .min(Comparator.comparingDouble(this::value))
                .orElse(null);
    }

    private double value(StageSession session) {
        long ageNanos =
                sessions.lastEntry().getValue().lastActiveNanos() - session.lastActiveNanos();
        double accountSessions = 1.0 + Math.max(0, session.ticket().kv().cachedSessions());
        double value =
                session.held() / accountSessions / (HALF_VALUE_NANOS + Math.max(0, ageNanos));
        // Negative values keep the order among flex sessions, and put them before all others.
        return session.ticket().kv().flex() ? -1 / value : value;
    }

    private Stream<StageSession> resident() {
        return sessions.values().stream().filter(session -> !session.kv().isOffloaded());
    }

    /** Returns the sessions that have expired, or whose data the disk has deleted. */
    List<StageSession> expired(long nowNanos) {
        return sessions.values().stream()
                .filter(s -> s.cachedUntilNanos() - nowNanos <= 0 || s.kv().isLost())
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
