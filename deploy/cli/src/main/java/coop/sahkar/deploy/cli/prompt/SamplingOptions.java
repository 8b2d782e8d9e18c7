package coop.sahkar.deploy.cli.prompt;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.deploy.cli.support.TimeSpan;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** Command-line options for sampling and generation limits. */
final class SamplingOptions {
    @Option(
            names = {"-t", "--temperature"},
            paramLabel = "T",
            description =
                    "Sampling temperature: 0 is greedy, and 1 samples from the model's own distribution. Default: the model's, or else 0.")
    private @Nullable Double temperature;

    @Option(
            names = "--top-p",
            paramLabel = "P",
            description =
                    "Keep the smallest set of tokens with this probability. Default: the model's, or else all.")
    private @Nullable Double topP;

    @Option(
            names = "--top-k",
            paramLabel = "K",
            description =
                    "Keep the K likeliest tokens; 0 keeps all. Default: the model's, or else all.")
    private @Nullable Integer topK;

    @Option(
            names = "--seed",
            paramLabel = "N",
            description = "Random seed; the same prompt and seed give the same completion.")
    private @Nullable Long seed;

    @Option(
            names = {"-n", "--max-tokens"},
            paramLabel = "N",
            defaultValue = "0",
            description = "Maximum tokens to generate. Default 0: as many as the pool allows.")
    private int maxTokens;

    @Option(
            names = "--stop",
            paramLabel = "TEXT",
            description = "Stop generating before this text; may be repeated.")
    private List<String> stop = List.of();

    @Option(
            names = "--timeout",
            paramLabel = "SECONDS",
            converter = TimeSpan.Seconds.class,
            defaultValue = "0",
            description = "Give up after this long. Default 0: never.")
    private int timeoutSeconds;

    @Option(
            names = "--served-by",
            paramLabel = "ACCOUNTS",
            description =
                    "Use only the workers of these accounts, separated by commas, and no fallback provider; @members means all members' workers, and @anyone guests' too. The coordinator still sees the text.")
    private @Nullable String servedBy;

    /** The entries of {@code --served-by}; empty if it was not given. */
    List<String> servedBy() {
        return servedBy == null
                ? List.of()
                : Stream.of(servedBy.split(",", -1)).map(String::strip).toList();
    }

    /** Returns the options, once they are known to be valid. */
    GenerationOptions.Builder options() {
        GenerationOptions.Builder options =
                GenerationOptions.builder()
                        .fallbackTemperature(0)
                        .maxTokens(maxTokens)
                        .stop(stop.toArray(String[]::new));
        if (temperature != null) {
            options.temperature(temperature);
        }
        if (topP != null) {
            options.topP(topP);
        }
        if (topK != null) {
            options.topK(topK);
        }
        if (seed != null) {
            options.seed(seed);
        }
        if (timeoutSeconds > 0) {
            options.timeout(Duration.ofSeconds(timeoutSeconds));
        }
        try {
            if (servedBy != null) {
                options.servedBy(servedBy.split(",", -1));
            }
            options.build();
            return options;
        } catch (IllegalArgumentException e) {
            throw new CommandFailure(ExitCode.USAGE, String.valueOf(e.getMessage()), e);
        }
    }
}
