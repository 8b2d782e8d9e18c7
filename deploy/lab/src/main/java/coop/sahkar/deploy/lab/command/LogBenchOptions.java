package coop.sahkar.deploy.lab.command;

import coop.sahkar.base.files.FileTrees;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.deploy.lab.load.LogBench;
import coop.sahkar.deploy.lab.load.LogReport;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.function.Consumer;
import picocli.CommandLine.Option;

/** The options and runner of {@code sahkar bench --log}, the Raft log benchmark. */
final class LogBenchOptions {
    private static final int WORKERS = 10_000;
    private static final int REQUESTS_PER_SECOND = 1_000;
    private static final int MAX_SECONDS = 600;
    private static final int MAX_WRITERS = 1_000;

    @Option(
            names = "--log",
            description =
                    "Benchmark a three-node Raft log instead, in one process on this disk, with worker registrations, full usage batches and placements for a pool of 10,000 workers: first each at maximum rate, then all at the rate that this pool needs for 1,000 requests per second.")
    private boolean enabled;

    @Option(
            names = "--writers",
            paramLabel = "N",
            defaultValue = "64",
            description = "With --log: concurrent registrations. Default: 64.")
    private int writers;

    @Option(
            names = "--seconds",
            paramLabel = "N",
            defaultValue = "15",
            description = "With --log: duration of each phase. Default: 15.")
    private int seconds;

    boolean enabled() {
        return enabled;
    }

    LogReport measure(Consumer<String> steps) throws IOException {
        if (writers < 1 || writers > MAX_WRITERS || seconds < 1 || seconds > MAX_SECONDS) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "--writers takes 1 to %d, --seconds 1 to %d."
                            .formatted(MAX_WRITERS, MAX_SECONDS));
        }
        Path folder = Files.createTempDirectory("sahkar-log-");
        LogBench.Plan plan = new LogBench.Plan(WORKERS, REQUESTS_PER_SECOND, writers, seconds);
        try (LogBench bench = new LogBench(plan, folder, steps)) {
            return bench.run();
        } catch (LogUnavailableException | BenchException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        } finally {
            FileTrees.delete(folder);
        }
    }
}
