package coop.sahkar.coordinator.gateway.prefix;

import com.google.common.collect.Comparators;
import com.google.common.collect.ComparisonChain;
import com.google.common.collect.HashMultiset;
import com.google.common.collect.Maps;
import com.google.common.collect.Multiset;
import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.common.HmacSecret;
import coop.sahkar.coordinator.routing.PreferredStage;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.PrefixIndexEntry;
import coop.sahkar.proto.v1.PrefixIndexUpdate;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.SecureRandom;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.SequencedMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Tracks where the sessions of finished or interrupted chats are cached, so that a chat's next turn
 * can continue its session and other requests of the account can reuse its prefix. This is soft
 * state: losing it only costs recomputing a prefix.
 *
 * <p>It stores keyed hashes (see {@link PrefixHasher} and {@link SharedPrefix}) and never text. A
 * chat is removed when its next turn starts, so that two requests never run in one session. For the
 * same reason, a session that another coordinator has served is only copied, never continued. A
 * false match is harmless, because the head compares tokens and recomputes what differs.
 * Thread-safe.
 */
public final class PrefixCacheIndex {
    /** An entry of this age is worth half as much as a new one, as in the workers' caches. */
    private static final int HALF_VALUE_MILLIS = 60_000;

    /** Workers may cache a scope for longer than this index remembers its sessions. */
    private static final int SCOPES_PER_ENTRY = 4;

    /** A restored session may have used this many epochs since it was saved. */
    private static final int UNSAVED_EPOCHS = 1024;

    /** A full index evicts one in this many entries at once, since finding them reads all. */
    private static final int EVICTION_DIVISOR = 128;

    private static final int KEY_BYTES = 32;

    private final int maxEntries;
    private ByteString key;
    private long keyCreatedMillis;

    /** Counts the changes. */
    private long version = 1;

    /** The idle sessions, by the hash that their next turn looks up. */
    private final Entries<ByteBuffer> chats = new Entries<>();

    /** The idle and running sessions whose prefix another session may copy, oldest first. */
    private final Entries<SessionId> sharedPrefixes = new Entries<>();

    /**
     * By cache scope, the workers that have computed for it, also before a repair. Least recent
     * first.
     */
    private final SequencedMap<String, Set<String>> workersByScope = new LinkedHashMap<>();

    /**
     * The scopes whose caches may hold a faulty worker's results, oldest first, with the version
     * that added each.
     */
    private final SequencedMap<String, Long> discardedScopes = new LinkedHashMap<>();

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

        PrefixIndexEntry.Builder toWire() {
            PrefixIndexEntry.Builder wire = request.toWire().setBytes(bytes).setTokens(tokens);
            wire.getRouteBuilder()
                    .setSessionHigh(route.session().high())
                    .setSessionLow(route.session().low())
                    .setEpoch(epoch)
                    .setModelId(route.modelId())
                    .setBlockCount(route.blockCount())
                    .setAccount(route.account())
                    .addAllStages(route.stages().stream().map(Wire::toWire).toList());
            return wire;
        }

