package coop.sahkar.deploy.bench;

import coop.sahkar.deploy.judge.Verdict;
import coop.sahkar.deploy.judge.VerdictSummary;
import coop.sahkar.deploy.terminal.Table;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.Predicate;
import java.util.function.ToDoubleFunction;

/**
 * What became of answers whose workers were struck.
 *
 * @param blow what was done to them
 * @param contextTokens tokens of the prompt
 * @param calmMillis the longest pause of the unbroken answer
 * @param late blows, not among the strikes, that came when all tokens were made
 * @param targets what was struck, by stage: "head", "middle → tail"
 * @param strikes one by one
 */
public record FaultReport(
        String blow,
        int contextTokens,
        double calmMillis,
        int late,
        List<String> targets,
        List<Trial> strikes) {
    public FaultReport {
        targets = List.copyOf(targets);
        strikes = List.copyOf(strikes);
    }

    /**
     * One answer.
     *
     * @param stage which stage of its route was struck, from 0
     * @param afterTokens tokens before the blow
     * @param finished whether the answer came to its end
     * @param once whether each of its tokens came exactly once
     * @param verdict on its text, beside that of the unbroken answer
     * @param pauseMillis the longest pause of the reader that ended after the blow
     * @param noticedMillis the part of it before the first question for another route
     * @param repairs questions for another route since the blow
     * @param survivorRows rows that stages which stayed had computed before and computed again
     * @param newcomerRows the same of stages that took a lost one's place
     * @param cause what was noticed first; empty if nothing was
     */
    public record Trial(
            int stage,
            int afterTokens,
            boolean finished,
            boolean once,
            Verdict verdict,
            double pauseMillis,
            double noticedMillis,
            int repairs,
            long survivorRows,
            long newcomerRows,
            String cause) {
        /** Whether its text is that of the unbroken answer. */
        boolean equal() {
            return verdict instanceof Verdict.Same;
        }

        /** Whether it might have been given without a blow, too. */
        boolean right() {
            return finished && once && verdict.right();
        }

        /** Whether it did anything to the answer; else all tokens were made when it came. */
        boolean felt() {
            return repairs > 0 || !finished || !once || !equal();
        }

        /** The part of the pause after the first question: finding a route, computing it again. */
        double mendedMillis() {
            return pauseMillis - noticedMillis;
        }
    }

    /** Whether every answer was whole, and one that the model might have given without a blow. */
    public boolean right() {
        return strikes.stream().allMatch(Trial::right);
    }

    private record Metric(String name, ToDoubleFunction<Trial> millis) {}

    private static final List<Metric> PARTS =
            List.of(
                    new Metric("noticed", Trial::noticedMillis),
                    new Metric("mended", Trial::mendedMillis),
                    new Metric("pause", Trial::pauseMillis));

    /** For people. */
    public String table() {
        List<String> heads = new ArrayList<>(List.of("struck", "answers", "finished", "equal"));
        for (Metric part : PARTS) {
            heads.addAll(List.of(part.name() + " p50", "p95", "max"));
        }
        Table table = new Table(heads.toArray(String[]::new));
        for (int stage = 0; stage < targets.size(); stage++) {
            row(table, targets.get(stage), of(stage));
        }
        row(table, "all", strikes);
        return """
        %d answers struck (%s) at %d tokens of prompt; longest pause of the unbroken answer: %.0f ms
        (%d more blows came when all tokens were made, and are not counted)
        each token exactly once: %d of %d
        in other words, from a token on where two were nearly even: %d, even to %.2f at the median and %.2f at most
        with a token that the model would not have chosen: %d
        rows computed again, in the mean: %.1f by the stages that stayed, %.1f by those in a lost one's place
        milliseconds, from the last token before the blow to the first after it:

        %s\
        """
                .formatted(
                        strikes.size(),
                        blow,
                        contextTokens,
                        calmMillis,
                        late,
                        count(Trial::once),
                        strikes.size(),
                        verdicts().gaps().size(),
                        Quantiles.of(0.5, verdicts().gaps()),
                        Quantiles.of(1, verdicts().gaps()),
                        verdicts().wrong(),
                        mean(Trial::survivorRows),
                        mean(Trial::newcomerRows),
                        table);
    }

    private VerdictSummary verdicts() {
        return new VerdictSummary(strikes.stream().map(Trial::verdict).toList());
    }

    private List<Trial> of(int stage) {
        return strikes.stream().filter(strike -> strike.stage() == stage).toList();
    }

    private long count(Predicate<Trial> test) {
        return count(strikes, test);
    }

    private static long count(List<Trial> some, Predicate<Trial> test) {
        return some.stream().filter(test).count();
    }

    private double mean(ToDoubleFunction<Trial> value) {
        return strikes.stream().mapToDouble(value).average().orElse(0);
    }

    private static void row(Table table, String name, List<Trial> some) {
        List<String> cells =
                new ArrayList<>(
                        List.of(
                                name,
                                Integer.toString(some.size()),
                                Long.toString(count(some, Trial::finished)),
                                Long.toString(count(some, Trial::equal))));
        for (Metric part : PARTS) {
            for (double share : new double[] {0.5, 0.95, 1}) {
                cells.add(String.format(Locale.ROOT, "%.0f", quantile(some, part, share)));
            }
        }
        table.row(cells.toArray());
    }

    private static double quantile(List<Trial> some, Metric part, double share) {
        return Quantiles.of(share, some.stream().mapToDouble(part.millis()).toArray());
    }

    /** For programs. */
    public Map<String, Object> values() {
        Map<String, Object> values = new LinkedHashMap<>();
        values.put("blow", blow);
        values.put("context_tokens", contextTokens);
        values.put("calm_millis", calmMillis);
        values.put("late", late);
        values.put("targets", targets);
        values.put("struck", strikes.size());
        values.put("finished", count(Trial::finished));
        values.put("once", count(Trial::once));
        values.put("equal", count(Trial::equal));
        values.put("in_other_words", verdicts().gaps().size());
        values.put("in_other_words_gap_largest", Quantiles.of(1, verdicts().gaps()));
        values.put("wrong", verdicts().wrong());
        values.put("survivor_rows_mean", mean(Trial::survivorRows));
        values.put("newcomer_rows_mean", mean(Trial::newcomerRows));
        for (Metric part : PARTS) {
            values.put(part.name() + "_p50_millis", quantile(strikes, part, 0.5));
            values.put(part.name() + "_p95_millis", quantile(strikes, part, 0.95));
            values.put(part.name() + "_max_millis", quantile(strikes, part, 1));
        }
        values.put("strikes", strikes.stream().map(FaultReport::values).toList());
        return values;
    }

    private static Map<String, Object> values(Trial strike) {
        Map<String, Object> values = new LinkedHashMap<>();
        values.put("stage", strike.stage());
        values.put("afterTokens", strike.afterTokens());
        values.put("finished", strike.finished());
        values.put("once", strike.once());
        values.put("equal", strike.equal());
        values.put("verdict", strike.verdict().inWords());
        values.put("pauseMillis", strike.pauseMillis());
        values.put("noticedMillis", strike.noticedMillis());
        values.put("repairs", strike.repairs());
        values.put("survivorRows", strike.survivorRows());
        values.put("newcomerRows", strike.newcomerRows());
        values.put("cause", strike.cause());
        return values;
    }
}
