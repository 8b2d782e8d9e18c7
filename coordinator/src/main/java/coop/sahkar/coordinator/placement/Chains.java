package coop.sahkar.coordinator.placement;

import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.SortedSet;
import java.util.TreeSet;

/** Functions on chains: sequences of contiguous spans that cover a model. */
final class Chains {
    /** The maximum number of chains enumerated when a worker must choose between two spans. */
    private static final int MAX_CHAINS = 64;

    private Chains() {}

    /** Returns the number of stages of the shortest chain; 0 if there is none. */
    static int minStages(int blocks, Collection<Span> spans) {
        int[] stages = new int[blocks + 1];
        Arrays.fill(stages, Integer.MAX_VALUE);
        stages[0] = 0;
        Span[] sorted = spans.toArray(Span[]::new);
        Arrays.sort(sorted);
        for (Span span : sorted) {
            if (stages[span.first()] != Integer.MAX_VALUE) {
                stages[span.end()] = Math.min(stages[span.end()], stages[span.first()] + 1);
            }
        }
        return stages[blocks] == Integer.MAX_VALUE ? 0 : stages[blocks];
    }

    /**
     * Returns the largest KV cache size that all spans of some chain have; 0 if there is no chain.
     */
    static int maxKvCells(int blocks, Map<Span, Integer> cellsBySpan) {
        SortedSet<Integer> sizes = new TreeSet<>(cellsBySpan.values());
        while (!sizes.isEmpty()) {
            int cells = sizes.removeLast();
            List<Span> spans =
                    cellsBySpan.entrySet().stream()
                            .filter(span -> span.getValue() >= cells)
                            .map(Map.Entry::getKey)
                            .toList();
            if (minStages(blocks, spans) > 0) {
                return cells;
            }
        }
        return 0;
    }

    /** Enumerates up to {@link #MAX_CHAINS} chains. */
    static List<List<Span>> all(int blocks, Collection<Span> spans) {
        List<List<Span>> found = new ArrayList<>();
        extend(blocks, List.copyOf(spans), List.of(), found);
        return found;
    }

    private static void extend(
            int blocks, List<Span> spans, List<Span> prefix, List<List<Span>> found) {
        int end = prefix.isEmpty() ? 0 : prefix.getLast().end();
        if (end == blocks) {
            found.add(prefix);
            return;
        }
        for (Span span : spans) {
            if (span.first() == end && found.size() < MAX_CHAINS) {
                List<Span> longer = new ArrayList<>(prefix);
                longer.add(span);
                extend(blocks, spans, longer, found);
            }
        }
    }
}