        static CachedSession fromWire(PrefixIndexEntry wire) {
            var route = wire.getRoute();
            Ticket expired =
                    new Ticket(
                            new SessionId(route.getSessionHigh(), route.getSessionLow()),
                            route.getEpoch(),
                            route.getModelId(),
                            route.getBlockCount(),
                            route.getStagesList().stream().map(Wire::fromWire).toList(),
                            route.getAccount(),
                            1,
                            0,
                            0);
            return new CachedSession(
                    expired,
                    route.getEpoch() + UNSAVED_EPOCHS,
                    SharedPrefix.fromWire(wire),
                    wire.getBytes(),
                    wire.getTokens());
        }
    }

    /**
     * A chat's previous turn, and the hash under which it was registered.
     *
     * @param own whether this coordinator has served it, and so may continue it
     */
    record Claim(ByteBuffer hash, CachedSession cached, boolean own) {}

    /** The changes up to a version. */
    record Changes(PrefixIndexUpdate update, long version) {}

    private record Entry(
            CachedSession cached,
            String owner,
            long usedAtMillis,
            int ttlMillis,
            boolean own,
            long version) {
        long expiryMillis() {
            return usedAtMillis + ttlMillis;
        }

        double value(long nowMillis) {
            return (1.0 + cached.tokens())
                    / (HALF_VALUE_MILLIS + Math.max(0, nowMillis - usedAtMillis));
        }
    }

    /** Entries in the order of their last use. Most requests need no pass over them. */
    private static final class Entries<K> {
        private final Map<K, Entry> byKey = new LinkedHashMap<>();
        private final Multiset<String> owners = HashMultiset.create();

        /** No entry expires before this time. */
        private long nextExpiryMillis = Long.MAX_VALUE;

        void add(K key, Entry entry) {
            byKey.put(key, entry);
            owners.add(entry.owner());
            nextExpiryMillis = Math.min(nextExpiryMillis, entry.expiryMillis());
        }

        void remove(K key) {
            Entry removed = byKey.remove(key);
            if (removed != null) {
                owners.remove(removed.owner());
            }
        }

        void removeIf(Predicate<Entry> filter) {
            List.copyOf(Maps.filterValues(byKey, filter::test).keySet()).forEach(this::remove);
        }

        void evictExpired(long nowMillis) {
            if (nowMillis >= nextExpiryMillis) {
                removeIf(entry -> nowMillis >= entry.expiryMillis());
                nextExpiryMillis =
                        byKey.values().stream()
                                .mapToLong(Entry::expiryMillis)
                                .min()
                                .orElse(Long.MAX_VALUE);
            }
        }
    }

    /**
     * Creates an empty index.
     *
     * @param maxEntries the number of chats to remember; short and old ones are evicted first, and
     *     those of an account that has many
     */
    public PrefixCacheIndex(int maxEntries, long unixMillis) {
        this.maxEntries = maxEntries;
        byte[] random = new byte[KEY_BYTES];
        new SecureRandom().nextBytes(random);
        this.key = ByteString.copyFrom(random);
        this.keyCreatedMillis = unixMillis;
    }

    /** The key of the hashes. */
    public synchronized HmacSecret key() {
        return new HmacSecret(key.toByteArray());
    }

    synchronized long version() {
        return version;
    }

    /** Returns the oldest changes after a version, and the key. */
    synchronized Changes changesSince(long since, int maxChanges, Time time) {
        long nowMillis = time.monotonicMillis();
        long offset = time.unixMillis() - nowMillis;
        evictExpired(nowMillis);
        PrefixIndexUpdate.Builder update =
                PrefixIndexUpdate.newBuilder().setKey(key).setKeyCreatedMillis(keyCreatedMillis);
        NavigableMap<Long, Runnable> changes = new TreeMap<>();
        discardedScopes.forEach(
                (scope, added) -> changes.put(added, () -> update.addDiscardedScopes(scope)));
        sharedPrefixes.byKey.values().stream()
                .filter(entry -> entry.version() > since)
                .forEach(entry ->
                        changes.put(
                                entry.version(), () -> update.addEntries(toWire(entry, offset))));
        chats.byKey.forEach((hash, entry) -> {
            if (entry.version() > since) {
                changes.put(
                        entry.version(),
                        () ->
                                update.addEntries(
                                        toWire(entry, offset)
                                                .setChatHash(
                                                        ByteString.copyFrom(hash.duplicate()))));
            }
        });
        long last =
                changes.tailMap(since, false).keySet().stream()
                        .skip(maxChanges - 1L)
                        .findFirst()
                        .orElse(version);
        changes.subMap(since, false, last, true).values().forEach(Runnable::run);
        return new Changes(update.build(), last);
    }

    private PrefixIndexEntry.Builder toWire(Entry entry, long unixOffsetMillis) {
        return entry.cached()
                .toWire()
                .setUsedAtMillis(entry.usedAtMillis() + unixOffsetMillis)
                .setTtlMillis(entry.ttlMillis())
                .setOwn(entry.own())
                .addAllScopeWorkers(
                        workersByScope.getOrDefault(entry.cached().route().account(), Set.of()));
    }

    /**
     * Applies changes that this coordinator has saved, or that another one has sent.
     *
     * @return false if their key is newer, so that their sender must adopt this one's
     * @throws IllegalArgumentException if they are malformed
     */
    synchronized boolean apply(PrefixIndexUpdate update, boolean saved, Time time) {
        if (update.getKey().size() != KEY_BYTES) {
            throw new IllegalArgumentException("the prefix index has no valid key");
        }
        int order =
                ComparisonChain.start()
                        .compare(update.getKeyCreatedMillis(), keyCreatedMillis)
                        .compare(
                                update.getKey(),
                                key,
                                ByteString.unsignedLexicographicalComparator())
                        .result();
        if (saved || order < 0) {
            key = update.getKey();
            keyCreatedMillis = update.getKeyCreatedMillis();
            version++;
        }
        update.getDiscardedScopesList().forEach(this::discard);
        for (PrefixIndexEntry wire : update.getEntriesList()) {
            CachedSession cached = CachedSession.fromWire(wire);
            SessionId session = cached.route().session();
            long ageMillis = Math.max(0, time.unixMillis() - wire.getUsedAtMillis());
            Entry entry =
                    new Entry(
                            cached,
                            cached.route().account(), // the cache scope; the account is not sent
                            time.monotonicMillis() - ageMillis,
                            wire.getTtlMillis(),
                            saved && wire.getOwn(),
                            ++version);
            scopeWorkers(cached.route().account()).addAll(wire.getScopeWorkersList());
            if (wire.getChatHash().isEmpty()) {
                put(sharedPrefixes, session, entry);
            } else {
                chats.removeIf(turn -> turn.cached().route().session().equals(session));
                put(chats, wire.getChatHash().asReadOnlyByteBuffer(), entry);
            }
        }
        return key.equals(update.getKey());
    }

    /**
     * Returns the idle session that this request continues; null if none. A side request with other
     * tools or template variables continues none, since it could overwrite the whole session.
     */
    synchronized @Nullable Claim find(PrefixHasher hasher, SharedPrefix request, long nowMillis) {
        evictExpired(nowMillis);
        for (ByteBuffer hash : hasher.prefixHashes()) {
            Entry entry = chats.byKey.get(hash);
            if (entry != null && entry.cached().request().hasSameSettings(request)) {
                return new Claim(hash, entry.cached(), entry.own());
            }
        }
        return null;
    }

    /** Returns the result of {@link #find}, and removes it if it can be continued. */
    synchronized @Nullable Claim take(PrefixHasher hasher, SharedPrefix request, long nowMillis) {
        Claim claim = find(hasher, request, nowMillis);
        if (claim != null && claim.own()) {
            chats.remove(claim.hash());
        }
        return claim;
    }

    /** Records that a request with this prefix hash can continue a cached session. */
    synchronized void put(
            ByteBuffer hash, CachedSession cached, String owner, long nowMillis, int ttlMillis) {
        put(chats, hash, new Entry(cached, owner, nowMillis, ttlMillis, true, ++version));
    }

    /** Returns the number of an account's cached chats. */
    synchronized int count(String owner) {
        return chats.owners.count(owner);
    }

    /** Records that a session runs, or is cached, so that others can copy its prefix. */
    synchronized void putSharedPrefix(
            CachedSession cached, String owner, long nowMillis, int ttlMillis) {
        Set<String> workers = scopeWorkers(cached.route().account());
        cached.route().stages().forEach(stage -> workers.add(stage.workerId()));
        if (cached.request().isShareable()) {
            put(
                    sharedPrefixes,
                    cached.route().session(),
                    new Entry(cached, owner, nowMillis, ttlMillis, true, ++version));
        }
    }

    private Set<String> scopeWorkers(String scope) {
        Set<String> workers =
                Objects.requireNonNullElseGet(workersByScope.remove(scope), TreeSet::new);
        workersByScope.put(scope, workers);
        if (workersByScope.size() > SCOPES_PER_ENTRY * maxEntries) {
            workersByScope.pollFirstEntry();
        }
        return workers;
    }

    /** Returns the latest of the sessions that share the longest prefix with a request, or null. */
    synchronized @Nullable CachedSession longestMatch(SharedPrefix request, long nowMillis) {
        evictExpired(nowMillis);
        CachedSession best = null;
        int bestBytes = SharedPrefix.SHORT_BYTES;
        for (Entry entry : sharedPrefixes.byKey.values()) {
            int common = request.commonBytes(entry.cached().request());
            if (common >= bestBytes) {
                best = entry.cached();
                bestBytes = common;
            }
        }
        return best;
    }

    private <K> void put(Entries<K> entries, K key, Entry entry) {
        if (discardedScopes.containsKey(entry.cached().route().account())) {
            return;
        }
        long nowMillis = entry.usedAtMillis();
        evictExpired(nowMillis);
        entries.remove(key);
        if (entries.byKey.size() >= maxEntries) {
            Comparator<Entry> byValue =
                    Comparator.comparingDouble(
                            old -> old.value(nowMillis) / entries.owners.count(old.owner()));
            entries.byKey.entrySet().stream()
                    .collect(
                            Comparators.least(
                                    Math.ceilDiv(maxEntries, EVICTION_DIVISOR),
                                    Map.Entry.<K, Entry>comparingByValue(byValue)))
                    .stream()
                    .map(Map.Entry::getKey)
                    .toList()
                    .forEach(entries::remove);
        }
        entries.add(key, entry);
    }

    /**
     * Keeps later requests from the caches to which a faulty worker has contributed. The stages
     * after it have cached its results, and share them within a scope, so whole scopes go.
     */
    public synchronized void discardCachesOf(String workerId) {
        workersByScope.forEach((scope, workers) -> {
            if (workers.contains(workerId)) {
                discard(scope);
            }
        });
    }

    private void discard(String scope) {
        discardedScopes.computeIfAbsent(scope, _ -> ++version);
        if (discardedScopes.size() > SCOPES_PER_ENTRY * maxEntries) {
            discardedScopes.pollFirstEntry();
        }
        for (Entries<?> entries : List.of(chats, sharedPrefixes)) {
            entries.removeIf(entry -> entry.cached().route().account().equals(scope));
        }
    }

    /** Returns a scope, or its successor if it was discarded. */
    synchronized String usableScope(String scope) {
        String usable = scope;
        while (discardedScopes.containsKey(usable)) {
            usable = UUID.nameUUIDFromBytes(usable.getBytes(StandardCharsets.UTF_8)).toString();
        }
        return usable;
    }

    /** The number of chats remembered. */
    synchronized int size() {
        return chats.byKey.size();
    }

    private void evictExpired(long nowMillis) {
        chats.evictExpired(nowMillis);
        sharedPrefixes.evictExpired(nowMillis);
    }
}
