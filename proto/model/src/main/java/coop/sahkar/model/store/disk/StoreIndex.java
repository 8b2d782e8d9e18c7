package coop.sahkar.model.store.disk;

import coop.sahkar.model.store.piece.Piece;
import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.proto.Limits;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Tracks the files in the store, their pins and their eviction order. Never evicts a pinned file,
 * the pool's last copy, or a file that is wanted at least as much as the new one. Of the others it
 * first evicts those that mostly live on in the new file, then the least recently used. Does no
 * I/O. Thread-safe.
 */
final class StoreIndex {

    private long maxBytes;
    private final Map<StoredKey, Entry> entries = new TreeMap<>();
    private long useCounter;
    private Set<StoredKey> lastCopies = Set.of();
    private Set<StoredKey> assigned = Set.of();
    private Set<StoredKey> prefetched = Set.of();

    private enum Priority {
        NONE,
        PREFETCHED,
        ASSIGNED
    }

    private static final class Entry {
        final StoredKey key;
        long bytes;
        int pinCount;
        long lastUse;
        boolean complete;

        /** True from its eviction until {@link #onEvicted}; its space is already given away. */
        boolean evicting;

        /** True if it was last obtained without a priority, so that no assignment releases it. */
        boolean unmanaged;

        /** Null if the index on disk is damaged. */
        @Nullable PieceIndex pieces;

        Entry(StoredKey key) {
            this.key = key;
        }

        void beginEviction() {
            bytes = 0;
            complete = false;
            evicting = true;
        }

        boolean isForCheck() {
            return key.checkShard().isPresent();
        }

        boolean isProvisional() {
            return pieces != null && pieces.isProvisional();
        }

        /**
         * True for a provisional download of which most moves into this other file of its model.
         */
        boolean isSupersededBy(StoredKey otherKey, PieceIndex other) {
            return isProvisional()
                    && ShardKey.haveSameName(key.modelId(), otherKey.modelId())
                    && 2 * sharedBytes(other) > bytes;
        }

        long sharedBytes(PieceIndex other) {
            return pieces == null ? 0 : pieces.sharedBytes(other);
        }
    }

    /**
     * A file other than the one that is being obtained.
     *
     * @param pieces null if it shares no piece with that one
     */
    record OtherFile(StoredKey key, @Nullable PieceIndex pieces) {}

    /** The result of reserving space. */
    sealed interface Reservation {}

    /** The file is pinned. The caller deletes the evicted files and calls {@link #onEvicted}. */
    record Reserved(List<OtherFile> evicted) implements Reservation {}

    /**
     * Eviction cannot free enough space, and nothing was evicted.
     *
     * @param keptBytes the size of the files that cannot currently be evicted
     * @param temporary whether the file fits once the files that are no longer wanted are released
     */
    record Refused(long keptBytes, boolean temporary) implements Reservation {}

    StoreIndex(long maxBytes) {
        this.maxBytes = maxBytes;
    }

    synchronized long maxBytes() {
        return maxBytes;
    }

    synchronized void setMaxBytes(long bytes) {
        maxBytes = bytes;
    }

    synchronized long usedBytes() {
        return entries.values().stream().mapToLong(entry -> entry.bytes).sum();
    }

    /** Adds a file found on disk at startup. Call in least recently used order. */
    synchronized void addExisting(
            StoredKey key, long bytes, @Nullable PieceIndex pieces, boolean complete) {
        Entry entry = entries.computeIfAbsent(key, Entry::new);
        entry.bytes = bytes;
        entry.lastUse = ++useCounter;
        entry.pieces = pieces;
        entry.complete = complete && pieces != null;
    }

    /**
     * Records a pinned file's pieces, and whether it has all of them, so that they may be served.
     */
    synchronized void update(StoredKey key, PieceIndex pieces, boolean complete) {
        Entry entry = Objects.requireNonNull(entries.get(key));
        entry.pieces = pieces;
        entry.complete = complete;
    }

    /** Records that a complete file has disappeared. A pinned one keeps its space. */
    synchronized void onDeleted(StoredKey key) {
        Entry entry = entries.get(key);
        if (entry != null && entry.pinCount == 0 && !entry.evicting) {
            entries.remove(key);
        } else if (entry != null) {
            entry.complete = false;
        }
    }

    /** Replaces the set of files that must not be evicted because no other node has them. */
    synchronized void setLastCopies(Set<StoredKey> keys) {
        lastCopies = Set.copyOf(keys);
    }

