package coop.sahkar.coordinator.placement;

import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Gives the missing spans of one model to workers that have room, so that what stands need not
 * move. Where there is no room, copies of spans that others hold too may be evicted for it.
 */
final class GapFiller {
    private final ModelAllocation holding;
    private final List<WorkerAllocation> loads;
    private final int kvCells;
    private final boolean evicts;
    private final Cuts cuts;
    private UndoLog trial = new UndoLog();

    GapFiller(ModelAllocation holding, List<WorkerAllocation> loads, int kvCells, boolean evicts) {
        this.holding = holding;
        this.loads = loads;
        this.kvCells = kvCells;
        this.evicts = evicts;
        this.cuts = holding.model().cuts();
    }

    /** Whether the model is whole now; otherwise nothing has changed. */
    boolean mend() {
        trial = new UndoLog();
        for (Span gap : GapFinder.of(holding)) {
            if (!holding.obtainable(gap) || !(whole(gap) || inParts(gap))) {
                trial.undo();
                return false;
            }
        }
        return true;
    }

    private boolean whole(Span gap) {
        long bytes = holding.costs().bytes(gap, kvCells);
        WorkerAllocation best = null;
        long bestCost = Long.MAX_VALUE;
        for (WorkerAllocation load : loads) {
            if (evicts || load.freeBytes() >= bytes) {
                long cost = cost(load, gap, bytes);
                if (cost < bestCost) {
                    best = load;
                    bestCost = cost;
                }
            }
        }
        return best != null && give(best, gap);
    }

    /**
     * What it costs to use a worker: bytes evicted above all, and most those of second copies; then
     * an idle worker is better than one that works, and a small one better than a large one. The
     * largest number when it cannot.
     */
    private long cost(WorkerAllocation load, Span gap, long bytes) {
        if (room(load) < bytes || !load.takes(holding, gap) || barred(load)) {
            return Long.MAX_VALUE;
        }
        long evicted = Math.max(0, bytes - load.freeBytes());
        long busy = load.idle() ? 0 : load.memoryBytes();
        long bared = evicted > 0 ? bared(load) : 0;
        return (evicted + bared) * 4 + busy + load.freeBytes() / 1024;
    }

    /** Bytes it holds of what one other worker alone would hold without it. */
    private static long bared(WorkerAllocation load) {
        long bytes = 0;
        for (PlannedShard shard : load.shards()) {
            bytes += shard.model().holders(shard.span()) == 2 ? shard.bytes() : 0;
        }
        return bytes;
    }

    /**
     * Whether it holds a part of the model that it must keep: no worker stands in a chain twice.
     */
    private boolean barred(WorkerAllocation load) {
        PlannedShard own = load.of(holding);
        return own != null && !(evicts && surplus(own));
    }

    private boolean inParts(Span gap) {
        List<WorkerAllocation> roomy = new ArrayList<>(loads);
        roomy.sort(
                Comparator.comparingLong((WorkerAllocation l) -> -room(l))
                        .thenComparingInt(WorkerAllocation::index));
        int unit = gap.first() / cuts.grain();
        int end = gap.isTail(cuts.blockCount()) ? cuts.units() : gap.end() / cuts.grain();
        for (WorkerAllocation load : roomy) {
            Span part = barred(load) ? null : most(load, unit, end);
            if (part == null) {
                continue;
            }
            if (give(load, part)) {
                unit += Math.max(1, part.length() / cuts.grain());
                if (part.isTail(cuts.blockCount()) || unit >= end) {
                    return true;
                }
            }
        }
        return false;
    }

    private @Nullable Span most(WorkerAllocation load, int unit, int end) {
        Span most = null;
        for (int e = unit + 1; e <= end; e++) {
            Span span = cuts.span(unit, e);
            if (holding.costs().bytes(span, kvCells) > room(load) || !load.takes(holding, span)) {
                break;
            }
            most = span;
        }
        return most;
    }

    private boolean give(WorkerAllocation load, Span span) {
        if (evicts) {
            makeRoom(load, holding.costs().bytes(span, kvCells));
        }
        if (!holding.canGive(load, span, kvCells)) {
            return false;
        }
        trial.give(holding, load, span, kvCells);
        return true;
    }

    private void makeRoom(WorkerAllocation load, long bytes) {
        for (PlannedShard shard : List.copyOf(load.shards())) {
            boolean inTheWay = shard.model() == holding || load.freeBytes() < bytes;
            if (inTheWay && surplus(shard)) {
                trial.evict(shard);
            }
        }
    }

    private long room(WorkerAllocation load) {
        long room = load.freeBytes();
        if (evicts) {
            for (PlannedShard shard : load.shards()) {
                room += surplus(shard) ? shard.bytes() : 0;
            }
        }
        return room;
    }

    /** Whether somebody else is to hold the same span. */
    static boolean surplus(PlannedShard shard) {
        return shard.model().holders(shard.span()) > 1;
    }
}
