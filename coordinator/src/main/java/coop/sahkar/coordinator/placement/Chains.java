package coop.sahkar.coordinator.placement;

import coop.sahkar.proto.Span;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Predicate;

/** Functions on chains: sequences of contiguous spans that cover a model. */
final class Chains {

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

    /** The same for replicas. */
    static int maxKvCells(int blocks, List<Replica> replicas) {
        Map<Span, Integer> cells = new TreeMap<>();
        replicas.forEach(one -> cells.merge(one.span(), one.shard().kvCells(), Math::max));
        return maxKvCells(blocks, cells);
    }

    /** True if these replicas form a chain, which is what "served" means. */
    static boolean hasRoute(int blocks, List<Replica> replicas) {
        return covers(blocks, replicas, _ -> true);
    }

    /** Counts the single points of failure: the workers without which no chain remains. */
    static long criticalWorkers(int blocks, List<Replica> replicas) {
        Map<Span, String> onlyHolder = new TreeMap<>();
        replicas.forEach(
                replica -> onlyHolder.merge(replica.span(), replica.workerId(), (_, _) -> ""));
        return onlyHolder.values().stream()
                .distinct()
                .filter(lost -> !covers(blocks, replicas, one -> !one.workerId().equals(lost)))
                .count();
    }

    private static boolean covers(int blocks, List<Replica> replicas, Predicate<Replica> usable) {
        return minStages(blocks, replicas.stream().filter(usable).map(Replica::span).toList()) > 0;
    }
}
