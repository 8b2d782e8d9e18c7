package coop.sahkar.deploy.cli;

import coop.sahkar.deploy.bench.Quantiles;
import coop.sahkar.deploy.bench.RoundingBench;
import java.util.List;
import java.util.Locale;
import picocli.CommandLine.Option;

/** The option and report of {@code sahkar bench --rounding}. */
final class RoundingBenchOptions {
    @Option(
            names = "--rounding",
            description =
                    "Instead of speeds, measure how far rounding moves a model's choice: in one process, five answers are computed token by token, and once more all at once, as a stage does that takes a lost one's place.")
    private boolean enabled;

    boolean enabled() {
        return enabled;
    }

    /** Formats the results for the terminal. */
    static String table(String model, RoundingBench.Result figures) {
        List<Double> marginShifts = figures.moved();
        List<Double> flippedMargins = figures.turned();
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
                marginShifts.size(),
                Quantiles.of(0.5, marginShifts),
                Quantiles.of(0.99, marginShifts),
                Quantiles.of(1, marginShifts),
                flippedMargins.size(),
                Quantiles.of(1, flippedMargins));
    }
}
