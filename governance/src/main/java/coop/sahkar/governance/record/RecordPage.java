package coop.sahkar.governance.record;

import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Predicate;

/**
 * A bounded selection of the record's entries.
 *
 * @param entries by index
 * @param start the first index that was scanned
 * @param end the index after the last one that was scanned
 */
public record RecordPage(SortedMap<Integer, String> entries, int start, int end) {
    public static final int MAX_ENTRIES = 1_000;

    /** Only a page's first entry may exceed this. */
    public static final int MAX_BYTES = 1024 * 1024;

    /** Bounds the work for a page whose entries are mostly skipped. */
    public static final int MAX_SCANNED_BYTES = 32 * 1024 * 1024;

    /**
     * The entries that a page holds, by their types or their actions.
     *
     * @param only empty for all
     */
    public record Kinds(Set<String> only, Set<String> skipped) {
        public static final Kinds ALL = new Kinds(Set.of(), Set.of());

        /** Every entry starts with its type, and a text in it has no bare quotes. */
        private static Predicate<String> matcher(Set<String> kinds) {
            List<String> types = kinds.stream().map("{\"type\":\"%s\""::formatted).toList();
            List<String> actions = kinds.stream().map("\"action\":\"%s\""::formatted).toList();
            return entry ->
                    types.stream().anyMatch(entry::startsWith)
                            || actions.stream().anyMatch(entry::contains);
        }
    }

    /** Selects up to {@code limit} entries from {@code start}. */
    public static RecordPage from(RecordReader record, long start, int limit, Kinds kinds) {
        return scan(record, Math.clamp(start, 0, record.size()), 1, limit, kinds);
    }

    /** Selects the newest entries below the index {@code end}. */
    public static RecordPage before(RecordReader record, long end, int limit, Kinds kinds) {
        return scan(record, Math.clamp(end, 0, record.size()) - 1, -1, limit, kinds);
    }

    /** A page ends before a missing segment, and fails only if it would start with one. */
    private static RecordPage scan(
            RecordReader record, int first, int step, int limit, Kinds kinds) {
        Predicate<String> skipped = Kinds.matcher(kinds.skipped());
        Predicate<String> wanted = kinds.only().isEmpty() ? _ -> true : Kinds.matcher(kinds.only());
        SortedMap<Integer, String> entries = new TreeMap<>();
        long bytes = 0;
        long scanned = 0;
        int index = first;
        while (index >= 0
                && index < record.size()
                && entries.size() < Math.min(limit, MAX_ENTRIES)
                && scanned < MAX_SCANNED_BYTES) {
            String entry;
            try {
                entry = record.entry(index);
            } catch (MissingSegmentException e) {
                if (index == first) {
                    throw e;
                }
                break;
            }
            scanned += entry.length();
            if (wanted.test(entry) && !skipped.test(entry)) {
                bytes += entry.getBytes(StandardCharsets.UTF_8).length;
                if (bytes > MAX_BYTES && !entries.isEmpty()) {
                    break;
                }
                entries.put(index, entry);
            }
            index += step;
        }
        return step > 0
                ? new RecordPage(entries, first, index)
                : new RecordPage(entries, index + 1, first + 1);
    }
}
