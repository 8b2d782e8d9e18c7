package coop.sahkar.coordinator.placement;

import java.util.Iterator;
import java.util.Map;
import java.util.SortedMap;
import org.jspecify.annotations.Nullable;

/** Looks up ascending keys in a sorted map in a single pass. */
final class SortedMapCursor<V> {
    private final Iterator<Map.Entry<String, V>> entries;
    private Map.@Nullable Entry<String, V> current;

    /**
     * Creates a cursor at the first entry.
     *
     * @param map sorted by the natural order of its keys
     */
    SortedMapCursor(SortedMap<String, V> map) {
        this.entries = map.entrySet().iterator();
        advance();
    }

    /** Returns the value for a key, or null. Keys must be passed in ascending order. */
    @Nullable V seek(String key) {
        while (current != null && current.getKey().compareTo(key) < 0) {
            advance();
        }
        return current != null && current.getKey().equals(key) ? current.getValue() : null;
    }

    private void advance() {
        current = entries.hasNext() ? entries.next() : null;
    }
}
