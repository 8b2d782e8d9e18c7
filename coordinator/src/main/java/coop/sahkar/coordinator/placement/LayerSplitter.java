package coop.sahkar.coordinator.placement;

import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Splits one model across workers in a given order, each getting at least one unit (the smallest
 * part that {@link coop.sahkar.proto.Cuts} allows). First minimizes the time of the slowest stage.
 * Then, among nearly as fast splits, picks the one whose spans are proportional to worker speed,
 * which is more stable and easier to understand.
 */
final class LayerSplitter {
    /**
     * The factor by which the slowest stage may exceed the optimum in favor of a proportional
     * split.
     */
    private static final double TOLERANCE = 1.2;

    private static final int SEARCH_STEPS = 48;

    private final ModelAllocation model;
    private final Cuts cuts;
    private final List<WorkerAllocation> order;
    private final int kvCells;
    private final int units;

    LayerSplitter(ModelAllocation model, List<WorkerAllocation> order, int kvCells) {
        this.model = model;
        this.cuts = model.spec().cuts();
        this.order = order;
        this.kvCells = kvCells;
        this.units = cuts.units();
    }

    /**
     * Returns the best split, or null if the model does not fit the workers' memory in this order.
     */
    @Nullable Chain split() {
        if (order.size() > units || !isFeasible(0, 0, Long.MAX_VALUE)) {
            return null;
        }
        long slowest = minBottleneckNanos();
        long allowed = (long) (slowest * TOLERANCE);
        List<Span> spans = new ArrayList<>();
        int unit = 0;
        for (int stage = 0; stage < order.size(); stage++) {
            int count = proportionalUnits(stage, unit, allowed);
            spans.add(cuts.span(unit, unit + count));
            unit += count;
        }
        return new Chain(order, spans, kvCells);
    }

    /** Finds the minimum time of the slowest stage by binary search. */
    private long minBottleneckNanos() {
        long low = 0;
        long high = 1;
        for (int i = 0; i < SEARCH_STEPS + 10 && !isFeasible(0, 0, high); i++) {
            low = high;
            high *= 2;
        }
        for (int i = 0; i < SEARCH_STEPS && low + 1 < high; i++) {
            long middle = low + (high - low) / 2;
            if (isFeasible(0, 0, middle)) {
                high = middle;
            } else {
                low = middle;
            }
        }
        return high;
    }

    /**
     * Returns the unit count closest to the stage's share of the speed that leaves a feasible split
     * for later stages.
     */
    private int proportionalUnits(int stage, int from, long maxNanos) {
        if (stage == order.size() - 1) {
            return units - from;
        }
        long speed = 0;
        for (WorkerAllocation worker : order.subList(stage, order.size())) {
            speed += worker.bytesPerSecond();
        }
        double share = (double) order.get(stage).bytesPerSecond() / speed * (units - from);
        int best = 0;
        int maxUnits = maxUnits(stage, from, maxNanos);
        for (int count = 1; count <= maxUnits; count++) {
            // On a tie take the longer span: the remainder goes to the tail, which has more work.
            boolean closer = best == 0 || Math.abs(count - share) <= Math.abs(best - share);
            if (closer && isFeasible(stage + 1, from + count, maxNanos)) {
                best = count;
            }
        }
        return best;
    }

    /**
     * True if the stages from {@code stage} on can serve the units from {@code from} on within the
     * time limit.
     */
    private boolean isFeasible(int stage, int from, long maxNanos) {
        int unit = from;
        for (int s = stage; s < order.size(); s++) {
            int count = maxUnits(s, unit, maxNanos);
            if (count == 0) {
                return false;
            }
            unit += count;
        }
        return unit == units;
    }

    /**
     * Returns the most units a stage can serve starting at {@code from}, leaving one for each later
     * stage.
     */
    private int maxUnits(int stage, int from, long maxNanos) {
        WorkerAllocation worker = order.get(stage);
        int fits = 0;
        int tooMany = units - from - (order.size() - 1 - stage) + 1;
        while (fits + 1 < tooMany) {
            int count = (fits + tooMany) / 2;
            Span span = cuts.span(from, from + count);
            boolean ok =
                    model.canAssign(worker, span, kvCells)
                            && model.costs().tokenNanos(span, worker) <= maxNanos;
            if (ok) {
                fits = count;
            } else {
                tooMany = count;
            }
        }
        return fits;
    }
}
