package coop.sahkar.worker.store;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * What lies in the store, who holds it, and what must go to make room: the least recently used
 * first, never one that is held or that nobody else has. No I/O. Safe for use by many threads.
 */
final class StoreIndex {
    private final long maxBytes;
    private final Map<StoredKey, Entry> rows = new TreeMap<>();
    private long uses;
    private Set<StoredKey> lastCopies = Set.of();

    private static final class Entry {
        final StoredKey key;
        long bytes;
        int holds;
        long lastUse;
        @Nullable PieceIndex checked;

        /** What an earlier run completed and nobody has checked since. */
        @Nullable PieceIndex found;

        Entry(StoredKey key) {
            this.key = key;
        }
    }

    /**
     * Whether there is room.
     *
     * @param evicted what has to be deleted first; already off the shelf
     * @param fits false when even then there is too little
     * @param heldBytes what cannot be evicted now
     */
    record Reservation(List<StoredKey> evicted, boolean fits, long heldBytes) {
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
        return rows.values().stream().mapToLong(row -> row.bytes).sum();
    }

    /**
     * Something found on the disk at start, the least recently used first.
     *
     * @param pieces of a file that is complete
     */
    synchronized void found(StoredKey key, long bytes, @Nullable PieceIndex pieces) {
        Entry row = rows.computeIfAbsent(key, Entry::new);
        row.bytes = bytes;
        row.lastUse = ++uses;
        row.found = pieces;
    }

    /** What was found is damaged, or is no longer what is wanted. */
    synchronized void lost(StoredKey key) {
        Entry row = rows.get(key);
        if (row != null) {
            row.found = null;
        }
    }

    /** From now on these are not evicted, and only these: nobody else has them. */
    synchronized void lastCopies(Set<StoredKey> keys) {
        lastCopies = Set.copyOf(keys);
    }

    /** Files that are complete. */
    synchronized List<StoredKey> complete() {
        return rows.values().stream()
                .filter(row -> row.checked != null || row.found != null)
                .map(row -> row.key)
                .toList();
    }

    /** Makes room for {@code key} and holds it, so that it is not evicted while it grows. */
    synchronized Reservation admit(StoredKey key, long bytes) {
        Entry own = rows.computeIfAbsent(key, Entry::new);
        long others = usedBytes() - own.bytes;
        List<StoredKey> evicted = new ArrayList<>();
        for (Entry row : idleByAge(own)) {
            if (others + bytes <= maxBytes) {
                break;
            }
            others -= row.bytes;
            rows.remove(row.key);
            evicted.add(row.key);
        }
        boolean fits = others + bytes <= maxBytes;
        if (fits) {
            own.bytes = bytes;
            own.holds++;
            own.lastUse = ++uses;
        } else if (own.bytes == 0 && own.holds == 0) {
            rows.remove(key);
        }
        return new Reservation(evicted, fits, others);
    }

    private List<Entry> idleByAge(Entry but) {
        return rows.values().stream()
                .filter(row -> row != but && row.holds == 0 && !lastCopies.contains(row.key))
                .sorted(Comparator.comparingLong(row -> row.lastUse))
                .toList();
    }

    /** The file is complete and its pieces are right: they may be given to others. */
    synchronized void checked(StoredKey key, PieceIndex pieces) {
        Entry row = rows.get(key);
        if (row != null) {
            row.checked = pieces;
        }
    }

    /** Holds a file that is checked and has these pieces. */
    synchronized boolean hold(StoredKey key, PieceIndex pieces) {
        Entry row = rows.get(key);
        if (row == null || row.checked == null || !row.checked.encode().equals(pieces.encode())) {
            return false;
        }
        row.holds++;
        row.lastUse = ++uses;
        return true;
    }

    /** Gives a hold back. */
    synchronized void release(StoredKey key) {
        Entry row = rows.get(key);
        if (row != null) {
            row.holds--;
        }
    }

    /** A piece and the file it lies in. */
    record Location(StoredKey key, ShardLayout.PlacedPiece placed) {}

    /**
     * Finds a piece in the complete files of a model and holds its file. Who fetches it checks it
     * again.
     */
    synchronized Optional<Location> locate(String modelId, String piece) {
        for (Entry row : rows.values()) {
            PieceIndex pieces = row.checked == null ? row.found : row.checked;
            if (pieces == null || !row.key.modelId().equals(modelId)) {
                continue;
            }
            for (ShardLayout.PlacedPiece placed : pieces.pieces()) {
                if (placed.piece().name().equals(piece)) {
                    row.holds++;
                    return Optional.of(new Location(row.key, placed));
                }
            }
        }
        return Optional.empty();
    }
}
