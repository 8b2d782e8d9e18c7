package coop.sahkar.coordinator.placement;

import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.List;
import java.util.SortedSet;
import java.util.TreeSet;

/**
 * Improves the heuristic plan by local search in small pools, where every span matters. Existing
 * shards move only if the gain is worth the download and the handover needs no downtime.
 */
final class PlanRefiner {
    /** In larger pools the heuristics are as good, and the search would take too long. */
    static final int MAX_WORKERS = 8;

    private static final int MAX_MODELS = 4;

    /** The score gain required to move existing shards: about an eighth more throughput. */
    private static final double MIN_GAIN_TO_MOVE = 0.13;

    private static final double MIN_INITIAL_GAIN = 0.01;

    /** The penalty for downloading all weights once, as a fraction of throughput. */
    private static final double FETCH_PENALTY = 0.07;

    /** The download penalty when nothing is placed yet. */
    private static final double INITIAL_FETCH_PENALTY = 0.05;

    /**
     * The download penalty while a model has a single point of failure, which favors quick fixes.
     */
    private static final double URGENT_FETCH_PENALTY = 1.0;

    /** The number of layouts evaluated when nothing is placed yet. */
    private static final int INITIAL_LAYOUT_BUDGET = 6000;

    private static final int INITIAL_PAIR_BUDGET = 20_000;

    /**
     * The number of layouts evaluated per round to change an existing placement. It is the same in
     * every round and plan, so that a converged plan stays converged when it is recomputed.
     */
    private static final int LAYOUT_BUDGET = 1500;

    private static final int PAIR_BUDGET = 1500;

    private final List<ModelAllocation> models;
    private final List<WorkerAllocation> workers;
    private final int minKvCells;
    private final int kvPositions;

    PlanRefiner(
            List<ModelAllocation> models,
            List<WorkerAllocation> workers,
            int minKvCells,
            int kvPositions) {
        this.models = models;
        this.workers = workers;
        this.minKvCells = minKvCells;
        this.kvPositions = kvPositions;
    }

    /** True if the pool is small enough to search. */
    static boolean isSmallPool(List<ModelAllocation> models, List<WorkerAllocation> workers) {
        return models.size() <= MAX_MODELS && workers.size() <= MAX_WORKERS;
    }

    /**
     * Runs one round and returns true if anything changed.
     *
     * @param firstRound whether this is the plan's first round
     */
    boolean refine(boolean firstRound) {
        if (models.isEmpty() || !isSmallPool(models, workers)) {
            return false;
        }
        boolean unplaced =
                firstRound && models.stream().allMatch(model -> model.initialShards().isEmpty());
        return (unplaced && searchInitial()) || searchIncremental();
    }

    /** Searches with the larger budget, for a pool in which nothing is placed yet. */
    private boolean searchInitial() {
        Layout start = currentLayout(INITIAL_FETCH_PENALTY);
        double score = start.score();
        if (start.upperBound() - score < MIN_INITIAL_GAIN) {
            return false;
        }
        Layout found =
                new LayoutSearch(models, workers, INITIAL_LAYOUT_BUDGET, INITIAL_PAIR_BUDGET)
                        .improve(start);
        return found.score() - score >= MIN_INITIAL_GAIN && apply(found);
    }

    private boolean searchIncremental() {
        Layout start = currentLayout(FETCH_PENALTY);
        double score = start.score();
        if (start.upperBound() - score < MIN_GAIN_TO_MOVE) {
            return false;
        }
        Layout found = search(start);
        return found.score() - score >= MIN_GAIN_TO_MOVE && apply(found);
    }

    private Layout search(Layout start) {
        double penalty = start.isRedundant() ? FETCH_PENALTY : URGENT_FETCH_PENALTY;
        return new LayoutSearch(models, workers, LAYOUT_BUDGET, PAIR_BUDGET)
                .improve(start.withFetchPenalty(penalty))
                .withFetchPenalty(FETCH_PENALTY);
    }

    private Layout currentLayout(double fetchPenalty) {
        long[] memory = new long[workers.size()];
        for (WorkerAllocation worker : workers) {
            memory[worker.index()] = worker.freeBytes();
        }
        int[] cells = new int[models.size()];
        for (int m = 0; m < models.size(); m++) {
            models.get(m).shards().forEach(s -> memory[s.worker().index()] += s.memoryBytes());
            cells[m] = models.get(m).shards().isEmpty() ? minKvCells : models.get(m).kvCells();
        }
        Layout layout = new Layout(models, workers, memory, cells, fetchPenalty);
        for (int m = 0; m < models.size(); m++) {
            fill(layout, m);
        }
        return layout;
    }

    private void fill(Layout layout, int m) {
        ModelAllocation model = models.get(m);
        SortedSet<Integer> splitPoints = new TreeSet<>(List.of(0, model.blockCount()));
        for (Span span : model.spans()) {
            splitPoints.add(span.first());
            splitPoints.add(span.end());
        }
        layout.setGrid(m, splitPoints.stream().mapToInt(Integer::intValue).toArray());
        for (PlannedShard shard : model.shards()) {
            int first = splitPoints.headSet(shard.span().first()).size();
            int end = splitPoints.headSet(shard.span().end()).size();
            layout.assign(shard.worker().index(), m, first, end);
        }
    }

    private boolean apply(Layout found) {
        List<List<PlannedShard>> old = new ArrayList<>();
        models.forEach(model -> old.add(model.clear()));
        for (int m = 0; m < models.size(); m++) {
            for (WorkerAllocation worker : workers) {
                if (found.holds(worker.index(), m)) {
                    Span span = found.span(worker.index(), m);
                    assignOrKeep(models.get(m), worker, span, found.kvCells(m), old.get(m));
                }
            }
        }
        boolean valid = true;
        for (int m = 0; m < models.size(); m++) {
            ModelAllocation model = models.get(m);
            boolean wasPlaced = !old.get(m).isEmpty();
            valid &= (model.isCovered() || !wasPlaced) && new Handover(model).canComplete();
            if (model.isCovered() && !wasPlaced) {
                growKvCaches(model);
            }
        }
        if (!valid) {
            models.forEach(ModelAllocation::clear);
            old.forEach(shards -> shards.forEach(shard -> shard.model().add(shard)));
        }
        return valid;
    }

    /** Enlarges the KV caches of a model that was placed with the minimum size, if they fit. */
    private void growKvCaches(ModelAllocation model) {
        List<PlannedShard> small = model.clear();
        for (int cells = model.spec().desiredPositions(kvPositions);
                cells > minKvCells;
                cells /= 2) {
            for (PlannedShard shard : small) {
                if (model.canAssign(shard.worker(), shard.span(), cells)) {
                    model.assign(shard.worker(), shard.span(), cells);
                }
            }
            if (model.shards().size() == small.size()) {
                return;
            }
            model.clear();
        }
        small.forEach(model::add);
    }

    /** Assigns a span, keeping the worker's existing shard of that span unchanged if it has one. */
    private static void assignOrKeep(
            ModelAllocation model,
            WorkerAllocation worker,
            Span span,
            int kvCells,
            List<PlannedShard> old) {
        List<PlannedShard> same = new ArrayList<>();
        for (PlannedShard shard : old) {
            if (shard.worker() == worker && shard.span().equals(span)) {
                same.add(shard);
            }
        }
        if (same.isEmpty()) {
            model.assign(worker, span, kvCells);
        } else {
            same.forEach(model::add);
        }
    }
}
