package coop.sahkar.coordinator.placement;

import coop.sahkar.proto.Span;
import java.util.Collection;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/**
 * Checks whether a model survives the loss of any one worker: the others must still form a chain,
 * so that generations continue at once instead of waiting for a download.
 */
final class Redundancy {
    private Redundancy() {}

    /** True if a chain remains without the given worker. */
    static boolean survivesLossOf(ModelAllocation model, WorkerAllocation lost) {
        SortedSet<Span> remaining = new TreeSet<>(model.spans());
        for (PlannedShard shard : lost.shards()) {
            if (shard.model() == model && model.replicaCount(shard.span()) == 1) {
                remaining.remove(shard.span());
            }
        }
        return Chains.minStages(model.blockCount(), remaining) > 0;
    }

    /**
     * Counts the workers without which these shards form no chain; {@code Integer.MAX_VALUE} if
     * they form none at all.
     */
    static int criticalWorkers(int blocks, Collection<PlannedShard> shards) {
        SortedMap<Span, @Nullable WorkerAllocation> onlyHolder = new TreeMap<>();
        for (PlannedShard shard : shards) {
            boolean soleHolder =
                    !onlyHolder.containsKey(shard.span())
                            || onlyHolder.get(shard.span()) == shard.worker();
            onlyHolder.put(shard.span(), soleHolder ? shard.worker() : null);
        }
        if (Chains.minStages(blocks, onlyHolder.keySet()) == 0) {
            return Integer.MAX_VALUE;
        }
        int count = 0;
        SortedSet<Integer> tried = new TreeSet<>();
        for (WorkerAllocation lost : onlyHolder.values()) {
            if (lost != null && tried.add(lost.index())) {
                SortedSet<Span> remaining = new TreeSet<>(onlyHolder.keySet());
                remaining.removeIf(span -> onlyHolder.get(span) == lost);
                count += Chains.minStages(blocks, remaining) == 0 ? 1 : 0;
            }
        }
        return count;
    }
}
