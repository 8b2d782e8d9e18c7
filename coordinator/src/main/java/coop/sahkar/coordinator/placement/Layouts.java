package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.cost.Turn;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.PriorityQueue;
import java.util.Queue;
import java.util.Set;

/** Chooses among the {@link Layout}s of a pool. Each preference yields to a model's service. */
final class Layouts {

    /** The layouts that may be tried to make room for a model that was left out. */
    private static final int MAX_PACKINGS = 32;

    private record Packing(Layout layout, Set<Layout.Limit> limits) {}

    private Layouts() {}

    /**
     * Returns a complete layout. It does without the workers whose hours end soon, and reserves
     * memory for draft models, unless that leaves out a model. Draft models also yield to spares.
     */
    static Layout best(PlanInput input) {
        PlanInput chosen = input.atScheduledStop();
        Layout best = pack(chosen);
        if (chosen.workers().size() < input.workers().size() && !best.leftOut().isEmpty()) {
            Layout withAll = pack(input);
            if (!withAll.leftOut().containsAll(best.leftOut())) {
                chosen = input;
                best = withAll;
            }
        }
        if (input.models().stream().allMatch(model -> model.draftBytes() == 0)) {
            return best.complete();
        }
        return Collections.min(
                List.of(best.complete(), pack(chosen.withoutDrafts()).complete()),
                Comparator.comparingInt((Layout layout) -> layout.leftOut().size())
                        .thenComparingLong(Layouts::criticalWorkers));
    }

    private static long criticalWorkers(Layout layout) {
        return layout.models().stream()
                .filter(ModelAllocation::isCovered)
                .mapToLong(ModelAllocation::criticalWorkers)
                .sum();
    }

    /**
     * Places the models in order. If one finds no room, searches for the layout that serves it and
     * slows the others least. One candidate places it first. In a small pool, a candidate that
     * still leaves a model out branches: some new shard of the others has to be smaller, or one of
     * them has to switch to its spares.
     */
    private static Layout pack(PlanInput input) {
        Layout usual = Layout.of(input, Set.of());
        List<String> leftOut = usual.leftOut();
        List<PlanModel> reordered = new ArrayList<>(input.models());
        reordered.sort(Comparator.comparing(model -> !leftOut.contains(model.id())));
        if (reordered.equals(input.models())) {
            return usual;
        }
        Queue<Packing> candidates =
                new PriorityQueue<>(Comparator.comparingDouble(one -> nanos(one.layout, leftOut)));
        candidates.add(new Packing(Layout.of(input.withModels(reordered), Set.of()), Set.of()));
        candidates.add(new Packing(usual, Set.of()));
        boolean small = input.workers().size() <= ChainFinder.MAX_EXHAUSTIVE_WORKERS;
        Set<Set<Layout.Limit>> tried = new LinkedHashSet<>();
        while (!candidates.isEmpty()) {
            Packing best = candidates.remove();
            List<ModelAllocation> others = others(best.layout, leftOut);
            if (!leftOut.containsAll(best.layout.leftOut())
                    || others.stream().anyMatch(model -> model.shortContext().isPresent())) {
                continue;
            }
            if (best.layout.leftOut().isEmpty()) {
                return best.layout;
            }
            for (PlannedShard shard : others.stream().flatMap(m -> m.primary().stream()).toList()) {
                Set<Layout.Limit> limits = new LinkedHashSet<>(best.limits);
                limits.add(
                        new Layout.Limit(
                                shard.model().id(), shard.worker().id(), shard.memoryBytes() - 1));
                if (small
                        && (shard.active() == null || hasServingDetour(shard))
                        && tried.size() < MAX_PACKINGS
                        && tried.add(limits)) {
                    candidates.add(new Packing(Layout.of(input, limits), limits));
                }
            }
        }
        return usual;
    }

    /** True if the shard's model is also served without the shard's worker. */
    private static boolean hasServingDetour(PlannedShard shard) {
        List<PlannedShard> others =
                shard.model().shards().stream()
                        .filter(other -> other.worker() != shard.worker() && other.isServing())
                        .toList();
        return shard.model().spec().hasRoute(PlannedShard.replicas(others));
    }

    private static List<ModelAllocation> others(Layout layout, List<String> ids) {
        return layout.models().stream().filter(model -> !ids.contains(model.id())).toList();
    }

    private static double nanos(Layout layout, List<String> ignored) {
        double nanos = 0;
        for (ModelAllocation model : others(layout, ignored)) {
            Turn turn = model.costs().turn(model.kvCells());
            nanos += layout.pipeline(model, turn).nanos(turn) / turn.responseTokens();
        }
        return nanos;
    }
}
