package coop.sahkar.deploy.lab.command;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.lab.load.GatewayBench;
import coop.sahkar.deploy.lab.load.GatewayReport;
import coop.sahkar.proto.time.Time;
import java.io.IOException;
import java.util.function.Consumer;
import picocli.CommandLine.Option;

/** The options and runner of {@code sahkar bench --gateway}. */
final class GatewayBenchOptions {
    private static final int MAX_CONNECTIONS = 8_000;
    private static final int MAX_TOKENS = 10_000;
    private static final int MAX_TOKENS_PER_SECOND = 1_000;

    @Option(
            names = "--gateway",
            description =
                    "Load-test a gateway instead: many concurrent streams from a fake head. Measures token latency from head to client, also alongside clients that never read, and memory use.")
    private boolean enabled;

    @Option(
            names = "--connections",
            paramLabel = "N",
            defaultValue = "1000",
            description = "With --gateway: concurrent streams. Default: 1000.")
    private int connections;

    @Option(
            names = {"--slow-clients", "--slow"},
            paramLabel = "N",
            defaultValue = "50",
            description = "With --gateway: additional clients that never read. Default: 50.")
    private int stalledClients;

    @Option(
            names = {"--token-rate", "--pace"},
            paramLabel = "N",
            defaultValue = "5",
            description = "With --gateway: tokens per second of each stream. Default: 5.")
    private int tokensPerSecond;

    boolean enabled() {
        return enabled;
    }

    /**
     * Runs the benchmark.
     *
     * @param tokens the length of each completion
     */
    GatewayReport measure(int tokens, Consumer<String> steps)
            throws IOException, InterruptedException {
        if (connections < 1
                || stalledClients < 0
                || connections + stalledClients > MAX_CONNECTIONS
                || tokensPerSecond < 1
                || tokensPerSecond > MAX_TOKENS_PER_SECOND
                || tokens > MAX_TOKENS) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "--connections takes 1 or more, with --slow-clients at most %d; --token-rate 1 to %d; --tokens at most %d."
                            .formatted(MAX_CONNECTIONS, MAX_TOKENS_PER_SECOND, MAX_TOKENS));
        }
        GatewayBench.Plan plan =
                new GatewayBench.Plan(connections, stalledClients, tokens, tokensPerSecond);
        try (GatewayBench bench = new GatewayBench(plan, steps, Time.system())) {
            return bench.run();
        }
    }
}
