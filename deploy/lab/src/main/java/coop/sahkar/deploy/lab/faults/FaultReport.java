package coop.sahkar.deploy.lab.faults;

import coop.sahkar.deploy.server.judge.Verdict;
import coop.sahkar.deploy.server.judge.VerdictSummary;
import coop.sahkar.deploy.terminal.Quantiles;
import coop.sahkar.deploy.terminal.Table;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.Predicate;
import java.util.function.ToDoubleFunction;

/**
 * The effects of worker faults on generations.
 *
 * @param faultType the kind of fault
 * @param contextTokens the prompt length
 * @param baselinePauseMillis the longest pause of the baseline generation
 * @param lateFaults the faults that came after all tokens were generated; not included in the
 *     trials
 * @param targets the fault target per stage, such as "head" or "middle → tail"
 * @param trials one entry per generation
 */
public record FaultReport(
        String faultType,
        int contextTokens,
        double baselinePauseMillis,
        int lateFaults,
        List<String> targets,
        List<Trial> trials) {
    public FaultReport {
        targets = List.copyOf(targets);
        trials = List.copyOf(trials);
    }

    /**
     * One generation with an injected fault.
     *
     * @param stage the 0-based index of the affected stage
     * @param afterTokens the tokens received before the fault
     * @param finished whether the generation completed
     * @param exactlyOnce whether each token arrived exactly once
     * @param verdict how its text compares with the baseline
     * @param pauseMillis the client's longest pause that ended after the fault
     * @param detectionMillis the part of that pause before the first repair request
     * @param repairs the repair requests since the fault
     * @param survivorRows the token rows that surviving stages recomputed
     * @param replacementRows the token rows that replacement stages recomputed
     * @param cause the first detected symptom; empty if there was none
     */
    public record Trial(
            int stage,
            int afterTokens,
            boolean finished,
            boolean exactlyOnce,
            Verdict verdict,
            double pauseMillis,
            double detectionMillis,
            int repairs,
            long survivorRows,
            long replacementRows,
            String cause) {
        boolean matchesBaseline() {
            return verdict instanceof Verdict.Same;
        }

        /** True if the completion could also have been generated without a fault. */
        boolean passed() {
            return finished && exactlyOnce && verdict.isPlausible();
        }

        /** False if the fault came after all tokens had been generated. */
        boolean hadEffect() {
            return repairs > 0 || !finished || !exactlyOnce || !matchesBaseline();
        }

        /** The part of the pause after the first repair request: rerouting and recomputation. */
        double repairMillis() {
            return pauseMillis - detectionMillis;
        }
    }

    /** True if every completion finished and could have been generated without a fault. */
    public boolean passed() {
        return trials.stream().allMatch(Trial::passed);
    }

    private record Metric(String label, String jsonKey, ToDoubleFunction<Trial> millis) {}

    private static final List<Metric> METRICS =
            List.of(
                    new Metric("detection", "noticed", Trial::detectionMillis),
                    new Metric("repair", "mended", Trial::repairMillis),
                    new Metric("pause", "pause", Trial::pauseMillis));

    /** Formats the report for the terminal. */
    public String table() {
        List<String> headers =
                new ArrayList<>(List.of("target", "completions", "finished", "equal"));
        for (Metric metric : METRICS) {
            headers.addAll(List.of(metric.label() + " p50", "p95", "max"));
        }
        headers.add("mean rows recomputed");
        Table table = new Table(headers.toArray(String[]::new));
        for (int stage = 0; stage < targets.size(); stage++) {
            addRow(table, targets.get(stage), trialsAt(stage));
        }
        addRow(table, "all", trials);
        return """
        %d faults injected (%s) with %d prompt tokens; longest pause of the baseline: %.0f ms
        (%d more faults came after all tokens were generated, and are not counted)
        each token exactly once: %d of %d
        diverged at a near tie: %d, logit gap %.2f at the median and %.2f at most
        with a token that the model would not have chosen: %d
        mean rows recomputed: %.1f by surviving stages, %.1f by replacement stages
        milliseconds from the last token before the fault to the first after it:

        %s\
        """
                .formatted(
                        trials.size(),
                        faultType,
                        contextTokens,
                        baselinePauseMillis,
                        lateFaults,
                        count(Trial::exactlyOnce),
                        trials.size(),
                        verdicts().gaps().size(),
                        Quantiles.of(0.5, verdicts().gaps()),
                        Quantiles.of(1, verdicts().gaps()),
                        verdicts().wrongCount(),
                        mean(Trial::survivorRows),
                        mean(Trial::replacementRows),
                        table);
    }

    private VerdictSummary verdicts() {
        return new VerdictSummary(trials.stream().map(Trial::verdict).toList());
    }

    private List<Trial> trialsAt(int stage) {
        return trials.stream().filter(trial -> trial.stage() == stage).toList();
    }

    private long count(Predicate<Trial> test) {
        return count(trials, test);
    }

    private static long count(List<Trial> subset, Predicate<Trial> test) {
        return subset.stream().filter(test).count();
    }

    private double mean(ToDoubleFunction<Trial> value) {
        return mean(trials, value);
    }

    private static double mean(List<Trial> subset, ToDoubleFunction<Trial> value) {
        return subset.stream().mapToDouble(value).average().orElse(0);
    }

    private static void addRow(Table table, String name, List<Trial> subset) {
        List<String> cells =
                new ArrayList<>(
                        List.of(
                                name,
                                Integer.toString(subset.size()),
                                Long.toString(count(subset, Trial::finished)),
                                Long.toString(count(subset, Trial::matchesBaseline))));
        for (Metric metric : METRICS) {
            for (double fraction : new double[] {0.5, 0.95, 1}) {
                cells.add(String.format(Locale.ROOT, "%.0f", quantile(subset, metric, fraction)));
            }
        }
        double rows =
                mean(subset, trial -> (double) (trial.survivorRows() + trial.replacementRows()));
        cells.add(String.format(Locale.ROOT, "%.0f", rows));
        table.row(cells.toArray());
    }

    private static double quantile(List<Trial> subset, Metric metric, double fraction) {
        return Quantiles.of(fraction, subset.stream().mapToDouble(metric.millis()).toArray());
    }

    /** The fields for JSON output. */
    public Map<String, Object> values() {
        Map<String, Object> values = new LinkedHashMap<>();
        values.put("blow", faultType);
        values.put("context_tokens", contextTokens);
        values.put("calm_millis", baselinePauseMillis);
        values.put("late", lateFaults);
        values.put("targets", targets);
        values.put("struck", trials.size());
        values.put("finished", count(Trial::finished));
        values.put("once", count(Trial::exactlyOnce));
        values.put("equal", count(Trial::matchesBaseline));
        values.put("in_other_words", verdicts().gaps().size());
        values.put("in_other_words_gap_largest", Quantiles.of(1, verdicts().gaps()));
        values.put("wrong", verdicts().wrongCount());
        values.put("survivor_rows_mean", mean(Trial::survivorRows));
        values.put("newcomer_rows_mean", mean(Trial::replacementRows));
        for (Metric metric : METRICS) {
            values.put(metric.jsonKey() + "_p50_millis", quantile(trials, metric, 0.5));
            values.put(metric.jsonKey() + "_p95_millis", quantile(trials, metric, 0.95));
            values.put(metric.jsonKey() + "_max_millis", quantile(trials, metric, 1));
        }
        values.put("strikes", trials.stream().map(FaultReport::values).toList());
        return values;
    }

    private static Map<String, Object> values(Trial trial) {
        Map<String, Object> values = new LinkedHashMap<>();
        values.put("stage", trial.stage());
        values.put("afterTokens", trial.afterTokens());
        values.put("finished", trial.finished());
        values.put("once", trial.exactlyOnce());
        values.put("equal", trial.matchesBaseline());
        values.put("verdict", trial.verdict().describe());
        values.put("pauseMillis", trial.pauseMillis());
        values.put("noticedMillis", trial.detectionMillis());
        values.put("repairs", trial.repairs());
        values.put("survivorRows", trial.survivorRows());
        values.put("newcomerRows", trial.replacementRows());
        values.put("cause", trial.cause());
        return values;
    }
}
