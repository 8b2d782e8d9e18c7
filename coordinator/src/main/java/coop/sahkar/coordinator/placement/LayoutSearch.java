package coop.sahkar.coordinator.placement;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;

/**
 * Searches for a better layout of a few models on a few workers by hill climbing. For every
 * plausible split of each model it tries single-worker changes and swaps of two workers until none
 * helps. Deterministic, with a fixed budget of layouts.
 */
final class LayoutSearch {
    private static final double MIN_GAIN = 1e-3;

    private static final Comparator<WorkerAllocation> FASTEST_FIRST =
            Comparator.comparingLong((WorkerAllocation l) -> -l.bytesPerSecond())
                    .thenComparingInt(WorkerAllocation::index);

    private static final Comparator<WorkerAllocation> SMALLEST_FIRST =
            Comparator.comparingLong(WorkerAllocation::memoryBytes)
                    .thenComparingInt(WorkerAllocation::index);

    private final List<ModelAllocation> models;
    private final List<WorkerAllocation> workers;
    private final int pairBudget;
    private int budget;

    /**
     * Creates a search.
     *
     * @param budget the number of layouts to evaluate for single-worker changes and swaps
     * @param pairBudget the number of layouts to evaluate for arbitrary changes of two workers
     */
    LayoutSearch(
            List<ModelAllocation> models,
            List<WorkerAllocation> workers,
            int budget,
            int pairBudget) {
        this.pairBudget = pairBudget;
        this.models = models;
        this.workers = workers;
        this.budget = budget;
    }

    /** Returns the best layout found, which is at least as good as {@code start}. */
    Layout improve(Layout start) {
        Layout best = searchGrids(start);
        new PairSearch(models, workers, pairBudget).improve(best);
        return best;
    }

    private Layout searchGrids(Layout start) {
        Layout best = start.copy();
        double bestScore = climb(best);
        for (int pass = 0; pass < Math.min(2, models.size()); pass++) {
            for (int m = 0; m < models.size(); m++) {
                for (int[] grid : grids(m)) {
                    if (budget <= 0) {
                        return best;
                    }
                    for (Comparator<WorkerAllocation> order :
                            List.of(FASTEST_FIRST, SMALLEST_FIRST)) {
                        Layout trial = best.copy();
                        trial.setGrid(m, grid);
                        distribute(trial, m, order);
                        double score = climb(trial);
                        if (score > bestScore + MIN_GAIN) {
                            best = trial;
                            bestScore = score;
                        }
                    }
                }
            }
        }
        return best;
    }

    private List<int[]> grids(int m) {
        PlanModel model = models.get(m).spec();
        int capable = (int) workers.stream().filter(worker -> worker.canLoad(model)).count();
        int minStages = ChainFinder.minStages(model, capable);
        return SplitGrids.candidates(model.cuts(), minStages, workers.size());
    }

    /** Gives each worker the lowest-capacity segment that it can hold. */
    private void distribute(Layout layout, int m, Comparator<WorkerAllocation> comparator) {
        double[] capacity = new double[layout.segmentCount(m)];
        List<WorkerAllocation> order = new ArrayList<>(workers);
        order.sort(comparator);
        for (WorkerAllocation allocation : order) {
            int worker = allocation.index();
            int weakest = -1;
            for (int segment = 0; segment < capacity.length; segment++) {
                layout.assign(worker, m, segment, segment + 1);
                boolean weaker = weakest < 0 || capacity[segment] < capacity[weakest];
                if (weaker && layout.isFeasible(worker)) {
                    weakest = segment;
                }
            }
            layout.assign(worker, m, weakest, weakest + 1);
            if (weakest >= 0) {
                long nanos =
                        models.get(m)
                                .costs()
                                .tokenNanos(layout.span(worker, m), workers.get(worker));
                capacity[weakest] += 1e9 / nanos;
            }
        }
    }

    private double climb(Layout layout) {
        double score = evaluate(layout);
        boolean improved = true;
        while (improved && budget > 0) {
            double before = score;
            for (int worker = 0; worker < workers.size(); worker++) {
                score = tryChanges(layout, worker, score);
            }
            for (int one = 0; one < workers.size(); one++) {
                for (int other = one + 1; other < workers.size(); other++) {
                    score = trySwap(layout, one, other, score);
                }
            }
            improved = score > before + MIN_GAIN;
        }
        return score;
    }

    private double tryChanges(Layout layout, int worker, double start) {
        double score = start;
        for (int m = 0; m < models.size(); m++) {
            int segments = layout.segmentCount(m);
            boolean anySpan = models.get(m).spec().minStages() <= 1;
            for (int first = -1; first < segments; first++) {
                int last = first < 0 ? 0 : anySpan ? segments : first + 1;
                for (int end = first + 1; end <= last; end++) {
                    score = tryChange(layout, worker, m, first, end, score);
                }
            }
        }
        return score;
    }

    /** Tries a span both in addition to the worker's shards of other models and instead of them. */
    private double tryChange(Layout layout, int worker, int m, int first, int end, double start) {
        if (budget <= 0 || layout.holdsExactly(worker, m, first, end)) {
            return start;
        }
        double score = start;
        for (int exclusive = 0; exclusive < Math.min(2, models.size()); exclusive++) {
            int[][] old = layout.row(worker);
            if (exclusive == 1) {
                layout.clear(worker);
            }
            layout.assign(worker, m, first, end);
            double candidateScore =
                    layout.isFeasible(worker) ? evaluate(layout) : -Double.MAX_VALUE;
            if (candidateScore > score + MIN_GAIN) {
                score = candidateScore;
            } else {
                layout.setRow(worker, old);
            }
        }
        return score;
    }

    private double trySwap(Layout layout, int one, int other, double score) {
        if (budget <= 0) {
            return score;
        }
        layout.swap(one, other);
        double candidateScore =
                layout.isFeasible(one) && layout.isFeasible(other)
                        ? evaluate(layout)
                        : -Double.MAX_VALUE;
        if (candidateScore > score + MIN_GAIN) {
            return candidateScore;
        }
        layout.swap(one, other);
        return score;
    }

    private double evaluate(Layout layout) {
        budget--;
        return layout.score();
    }
}
