package coop.sahkar.worker.engine.session;

import coop.sahkar.worker.stage.KvDisk;
import coop.sahkar.worker.stage.OffloadedKv;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/** The saved recurrent states or sliding windows of one session, by length. */
final class CheckpointSet {
    private final TreeMap<Integer, OffloadedKv> byLength = new TreeMap<>();

    /** Takes over a state that is longer than all others. */
    void add(OffloadedKv state) {
        removeAfter(state.positions() - 1);
        byLength.put(state.positions(), state);
    }

    int size() {
        return byLength.size();
    }

    long memoryBytes() {
        return byLength.values().stream().mapToLong(OffloadedKv::memoryBytes).sum();
    }

    /** Returns the longest state with at most this many positions; null if there is none. */
    @Nullable OffloadedKv floor(int positions) {
        removeIf(OffloadedKv::isLost);
        Map.Entry<Integer, OffloadedKv> entry = byLength.floorEntry(positions);
        return entry == null ? null : entry.getValue();
    }

    /** Frees the states with more than this many positions. */
    void removeAfter(int positions) {
        Map<Integer, OffloadedKv> later = byLength.tailMap(positions, false);
        later.values().forEach(OffloadedKv::close);
        later.clear();
    }

    /** Moves the states to disk, and frees those that do not fit there. */
    void moveTo(KvDisk disk) {
        removeIf(state -> !state.moveTo(disk));
    }

    private void removeIf(Predicate<OffloadedKv> condition) {
        for (OffloadedKv state : List.copyOf(byLength.values())) {
            if (condition.test(state)) {
                byLength.remove(state.positions());
                state.close();
            }
        }
    }

    /**
     * Frees the state that saves the fewest rows. The first one ends the system prompt and the last
     * one serves an edit, so those two go last.
     *
     * @return false if there is none
     */
    boolean removeLeastUseful() {
        if (byLength.isEmpty()) {
            return false;
        }
        int victim = byLength.lastKey();
        int smallestGap = Integer.MAX_VALUE;
        int previous = byLength.firstKey();
        for (int length : byLength.headMap(victim).keySet()) {
            if (length > previous && length - previous < smallestGap) {
                smallestGap = length - previous;
                victim = length;
            }
            previous = length;
        }
        Objects.requireNonNull(byLength.remove(victim)).close();
        return true;
    }
}
