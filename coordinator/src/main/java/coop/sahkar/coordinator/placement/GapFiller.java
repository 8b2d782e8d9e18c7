package coop.sahkar.coordinator.placement;

import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Assigns a model's missing spans to workers with free memory, so that existing shards need not
 * move. If memory is short, it may evict shards that have replicas on other workers.
 */
final class GapFiller {
    private final ModelAllocation model;
    private final List<WorkerAllocation> workers;
    private final int kvCells;
    private final boolean mayEvict;
    private final Cuts cuts;
    private UndoLog changes = new UndoLog();

    GapFiller(
            ModelAllocation model, List<WorkerAllocation> workers, int kvCells, boolean mayEvict) {
        this.model = model;
        this.workers = workers;
        this.kvCells = kvCells;
        this.mayEvict = mayEvict;
        this.cuts = model.spec().cuts();
    }

    /** Returns true if the model is now covered; otherwise nothing has changed. */
    boolean fill() {
        changes = new UndoLog();
        for (Span gap : GapFinder.missingSpans(model)) {
            if (!model.isObtainable(gap) || !(assignWhole(gap) || assignSplit(gap))) {
                changes.undo();
                return false;
            }
        }
        return true;
    }

    private boolean assignWhole(Span gap) {

        WorkerAllocation best = null;
        long bestCost = Long.MAX_VALUE;
        for (WorkerAllocation worker : workers) {
            long bytes = model.costs().memoryBytes(gap, kvCells, worker);
            if (mayEvict || worker.freeBytes() >= bytes) {
                long cost = cost(worker, gap, bytes);
                if (cost < bestCost) {
                    best = worker;
                    bestCost = cost;
                }
            }
        }
        return best != null && assign(best, gap);
    }

    /**
     * Returns the cost of using a worker, or {@code Long.MAX_VALUE} if it cannot take the span.
     * Evicted bytes count most, especially those of a span's last spare replica. Then idle workers
     * are preferred to busy ones, and small ones to large ones. An 8-bit cache on a CPU comes last.
     */
    private long cost(WorkerAllocation worker, Span gap, long bytes) {
        if (availableBytes(worker) < bytes
                || !worker.accepts(model, gap)
                || hasConflictingShard(worker)) {
            return Long.MAX_VALUE;
        }
        long evicted = Math.max(0, bytes - worker.freeBytes());
        long busyPenalty = worker.isIdle() ? 0 : worker.memoryBytes();
        long lastReplicaBytes = evicted > 0 ? lastReplicaBytes(worker) : 0;
        long slowPenalty =
                model.costs().quantizesOnCpu(gap, kvCells, worker) ? Long.MAX_VALUE / 2 : 0;
        return slowPenalty
                + (evicted + lastReplicaBytes) * 4
                + busyPenalty
                + worker.freeBytes() / 1024;
    }

    /** Returns the size of the worker's shards that have exactly one other replica. */
    private static long lastReplicaBytes(WorkerAllocation worker) {
        long bytes = 0;
        for (PlannedShard shard : worker.shards()) {
            bytes += shard.model().replicaCount(shard.span()) == 2 ? shard.memoryBytes() : 0;
        }
        return bytes;
    }

    /**
     * True if the worker must keep another span of this model; a worker appears in a chain only
     * once.
     */
    private boolean hasConflictingShard(WorkerAllocation worker) {
        PlannedShard existing = worker.shardOf(model);
        return existing != null && !(mayEvict && isReplicated(existing));
    }

    private boolean assignSplit(Span gap) {
        List<WorkerAllocation> byAvailableMemory = new ArrayList<>(workers);
        byAvailableMemory.sort(
                Comparator.comparingLong((WorkerAllocation l) -> -availableBytes(l))
                        .thenComparingInt(WorkerAllocation::index));
        int unit = cuts.unitOf(gap.first());
        int end = cuts.unitOf(gap.end());
        for (WorkerAllocation worker : byAvailableMemory) {
            Span part = hasConflictingShard(worker) ? null : longestFittingSpan(worker, unit, end);
            if (part == null) {
                continue;
            }
            if (assign(worker, part)) {
                unit = cuts.unitOf(part.end());
                if (part.isTail(cuts.blockCount()) || unit >= end) {
                    return true;
                }
            }
        }
        return false;
    }

    private @Nullable Span longestFittingSpan(WorkerAllocation worker, int unit, int end) {
        Span longest = null;
        for (int e = unit + 1; e <= end; e++) {
            Span span = cuts.span(unit, e);
            if (model.costs().memoryBytes(span, kvCells, worker) > availableBytes(worker)
                    || !worker.accepts(model, span)) {
                break;
            }
            longest = span;
        }
        return longest;
    }

    private boolean assign(WorkerAllocation worker, Span span) {
        if (mayEvict) {
            evictReplicas(worker, model.costs().memoryBytes(span, kvCells, worker));
        }
        if (!model.canAssign(worker, span, kvCells)) {
            return false;
        }
        changes.assign(model, worker, span, kvCells);
        return true;
    }

    private void evictReplicas(WorkerAllocation worker, long bytes) {
        for (PlannedShard shard : List.copyOf(worker.shards())) {
            boolean blocking = shard.model() == model || worker.freeBytes() < bytes;
            if (blocking && isReplicated(shard)) {
                changes.evict(shard);
            }
        }
    }

    private long availableBytes(WorkerAllocation worker) {
        long available = worker.freeBytes();
        if (mayEvict) {
            for (PlannedShard shard : worker.shards()) {
                available += isReplicated(shard) ? shard.memoryBytes() : 0;
            }
        }
        return available;
    }

    /** True if another worker is assigned the same span. */
    static boolean isReplicated(PlannedShard shard) {
        return shard.model().replicaCount(shard.span()) > 1;
    }
}