    synchronized void setWanted(Set<StoredKey> newAssigned, Set<StoredKey> newPrefetched) {
        assigned = Set.copyOf(newAssigned);
        prefetched = Set.copyOf(newPrefetched);
    }

    private Priority priority(StoredKey key) {
        if (assigned.contains(key)) {
            return Priority.ASSIGNED;
        }
        return prefetched.contains(key) ? Priority.PREFETCHED : Priority.NONE;
    }

    synchronized List<StoredKey> completeFiles() {
        return entries.values().stream()
                .filter(entry -> entry.complete)
                .map(entry -> entry.key)
                .toList();
    }

    /**
     * Reserves space for {@code key} and pins it, so that it is not evicted during the download.
     *
     * @param freeBytes the free space on the disk; files are evicted to stay within it too, if that
     *     is enough
     */
    synchronized Reservation reserve(StoredKey key, PieceIndex pieces, long freeBytes) {
        Entry target = entries.getOrDefault(key, new Entry(key));
        Priority priority = priority(key);
        List<Entry> lesser =
                entries.values().stream()
                        .filter(entry ->
                                entry != target
                                        && !entry.evicting
                                        && !lastCopies.contains(entry.key))
                        .filter(entry ->
                                priority(entry.key) == Priority.NONE
                                        || priority(entry.key).compareTo(priority) < 0)
                        .filter(entry -> entry.isProvisional() || !pieces.isProvisional())
                        .filter(entry -> entry.isForCheck() || !target.isForCheck())
                        .toList();
        long usedBytes = usedBytes();
        long neededBytes = usedBytes - target.bytes + pieces.fileBytes();
        long minBytes = neededBytes - bytesOf(lesser, entry -> entry.pinCount == 0);
        if (target.evicting || minBytes > maxBytes) {
            long releasedBytes = bytesOf(lesser, entry -> entry.pinCount > 0 && !entry.unmanaged);
            return new Refused(
                    minBytes - pieces.fileBytes(),
                    target.evicting
                            || (priority != Priority.NONE && minBytes - releasedBytes <= maxBytes));
        }
        long diskBytes = usedBytes + freeBytes;
        if ((pieces.isProvisional() || target.isForCheck()) && minBytes > diskBytes) {
            return new Refused(minBytes - pieces.fileBytes(), false);
        }
        long limit = minBytes <= diskBytes ? Math.min(maxBytes, diskBytes) : maxBytes;
        if (target.isForCheck()) {
            limit =
                    Math.min(
                            limit,
                            minBytes + Math.max(0, Limits.MAX_CHECK_BYTES - pieces.fileBytes()));
        }
        List<OtherFile> evicted =
                neededBytes > limit || lesser.stream().anyMatch(Entry::isProvisional)
                        ? evict(lesser, neededBytes - limit, key, pieces)
                        : List.of();
        entries.put(key, target);
        target.bytes = pieces.fileBytes();
        target.pinCount++;
        target.lastUse = ++useCounter;
        target.unmanaged = priority == Priority.NONE && !target.isForCheck();
        return new Reserved(evicted);
    }

    private static long bytesOf(List<Entry> files, Predicate<Entry> filter) {
        return files.stream().filter(filter).mapToLong(entry -> entry.bytes).sum();
    }

    private List<OtherFile> evict(
            List<Entry> candidates, long bytes, StoredKey key, PieceIndex successor) {
        Map<StoredKey, Long> shared = new TreeMap<>();
        candidates.forEach(entry -> shared.put(entry.key, entry.sharedBytes(successor)));
        Comparator<Entry> order =
                Comparator.comparing((Entry entry) -> !entry.isSupersededBy(key, successor))
                        .thenComparing(entry -> !entry.isForCheck())
                        .thenComparing(entry -> priority(entry.key))
                        // A model's small files are obtained before the shard that needs its
                        // provisional download.
                        .thenComparing(entry -> entry.isProvisional() != key.shard().isPresent())
                        .thenComparing(
                                entry -> 2 * shared.getOrDefault(entry.key, 0L) < entry.bytes)
                        .thenComparingLong(entry -> entry.lastUse);
        List<OtherFile> evicted = new ArrayList<>();
        long freedBytes = 0;
        for (Entry entry : candidates.stream().sorted(order).toList()) {
            if ((freedBytes < bytes || entry.isSupersededBy(key, successor))
                    && entry.pinCount == 0) {
                freedBytes += entry.bytes;
                entry.beginEviction();
                // Other files than shards may still be mapped, and must not be truncated.
                boolean salvage =
                        shared.getOrDefault(entry.key, 0L) > 0 && entry.key.shard().isPresent();
                evicted.add(new OtherFile(entry.key, salvage ? entry.pieces : null));
            }
        }
        return evicted;
    }

