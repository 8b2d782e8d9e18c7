package coop.sahkar.model.store.disk;

import coop.sahkar.model.store.piece.Piece;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Tracks the files in the store, their pins and their eviction order. Evicts the least recently
 * used file first, but never a pinned file or the pool's last copy. Does no I/O. Thread-safe.
 */
final class StoreIndex {
    private final long maxBytes;
    private final Map<StoredKey, Entry> entries = new TreeMap<>();
    private long useCounter;
    private Set<StoredKey> lastCopies = Set.of();

    private static final class Entry {
        final StoredKey key;
        long bytes;
        int pinCount;
        long lastUse;
        @Nullable PieceIndex verified;

        /** The index of a file that an earlier run completed and this run has not verified. */
        @Nullable PieceIndex unverified;

        Entry(StoredKey key) {
            this.key = key;
        }
    }

    /**
     * The result of reserving space.
     *
     * @param evicted the files that the caller must delete first; already removed from the index
     * @param fits false if eviction cannot free enough space, in which case nothing is evicted
     * @param pinnedBytes the size of the files that cannot currently be evicted
     */
    record Reservation(List<StoredKey> evicted, boolean fits, long pinnedBytes) {
        Reservation {
            evicted = List.copyOf(evicted);
        }
    }

    StoreIndex(long maxBytes) {
        this.maxBytes = maxBytes;
    }

    long maxBytes() {
        return maxBytes;
    }

    synchronized long usedBytes() {
        return entries.values().stream().mapToLong(entry -> entry.bytes).sum();
    }

    /**
     * Adds a file found on disk at startup. Call in least recently used order.
     *
     * @param pieces the piece index if the file is complete; otherwise null
     */
    synchronized void addExisting(StoredKey key, long bytes, @Nullable PieceIndex pieces) {
        Entry entry = entries.computeIfAbsent(key, Entry::new);
        entry.bytes = bytes;
        entry.lastUse = ++useCounter;
        entry.unverified = pieces;
    }

    /** Marks a file found at startup as damaged or outdated. */
    synchronized void invalidate(StoredKey key) {
        Entry entry = entries.get(key);
        if (entry != null) {
            entry.unverified = null;
        }
    }

    /** Records that a complete file has disappeared. A pinned one keeps its space. */
    synchronized void onDeleted(StoredKey key) {
        Entry entry = entries.get(key);
        if (entry != null && entry.pinCount == 0) {
            entries.remove(key);
        } else if (entry != null) {
            entry.verified = null;
            entry.unverified = null;
        }
    }

    /** Replaces the set of files that must not be evicted because no other node has them. */
    synchronized void setLastCopies(Set<StoredKey> keys) {
        lastCopies = Set.copyOf(keys);
    }

    synchronized List<StoredKey> completeFiles() {
        return entries.values().stream()
                .filter(entry -> entry.verified != null || entry.unverified != null)
                .map(entry -> entry.key)
                .toList();
    }

    /**
     * Reserves space for {@code key} and pins it, so that it is not evicted during the download.
     */
    synchronized Reservation reserve(StoredKey key, long bytes) {
        Entry target = entries.computeIfAbsent(key, Entry::new);
        long otherBytes = usedBytes() - target.bytes;
        List<StoredKey> evicted = new ArrayList<>();
        for (Entry entry : evictionCandidates(target)) {
            if (otherBytes + bytes <= maxBytes) {
                break;
            }
            otherBytes -= entry.bytes;
            evicted.add(entry.key);
        }
        boolean fits = otherBytes + bytes <= maxBytes;
        if (fits) {
            evicted.forEach(entries::remove);
            target.bytes = bytes;
            target.pinCount++;
            target.lastUse = ++useCounter;
        } else if (target.bytes == 0 && target.pinCount == 0) {
            entries.remove(key);
        }
        return new Reservation(fits ? evicted : List.of(), fits, otherBytes);
    }

    private List<Entry> evictionCandidates(Entry excluded) {
        return entries.values().stream()
                .filter(entry ->
                        entry != excluded && entry.pinCount == 0 && !lastCopies.contains(entry.key))
                .sorted(Comparator.comparingLong(entry -> entry.lastUse))
                .toList();
    }

    /** Marks a file as complete and verified, so that its pieces may be served. */
    synchronized void markVerified(StoredKey key, PieceIndex pieces) {
        Entry entry = entries.get(key);
        if (entry != null) {
            entry.verified = pieces;
        }
    }

    /** Pins a file if it is verified and has exactly these pieces; otherwise returns false. */
    synchronized boolean pin(StoredKey key, PieceIndex pieces) {
        Entry entry = entries.get(key);
        if (entry == null
                || entry.verified == null
                || !entry.verified.encode().equals(pieces.encode())) {
            return false;
        }
        entry.pinCount++;
        entry.lastUse = ++useCounter;
        return true;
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
            PieceIndex pieces = entry.verified == null ? entry.unverified : entry.verified;
            if (pieces == null || !modelId.test(entry.key.modelId())) {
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
