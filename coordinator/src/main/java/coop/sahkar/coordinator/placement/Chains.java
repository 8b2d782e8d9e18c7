package coop.sahkar.coordinator.placement;

import com.google.common.collect.LinkedHashMultiset;
import com.google.common.collect.Multiset;
import coop.sahkar.proto.Span;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Collection;
import java.util.Deque;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Predicate;

/** Functions on chains: sequences of contiguous spans that cover a model. */
final class Chains {
    /** The stages that a search for distinct workers may try. */
    private static final int MAX_TRIES = 10_000;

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

    /**
     * True if the router finds a route through these replicas, which is what "served" means: a
     * chain whose workers are all different, or can all serve several stages.
     */
    static boolean hasRoute(int blocks, List<Replica> replicas) {
        if (covers(blocks, replicas, Replica::multiStage)) {
            return true;
        }
        if (!covers(blocks, replicas, _ -> true)) {
            return false;
        }
        Multiset<String> shardCounts = LinkedHashMultiset.create();
        replicas.forEach(replica -> shardCounts.add(replica.workerId()));
        // Only the workers with several shards can be used twice, so only they tell prefixes apart.
        record Prefix(int end, Set<String> used) {}
        Deque<Prefix> open = new ArrayDeque<>(List.of(new Prefix(0, Set.of())));
        Set<Prefix> seen = new LinkedHashSet<>();
        while (!open.isEmpty() && seen.size() < MAX_TRIES && open.getLast().end() < blocks) {
            Prefix prefix = open.removeLast();
            for (Replica next : replicas) {
                if (next.span().first() == prefix.end()
                        && !prefix.used().contains(next.workerId())) {
                    Set<String> used = new TreeSet<>(prefix.used());
                    used.add(next.workerId());
                    used.removeIf(worker -> shardCounts.count(worker) == 1);
                    Prefix longer = new Prefix(next.span().end(), used);
                    if (seen.add(longer)) {
                        open.add(longer);
                    }
                }
            }
        }
        return open.stream().anyMatch(prefix -> prefix.end() == blocks);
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
