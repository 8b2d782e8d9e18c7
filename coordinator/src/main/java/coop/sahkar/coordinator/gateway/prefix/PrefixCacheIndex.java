package coop.sahkar.coordinator.gateway.prefix;

import coop.sahkar.coordinator.routing.PreferredStage;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import java.nio.ByteBuffer;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Tracks where the sessions of finished or interrupted chats are cached, so that a chat's next turn
 * can continue its session and other requests of the account can reuse its prefix. This is soft
 * state: losing it only costs recomputing a prefix.
 *
 * <p>It stores keyed hashes (see {@link PrefixHasher}) and never text. A chat is removed when its
 * next turn starts, so that two requests never run in one session. A false match is harmless,
 * because the head compares tokens and recomputes what differs. Thread-safe.
 */
public final class PrefixCacheIndex {
    private final int maxEntries;
    private final Map<ByteBuffer, Entry> entries = new LinkedHashMap<>();
    private final Map<ByteBuffer, Entry> sharedPrefixes = new LinkedHashMap<>();

    /**
     * A session cached on workers.
     *
     * @param epoch the epoch of its last route
     * @param holders the stages of that route
     * @param cacheScope the opaque owner tag in its ticket
     */
    record CachedSession(
            SessionId session, int epoch, List<PreferredStage> holders, String cacheScope) {}

    private record Entry(CachedSession cached, String owner, long expiresAtMillis) {
        boolean isLive(long nowMillis) {
            return nowMillis - expiresAtMillis < 0;
        }
    }

    /**
     * Creates an empty index.
     *
     * @param maxEntries the number of chats to remember; the oldest are evicted first
     */
    public PrefixCacheIndex(int maxEntries) {
        this.maxEntries = maxEntries;
    }

    /**
     * Removes and returns the cached session with the longest prefix of this request; null if none.
     */
    synchronized @Nullable CachedSession take(PrefixHasher hasher, long nowMillis) {
        evictExpired(nowMillis);
        for (ByteBuffer hash : hasher.prefixHashes()) {
            Entry entry = entries.remove(hash);
            if (entry != null && entry.isLive(nowMillis)) {
                return entry.cached();
            }
        }
        return null;
    }

    /** Records that a request with this prefix hash can continue a cached session. */
    synchronized void put(
            ByteBuffer hash, CachedSession cached, String owner, long nowMillis, int ttlMillis) {
        evictExpired(nowMillis);
        put(entries, hash, new Entry(cached, owner, nowMillis + ttlMillis));
    }

    /** Returns the number of an account's cached chats. */
    synchronized int count(String owner) {
        return (int) entries.values().stream().filter(entry -> entry.owner().equals(owner)).count();
    }

    /** Records that a session with this prefix runs, and may be cached, along {@code route}. */
    synchronized void putSharedPrefix(
            SharedPrefix prefix, Ticket route, long nowMillis, int ttlMillis) {
        evictExpired(nowMillis);
        for (ByteBuffer hash : prefix.hashes()) {
            put(
                    sharedPrefixes,
                    hash,
                    new Entry(toCachedSession(route, 0), "", nowMillis + ttlMillis));
        }
    }

    /**
     * Returns the workers that hold the prefix from the account's other sessions.
     *
     * @return empty if the match is too short to prefer them; null if there is no match
     */
    synchronized @Nullable List<PreferredStage> holders(SharedPrefix prefix, long nowMillis) {
        evictExpired(nowMillis);
        for (ByteBuffer hash : prefix.hashes()) {
            Entry entry = sharedPrefixes.get(hash);
            if (entry != null && entry.isLive(nowMillis)) {
                boolean isShort = hash.equals(prefix.hashes().getLast());
                return isShort ? List.of() : entry.cached().holders();
            }
        }
        return null;
    }

    static CachedSession toCachedSession(Ticket route, int skippedEpochs) {
        return new CachedSession(
                route.session(),
                route.epoch() + skippedEpochs,
                PreferredStage.fromRoute(route),
                route.account());
    }

    private void put(Map<ByteBuffer, Entry> map, ByteBuffer hash, Entry entry) {
        map.remove(hash);
        map.put(hash, entry);
        if (map.size() > maxEntries) {
            map.remove(map.keySet().iterator().next());
        }
    }

    /** The number of chats remembered. */
    synchronized int size() {
        return entries.size();
    }

    private void evictExpired(long nowMillis) {
        evictExpired(entries.values().iterator(), nowMillis);
        evictExpired(sharedPrefixes.values().iterator(), nowMillis);
    }

    /** Entries are oldest first, so the scan stops at the first live one. */
    private static void evictExpired(Iterator<Entry> oldestFirst, long nowMillis) {
        while (oldestFirst.hasNext() && !oldestFirst.next().isLive(nowMillis)) {
            oldestFirst.remove();
        }
    }
}
