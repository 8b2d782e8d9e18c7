package coop.sahkar.coordinator.gateway.prefix;

import coop.sahkar.coordinator.routing.PreferredStage;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SequencedMap;
import java.util.SequencedSet;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * Tracks where the sessions of finished or interrupted chats are cached, so that a chat's next turn
 * can continue its session and other requests of the account can reuse its prefix. This is soft
 * state: losing it only costs recomputing a prefix.
 *
 * <p>It stores keyed hashes (see {@link PrefixHasher} and {@link SharedPrefix}) and never text. A
 * chat is removed when its next turn starts, so that two requests never run in one session. A false
 * match is harmless, because the head compares tokens and recomputes what differs. Thread-safe.
 */
public final class PrefixCacheIndex {
    /** An entry of this age is worth half as much as a new one, as in the workers' caches. */
    private static final int HALF_VALUE_MILLIS = 60_000;

    /** Workers may cache a scope for longer than this index remembers its sessions. */
    private static final int SCOPES_PER_ENTRY = 4;

    private final int maxEntries;

    /** The idle sessions, by the hash that their next turn looks up. */
    private final Map<ByteBuffer, Entry> chats = new LinkedHashMap<>();

    /** The idle and running sessions whose prefix another session may copy, oldest first. */
    private final Map<SessionId, Entry> sharedPrefixes = new LinkedHashMap<>();

    /**
     * By cache scope, the workers that have computed for it, also before a repair. Least recent
     * first.
     */
    private final SequencedMap<String, Set<String>> workersByScope = new LinkedHashMap<>();

    /** The scopes whose caches may hold a faulty worker's results, oldest first. */
    private final SequencedSet<String> discardedScopes = new LinkedHashSet<>();

    /**
     * A session cached on workers.
     *
     * @param epoch the epoch of its last route, or a later one that its head may have used
     * @param request its last request
     * @param bytes the size of that request and its output
     * @param tokens the same in tokens
     */
    record CachedSession(Ticket route, int epoch, SharedPrefix request, int bytes, int tokens) {
        /** Returns its stages, as they are preferred by a request that shares this many bytes. */
        List<PreferredStage> holders(int commonBytes) {
            return PreferredStage.fromRoute(
                    route, (int) ((long) tokens * commonBytes / Math.max(1, bytes)));
        }
    }

    /** A session that a request has claimed, and the hash under which it was registered. */
    record Claim(ByteBuffer hash, CachedSession cached) {}

    private record Entry(CachedSession cached, String owner, long usedAtMillis, int ttlMillis) {
        boolean isExpired(long nowMillis) {
            return nowMillis - usedAtMillis >= ttlMillis;
        }

        double value(long nowMillis) {
            return (1.0 + cached.tokens()) / (HALF_VALUE_MILLIS + nowMillis - usedAtMillis);
        }
    }

    /**
     * Creates an empty index.
     *
     * @param maxEntries the number of chats to remember; short and old ones are evicted first
     */
    public PrefixCacheIndex(int maxEntries) {
        this.maxEntries = maxEntries;
    }

    /**
     * Returns the idle session that this request continues; null if none. A side request with other
     * tools or template variables continues none, since it could overwrite the whole session.
     */
    synchronized @Nullable Claim find(PrefixHasher hasher, SharedPrefix request, long nowMillis) {
        evictExpired(nowMillis);
        for (ByteBuffer hash : hasher.prefixHashes()) {
            Entry entry = chats.get(hash);
            if (entry != null && entry.cached().request().hasSameSettings(request)) {
                return new Claim(hash, entry.cached());
            }
        }
        return null;
    }

    /** Removes and returns the result of {@link #find}. */
    synchronized @Nullable Claim take(PrefixHasher hasher, SharedPrefix request, long nowMillis) {
        Claim claim = find(hasher, request, nowMillis);
        if (claim != null) {
            chats.remove(claim.hash());
        }
        return claim;
    }

    /** Records that a request with this prefix hash can continue a cached session. */
    synchronized void put(
            ByteBuffer hash, CachedSession cached, String owner, long nowMillis, int ttlMillis) {
        put(chats, hash, new Entry(cached, owner, nowMillis, ttlMillis));
    }

    /** Returns the number of an account's cached chats. */
    synchronized int count(String owner) {
        return (int) chats.values().stream().filter(entry -> entry.owner().equals(owner)).count();
    }

    /** Records that a session runs, or is cached, so that others can copy its prefix. */
    synchronized void putSharedPrefix(CachedSession cached, long nowMillis, int ttlMillis) {
        Set<String> workers =
                Objects.requireNonNullElseGet(
                        workersByScope.remove(cached.route().account()), TreeSet::new);
        cached.route().stages().forEach(stage -> workers.add(stage.workerId()));
        workersByScope.put(cached.route().account(), workers);
        if (workersByScope.size() > SCOPES_PER_ENTRY * maxEntries) {
            workersByScope.pollFirstEntry();
        }
        if (cached.request().isShareable()) {
            put(
                    sharedPrefixes,
                    cached.route().session(),
                    new Entry(cached, "", nowMillis, ttlMillis));
        }
    }

    /** Returns the latest of the sessions that share the longest prefix with a request, or null. */
    synchronized @Nullable CachedSession longestMatch(SharedPrefix request, long nowMillis) {
        evictExpired(nowMillis);
        CachedSession best = null;
        int bestBytes = SharedPrefix.SHORT_BYTES;
        for (Entry entry : sharedPrefixes.values()) {
            int common = request.commonBytes(entry.cached().request());
            if (common >= bestBytes) {
                best = entry.cached();
                bestBytes = common;
            }
        }
        return best;
    }

    private <K> void put(Map<K, Entry> map, K key, Entry entry) {
        if (discardedScopes.contains(entry.cached().route().account())) {
            return;
        }
        long nowMillis = entry.usedAtMillis();
        evictExpired(nowMillis);
        map.remove(key);
        if (map.size() >= maxEntries) {
            Comparator<Entry> byValue = Comparator.comparingDouble(old -> old.value(nowMillis));
            map.remove(
                    Collections.min(map.entrySet(), Map.Entry.comparingByValue(byValue)).getKey());
        }
        map.put(key, entry);
    }

    /**
     * Keeps later requests from the caches to which a faulty worker has contributed. The stages
     * after it have cached its results, and share them within a scope, so whole scopes go.
     */
    public synchronized void discardCachesOf(String workerId) {
        workersByScope.forEach((scope, workers) -> {
            if (workers.contains(workerId)
                    && discardedScopes.add(scope)
                    && discardedScopes.size() > SCOPES_PER_ENTRY * maxEntries) {
                discardedScopes.removeFirst();
            }
        });
        for (Map<?, Entry> entries : List.of(chats, sharedPrefixes)) {
            entries.values()
                    .removeIf(entry -> discardedScopes.contains(entry.cached().route().account()));
        }
    }

    /** Returns a scope, or its successor if it was discarded. */
    synchronized String usableScope(String scope) {
        String usable = scope;
        while (discardedScopes.contains(usable)) {
            usable = UUID.nameUUIDFromBytes(usable.getBytes(StandardCharsets.UTF_8)).toString();
        }
        return usable;
    }

    /** The number of chats remembered. */
    synchronized int size() {
        return chats.size();
    }

    private void evictExpired(long nowMillis) {
        chats.values().removeIf(entry -> entry.isExpired(nowMillis));
        sharedPrefixes.values().removeIf(entry -> entry.isExpired(nowMillis));
    }
}
