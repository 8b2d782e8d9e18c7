package coop.sahkar.deploy.cli;

import coop.sahkar.deploy.bench.Quantiles;
import coop.sahkar.deploy.bench.RoundingBench;
import java.util.List;
import java.util.Locale;
import picocli.CommandLine.Option;

/** What {@code sahkar bench --rounding} takes. */
final class RoundingBenchOptions {
    @Option(
            names = "--rounding",
            description =
                    "Instead of speeds, measure how far rounding moves a model's choice: in one process, five answers are computed token by token, and once more all at once, as a stage does that takes a lost one's place.")
    private boolean wanted;

    boolean wanted() {
        return wanted;
    }

    /** For people. */
    static String table(String model, RoundingBench.Result figures) {
        List<Double> moved = figures.moved();
        List<Double> turned = figures.turned();
        return String.format(
                Locale.ROOT,
                """
                %s, %d tokens; logits by which the likeliest token leads the next one
                changed by, p50                %8.2f
                changed by, p99                %8.2f
                changed by, at most            %8.2f
                another token became likeliest %8d times
                its lead had been, at most     %8.2f
                """,
                model,
                moved.size(),
                Quantiles.of(0.5, moved),
                Quantiles.of(0.99, moved),
                Quantiles.of(1, moved),
                turned.size(),
                Quantiles.of(1, turned));
    }
}