    /** Evicts a model's files that are neither wanted nor in use; the caller deletes them. */
    synchronized List<StoredKey> evictModel(String modelId) {
        return evictUnwanted(key -> key.modelId().equals(modelId), Long.MAX_VALUE);
    }

    /**
     * Like {@link #evictModel}, for this many bytes of the least recently used files that have
     * another copy.
     */
    synchronized List<StoredKey> evictUnwanted(long bytes) {
        return bytes > 0 ? evictUnwanted(key -> !lastCopies.contains(key), bytes) : List.of();
    }

    private List<StoredKey> evictUnwanted(Predicate<StoredKey> filter, long bytes) {
        List<StoredKey> evicted = new ArrayList<>();
        long freedBytes = 0;
        for (Entry entry :
                entries.values().stream()
                        .sorted(Comparator.comparingLong(each -> each.lastUse))
                        .toList()) {
            if (freedBytes < bytes
                    && filter.test(entry.key)
                    && entry.pinCount == 0
                    && !entry.evicting
                    && priority(entry.key) == Priority.NONE) {
                freedBytes += entry.bytes;
                entry.beginEviction();
                evicted.add(entry.key);
            }
        }
        return evicted;
    }

    synchronized Map<String, Long> bytesByModel() {
        Map<String, Long> bytes = new TreeMap<>();
        entries.values().forEach(entry -> bytes.merge(entry.key.modelId(), entry.bytes, Long::sum));
        return bytes;
    }

    /** Ends an eviction. An interrupted one leaves a partial download of this size. */
    synchronized void onEvicted(StoredKey key, long remainingBytes) {
        Entry entry = Objects.requireNonNull(entries.get(key));
        entry.evicting = false;
        entry.bytes = remainingBytes;
        if (remainingBytes == 0) {
            entries.remove(key);
        }
    }

    /** Pins and returns the abandoned downloads that share pieces with a file. */
    synchronized List<OtherFile> pinAbandoned(PieceIndex pieces) {
        List<OtherFile> found = new ArrayList<>();
        for (Entry entry : entries.values()) {
            if (!entry.complete
                    && !entry.evicting
                    && entry.pinCount == 0
                    && entry.sharedBytes(pieces) > 0) {
                entry.pinCount++;
                found.add(new OtherFile(entry.key, entry.pieces));
            }
        }
        return found;
    }

    /** True while a provisional download that shares pieces with a file is in use. */
    synchronized boolean hasPinnedProvisional(PieceIndex pieces) {
        return entries.values().stream()
                .anyMatch(entry ->
                        entry.pinCount > 0
                                && entry.isProvisional()
                                && entry.sharedBytes(pieces) > 0);
    }

    /** Pins a file and returns its pieces; empty unless it is complete. */
    synchronized Optional<PieceIndex> pinComplete(StoredKey key) {
        Entry entry = entries.get(key);
        if (entry == null || !entry.complete) {
            return Optional.empty();
        }
        entry.pinCount++;
        return Optional.ofNullable(entry.pieces);
    }

    synchronized void unpin(StoredKey key) {
        Entry entry = entries.get(key);
        if (entry != null) {
            entry.pinCount--;
        }
    }

    /** A piece and the file that contains it. */
    record Location(StoredKey key, ShardLayout.PlacedPiece placed) {}

    /**
     * Finds a piece in a model's complete files and pins its file. The file may be unverified,
     * because the downloader verifies the piece.
     */
    synchronized Optional<Location> locateAndPin(
            Predicate<String> modelId, Predicate<Piece> piece) {
        for (Entry entry : entries.values()) {
            PieceIndex pieces = entry.pieces;
            if (pieces == null || !entry.complete || !modelId.test(entry.key.modelId())) {
                continue;
            }
            for (ShardLayout.PlacedPiece placed : pieces.pieces()) {
                if (piece.test(placed.piece())) {
                    entry.pinCount++;
                    return Optional.of(new Location(entry.key, placed));
                }
            }
        }
        return Optional.empty();
    }
}
