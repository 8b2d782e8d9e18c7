package coop.sahkar.coordinator.placement;

import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/**
 * Finds the missing spans that complete a model's assigned shards to a chain with the fewest bytes
 * to download. This is a shortest path over the model's split points in which assigned spans cost
 * nothing.
 */
final class GapFinder {
    /** The cost of an extra stage, which adds a network hop to every token. */
    private static final long STAGE_PENALTY_BYTES = 1 << 20;

    private final ModelAllocation model;
    private final Cuts cuts;
    private final long[] cost;
    private final int[] predecessor;
    private final boolean[] assigned;

    private GapFinder(ModelAllocation model) {
        this.model = model;
        this.cuts = model.spec().cuts();
        this.cost = new long[cuts.units() + 1];
        this.predecessor = new int[cuts.units() + 1];
        this.assigned = new boolean[cuts.units() + 1];
    }

    /** Returns the missing spans in order; empty if the model is covered. */
    static List<Span> missingSpans(ModelAllocation model) {
        return new GapFinder(model).find();
    }

    private List<Span> find() {
        Arrays.fill(cost, Long.MAX_VALUE);
        cost[0] = 0;
        for (int unit = 0; unit < cuts.units(); unit++) {
            for (Span span : model.spans()) {
                if (span.first() == cuts.blockOf(unit)) {
                    relax(unit, cuts.unitOf(span.end()), 0, true);
                }
            }
            for (int end = unit + 1; end <= cuts.units(); end++) {
                Span span = cuts.span(unit, end);
                relax(unit, end, model.costs().weightBytes(span) + STAGE_PENALTY_BYTES, false);
            }
        }
        List<Span> missing = new ArrayList<>();
        for (int end = cuts.units(); end > 0; end = predecessor[end]) {
            if (!assigned[end]) {
                missing.addFirst(cuts.span(predecessor[end], end));
            }
        }
        return missing;
    }

    private void relax(int unit, int end, long bytes, boolean isAssigned) {
        if (cost[unit] + bytes < cost[end]) {
            cost[end] = cost[unit] + bytes;
            predecessor[end] = unit;
            assigned[end] = isAssigned;
        }
    }
}
