package coop.sahkar.coordinator.placement;

import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Finds the cheapest split of a range of layers among workers in a given order, by dynamic
 * programming over the split points. Each worker gets at least one unit (the smallest part that
 * {@link Cuts} allows).
 */
final class LayerSplitter {
    /** Equal costs differ by less, after rounding. */
    static final double EPSILON_NANOS = 1;

    private static final double UNREACHED = Double.POSITIVE_INFINITY;

    private final StageCosts costs;
    private final Cuts cuts;
    private final int firstUnit;
    private final int units;
    private final boolean pipelined;

    /** By worker and first unit, the split cost of each span that fits, by its length less one. */
    private final Map<WorkerAllocation, double[][]> tables = new LinkedHashMap<>();

    /**
     * The result for one order.
     *
     * @param chain null if the layers do not fit
     * @param missingUnits then about how many units are left over
     */
    record Split(List<WorkerAllocation> order, @Nullable Chain chain, int missingUnits) {
        boolean isBetterThan(Split other) {
            return (chain == null || other.chain == null)
                    ? missingUnits < other.missingUnits
                    : chain.cost() < other.chain.cost() - EPSILON_NANOS;
        }
    }

    LayerSplitter(StageCosts costs, Span range, boolean pipelined) {
        this.pipelined = pipelined;
        this.costs = costs;
        this.cuts = costs.model().spec().cuts();
        this.firstUnit = cuts.unitOf(range.first());
        this.units = cuts.unitOf(range.end()) - firstUnit;
    }

    int units() {
        return units;
    }

    /** Returns the layers of these units, counted from the start of the range. */
    Span span(int from, int to) {
        return cuts.span(firstUnit + from, firstUnit + to);
    }

    Split split(List<WorkerAllocation> order) {
        int stages = order.size();
        int[][] starts = new int[stages][units + 1];
        double[] best = new double[units + 1];
        Arrays.fill(best, 1, units + 1, UNREACHED);
        int reached = 0;
        for (int stage = 0; stage < stages; stage++) {
            double[] next = new double[units + 1];
            Arrays.fill(next, UNREACHED);
            int lastEnd = units - (stages - 1 - stage);
            double[][] table = table(order.get(stage));
            for (int from = stage; from < lastEnd; from++) {
                double before = best[from];
                if (before == UNREACHED) {
                    continue;
                }
                double[] row = table[from] == null ? row(order.get(stage), from) : table[from];
                int longest = Math.min(row.length, lastEnd - from);
                reached = Math.max(reached, from + longest);
                for (int length = stage == stages - 1 ? units - from : 1;
                        length <= longest;
                        length++) {
                    if (before + row[length - 1] < next[from + length] - EPSILON_NANOS) {
                        next[from + length] = before + row[length - 1];
                        starts[stage][from + length] = from;
                    }
                }
            }
            best = next;
        }
        if (best[units] == UNREACHED) {
            return new Split(order, null, Math.max(1, units - reached));
        }
        List<Chain.Stage> chain = new ArrayList<>();
        for (int stage = stages - 1, end = units; stage >= 0; end = starts[stage--][end]) {
            chain.addFirst(new Chain.Stage(order.get(stage), span(starts[stage][end], end)));
        }
        return new Split(order, costs.chain(chain), 0);
    }

    private double[][] table(WorkerAllocation worker) {
        return tables.computeIfAbsent(worker, _ -> new double[units][]);
    }

    /** Prices ever longer spans from one unit on, until they no longer fit. */
    private double[] row(WorkerAllocation worker, int from) {
        StageCosts.Offer offer = costs.of(worker);
        double[] row = new double[units - from];
        int length = 0;
        for (; length < row.length; length++) {
            Span span = span(from, from + length + 1);
            boolean fits = offer.fits(span);
            if (!fits && span.end() >= offer.ownEnd(span.first())) {
                break;
            }
            row[length] = fits ? offer.splitCost(span, pipelined) : UNREACHED;
        }
        double[] priced = Arrays.copyOf(row, length);
        table(worker)[from] = priced;
        return priced;
    }
}
