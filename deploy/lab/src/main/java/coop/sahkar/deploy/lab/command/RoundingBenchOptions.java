package coop.sahkar.deploy.lab.command;

import coop.sahkar.deploy.lab.speed.RoundingBench;
import coop.sahkar.deploy.terminal.Quantiles;
import java.util.List;
import java.util.Locale;
import picocli.CommandLine.Option;

/** The option and report of {@code sahkar bench --rounding}. */
final class RoundingBenchOptions {
    @Option(
            names = "--rounding",
            description =
                    "Measure how much rounding shifts the logits instead: in one process, five completions are computed token by token and again in one batch, as a replacement stage does.")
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
                %s, %d tokens; logit margin of the top token over the second
                margin shift, p50              %8.2f
                margin shift, p99              %8.2f
                margin shift, max              %8.2f
                the top token changed          %8d times
                largest margin that flipped    %8.2f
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
