package coop.sahkar.coordinator.placement;

import java.util.ArrayList;
import java.util.List;

/**
 * Improves a layout on the finest grid by trying every feasible assignment: for all workers at once
 * if the budget allows, otherwise for two at a time. Changing two workers often escapes a local
 * optimum of single-worker moves. Runs only if each worker has few choices.
 */
final class PairSearch {
    private static final double MIN_GAIN = 1e-3;

    /** The limit per worker; beyond it there would be too many pairs. */
    private static final int MAX_CHOICES = 64;

    private final List<ModelAllocation> models;
    private final List<WorkerAllocation> workers;
    private int budget;

    /**
     * Creates a search.
     *
     * @param budget the maximum number of layouts to evaluate
     */
    PairSearch(List<ModelAllocation> models, List<WorkerAllocation> workers, int budget) {
        this.budget = budget;
        this.models = models;
        this.workers = workers;
    }

    void improve(Layout layout) {
        Layout finest = layout.copy();
        for (int m = 0; m < models.size(); m++) {
            PlanModel model = models.get(m).spec();
            if (model.minStages() > 1
                    || !finest.refineGrid(m, SplitGrids.splitPoints(model.cuts()))) {
                return;
            }
        }
        List<List<int[]>> choices = new ArrayList<>();
        for (int worker = 0; worker < workers.size(); worker++) {
            List<int[]> workerChoices = choicesFor(finest, worker);
            if (workerChoices.size() > MAX_CHOICES) {
                return;
            }
            choices.add(workerChoices);
        }
        if (choices.stream().mapToDouble(List::size).reduce(1, (a, b) -> a * b) <= budget) {
            Layout best = finest.copy();
            searchExhaustively(finest.copy(), choices, 0, best, finest.score());
            finest = best;
        } else {
            climb(finest, choices);
        }
        layout.copyFrom(finest);
    }

    /** Tries all combinations of choices. Returns the best score so far. */
    private double searchExhaustively(
            Layout layout,
            List<List<int[]>> choices,
            int worker,
            Layout best,
            double initialScore) {
        double score = initialScore;
        if (worker == choices.size()) {
            double candidateScore = layout.score();
            if (candidateScore > score + MIN_GAIN) {
                score = candidateScore;
                best.copyFrom(layout);
            }
            return score;
        }
        for (int[] choice : choices.get(worker)) {
            applyChoice(layout, worker, choice);
            score = searchExhaustively(layout, choices, worker + 1, best, score);
        }
        return score;
    }

    /**
     * Returns every feasible assignment of a worker as the first and end grid point for each model
     * in turn; -1 for none.
     */
    private List<int[]> choicesFor(Layout layout, int worker) {
        Layout trial = layout.copy();
        List<int[]> all = List.of(new int[0]);
        for (int m = 0; m < models.size() && all.size() <= MAX_CHOICES; m++) {
            List<int[]> longer = new ArrayList<>();
            for (int[] prefix : all) {
                extend(trial, worker, prefix, m, longer);
            }
            all = longer;
        }
        return all;
    }

    private static void extend(Layout trial, int worker, int[] prefix, int m, List<int[]> found) {
        for (int first = -1; first < trial.segmentCount(m); first++) {
            int last = first < 0 ? 0 : trial.segmentCount(m);
            for (int end = first + 1; end <= last; end++) {
                int[] choice = java.util.Arrays.copyOf(prefix, prefix.length + 2);
                choice[prefix.length] = first;
                choice[prefix.length + 1] = end;
                trial.clear(worker);
                applyChoice(trial, worker, choice);
                if (trial.isFeasible(worker)) {
                    found.add(choice);
                }
            }
        }
    }

    private static void applyChoice(Layout layout, int worker, int[] choice) {
        for (int m = 0; m < choice.length / 2; m++) {
            layout.assign(worker, m, choice[2 * m], choice[2 * m + 1]);
        }
    }

    private void climb(Layout layout, List<List<int[]>> choices) {
        double score = layout.score();
        boolean improved = true;
        while (improved && budget > 0) {
            improved = false;
            for (int one = 0; one < workers.size(); one++) {
                for (int other = one; other < workers.size(); other++) {
                    double candidateScore = optimizePair(layout, choices, one, other, score);
                    improved |= candidateScore > score;
                    score = candidateScore;
                }
            }
        }
    }

    private double optimizePair(
            Layout layout, List<List<int[]>> choices, int one, int other, double initialScore) {
        Layout best = layout.copy();
        double score = initialScore;
        List<int[]> others = one == other ? List.of(new int[0]) : choices.get(other);
        for (int[] first : choices.get(one)) {
            for (int[] second : others) {
                if (budget-- <= 0) {
                    break;
                }
                applyChoice(layout, one, first);
                applyChoice(layout, other, second);
                double candidateScore = layout.score();
                if (candidateScore > score + MIN_GAIN) {
                    score = candidateScore;
                    best.copyFrom(layout);
                }
            }
        }
        layout.copyFrom(best);
        return score;
    }
}
