package coop.sahkar.coordinator.placement;

import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/**
 * Second holders for what a single worker holds, where nobody is left who holds nothing of the
 * model and has room for as large a KV cache as the others have: a worker takes another part beside
 * its own, or a part with a smaller cache. Where it can stand in a route only once, it takes one
 * beside its own only if others hold that too and can do without it.
 *
 * <p>The last thing a plan does, with the memory that is left: what a worker has beside its own is
 * never counted on for anything else, and makes way for anything else.
 */
final class StandbyPlanner {
    /** Parts of one model that are given beside others, at most. */
    private static final int MOST_PER_MODEL = 16;

    private final ModelAllocation model;
    private final List<WorkerAllocation> loads;
    private final int leastCells;
    private final boolean severalStages;
    private final boolean more;

    private StandbyPlanner(
            ModelAllocation model, List<WorkerAllocation> loads, PlanInput view, boolean more) {
        this.model = model;
        this.loads = loads;
        this.leastCells = view.minKvPositions();
        this.severalStages = view.severalStages();
        this.more = more;
    }

    /**
     * Gives a model second holders, with as large KV caches as let all of its parts have one. As
     * long as it is not served that would only hold up the first, and before all workers have said
     * what they can it may be undone in a moment: until then no more are given than there were.
     */
    static void add(ModelAllocation model, List<WorkerAllocation> loads, PlanInput view) {
        boolean served = model.servedNow(new Span(0, model.blocks()));
        new StandbyPlanner(model, loads, view, served && view.allHeard()).add();
    }

    /**
     * Positions that sessions could have whichever worker went, once second holders are there; 0
     * where one would be indispensable. Leaves those given. Whoever has room for a copy with as
     * large a cache gets one, as {@link ReplicaPlanner} will give it, and the rest is for smaller
     * ones.
     */
    static int leftAfterLoss(ModelAllocation model, List<WorkerAllocation> loads, PlanInput view) {
        StandbyPlanner spares = new StandbyPlanner(model, loads, view, true);
        spares.give(model.kvCells());
        spares.add();
        return leftAfterLoss(model);
    }

    private void add() {
        List<PlannedShard> most = List.of();
        for (int cells = model.kvCells(); cells >= leastCells && wanted(); cells /= 2) {
            List<PlannedShard> given = give(cells);
            if (!wanted()) {
                return;
            }
            most = given.size() > most.size() ? given : most;
            given.reversed().forEach(model::take);
        }
        most.forEach(model::put);
    }

    private static int leftAfterLoss(ModelAllocation model) {
        int left = model.kvCells();
        for (Span span : model.spans()) {
            List<Integer> cells =
                    model.shards().stream()
                            .filter(shard -> shard.span().equals(span))
                            .map(PlannedShard::kvCells)
                            .sorted(Comparator.reverseOrder())
                            .toList();
            left = lonely(model, span) ? 0 : left;
            left = cells.size() > 1 ? Math.min(left, cells.get(1)) : left;
        }
        return left;
    }

    private boolean wanted() {
        return model.spans().stream().anyMatch(span -> lonely(model, span));
    }

    private List<PlannedShard> give(int cells) {
        List<PlannedShard> given = new ArrayList<>();
        for (Span span : List.copyOf(model.spans())) {
            boolean wanted = lonely(model, span);
            while (given.size() < MOST_PER_MODEL && wanted) {
                Optional<WorkerAllocation> second = second(span, cells);
                second.ifPresent(load -> given.add(model.give(load, span, cells)));
                wanted = second.isPresent() && usable(span) < 2;
            }
        }
        return given;
    }

    /**
     * On how many holders of a span a session can count that has the head which is worst for it: a
     * session stays with its head, which may be unable to stand in for another of its stages.
     */
    private int usable(Span span) {
        boolean atHead =
                !severalStages
                        && !span.isHead()
                        && model.shards().stream()
                                .filter(shard -> shard.span().equals(span))
                                .anyMatch(shard -> heads(shard.load(), model));
        return model.holders(span) - (atHead ? 1 : 0);
    }

    /** Whether the model stands and falls with the one worker that holds a span. */
    static boolean lonely(ModelAllocation model, Span span) {
        if (model.holders(span) != 1) {
            return false;
        }
        for (PlannedShard shard : model.shards()) {
            if (shard.span().equals(span)) {
                return !Redundancy.outlives(model, shard.load());
            }
        }
        return false;
    }

    /**
     * Best a worker that is no head, nor becomes one. Then who has it already, then who has least
     * of the model, then who has most room.
     */
    private Optional<WorkerAllocation> second(Span span, int cells) {
        return loads.stream()
                .filter(load -> mayHave(load, span, cells))
                .min(
                        Comparator.comparing((WorkerAllocation load) ->
                                        span.isHead() || heads(load, model))
                                .thenComparing(load -> !model.stood(load, span, cells))
                                .thenComparingInt(load -> load.parts(model))
                                .thenComparingLong(load -> -load.freeBytes())
                                .thenComparingInt(WorkerAllocation::index));
    }

    private boolean mayHave(WorkerAllocation load, Span span, int cells) {
        return (more || model.stood(load, span, cells))
                && model.canGiveBeside(load, span, cells, severalStages);
    }

    private static boolean heads(WorkerAllocation load, ModelAllocation model) {
        return load.shards().stream()
                .anyMatch(shard -> shard.model() == model && shard.span().isHead());
    }
}
