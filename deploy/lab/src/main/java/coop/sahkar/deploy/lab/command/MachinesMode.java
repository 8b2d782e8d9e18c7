package coop.sahkar.deploy.lab.command;

import static coop.sahkar.deploy.lab.command.BenchOptions.require;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.SahkarHome;
import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.deploy.lab.common.Scaling;
import coop.sahkar.deploy.lab.distance.EmulatedMachines;
import coop.sahkar.deploy.lab.speed.MachinesBench;
import coop.sahkar.deploy.lab.speed.PinnedCores;
import coop.sahkar.deploy.server.demo.DemoException;
import coop.sahkar.deploy.server.demo.DemoPool;
import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.proto.memory.ModelFootprint;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** {@code sahkar bench --machines}. */
final class MachinesMode implements BenchMode {
    private static final int EMULATED_WIDTH = 2048;
    private static final int MAX_EMULATED_PROMPT = 32_000;
    private static final int MAX_EMULATED_TOKENS = 2_048;

    @Option(
            names = "--machines",
            description =
                    "Benchmark what further machines add instead: each of the --stages gets cores of its own (Linux), or with --emulated-gpu an emulated GPU. Prints one chat, a prompt, and 4 and --sessions requests, as times --llama-server on one machine, times RPC (--rpc-server), and as a share of the limit.")
    private boolean enabled;

    @Option(
            names = "--slow-stage",
            paramLabel = "N",
            description =
                    "With --machines and --emulated-gpu: the stage, from 1, that is five times slower.")
    private @Nullable Integer slowStage;

    /** Has the options of emulated GPUs. */
    private final DistanceMode gpus;

    MachinesMode(DistanceMode gpus) {
        this.gpus = gpus;
    }

    @Override
    public boolean selected() {
        return enabled;
    }

    @Override
    public int run(BenchOptions options, BenchOutput output)
            throws IOException, InterruptedException {
        List<Scaling> results = gpus.emulated() ? emulate(options) : measure(options, output::step);
        output.print(results, table(results, gpus.emulated()));
        return ExitCode.OK;
    }

    void validate(int stages) {
        require(
                slowStage == null || (enabled && gpus.emulated()),
                "--slow-stage requires --machines and --emulated-gpu.");
        require(
                slowStage == null || (slowStage >= 1 && slowStage <= stages),
                "--slow-stage takes a number from 1 to " + stages + ".");
    }

    private static Scaling.Workload workload(BenchOptions options) {
        return options.workload(BenchOptions.PROMPT_TOKENS, BenchOptions.TOKENS / 2);
    }

    private List<Scaling> emulate(BenchOptions options) {
        int stages = options.stages();
        Scaling.Workload workload = workload(options);
        require(
                stages > 1
                        && workload.sessions() <= ModelFootprint.MAX_SEQUENCES
                        && workload.promptTokens() <= MAX_EMULATED_PROMPT
                        && workload.tokens() <= MAX_EMULATED_TOKENS,
                "--machines with --emulated-gpu takes 2 or more --stages, and up to %d --sessions, %d --prompt and %d --tokens."
                        .formatted(
                                ModelFootprint.MAX_SEQUENCES,
                                MAX_EMULATED_PROMPT,
                                MAX_EMULATED_TOKENS));
        return new EmulatedMachines(
                        gpus.emulatedRing(
                                stages,
                                EMULATED_WIDTH,
                                options.delayMillis(),
                                slowStage == null ? -1 : slowStage - 1),
                        workload)
                .run();
    }

    /** Runs the benchmark on pinned cores; without --threads, the machines divide all cores. */
    private static List<Scaling> measure(BenchOptions options, Consumer<String> steps)
            throws IOException, InterruptedException {
        Path model = options.model();
        DemoPool.WorkerConfig workers = options.workers();
        LlamaServerOptions peers = options.peers();
        Path llamaServer = peers.llamaServer();
        if (model == null || llamaServer == null) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "--machines requires --model and --llama-server, or --emulated-gpu.");
        }
        require(!workers.delayable(), "--machines takes --delay only with --emulated-gpu.");
        try {
            PinnedCores cores = PinnedCores.read();
            int each = options.threads(Math.max(1, cores.count() / workers.workers()));
            require(
                    (long) each * workers.workers() <= cores.count(),
                    "%d machines need %d cores, and this one has %d. Lower --stages or --threads, or add --emulated-gpu."
                            .formatted(
                                    workers.workers(),
                                    (long) each * workers.workers(),
                                    cores.count()));
            MachinesBench.Setup setup =
                    new MachinesBench.Setup(
                            model,
                            BenchOptions.sizes(model).footprint().blockCount(),
                            new DemoPool.WorkerConfig(
                                    workers.workers(), each, 0, false, workers.llama()),
                            llamaServer,
                            peers.rpcServer());
            return new MachinesBench(setup, cores, workload(options), steps)
                    .run(SahkarHome.launcher());
        } catch (DemoException | BenchException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    private static String table(List<Scaling> results, boolean emulated) {
        Table table =
                new Table(
                        emulated ? "EMULATED GPUs" : "",
                        "tokens/s",
                        "times one machine",
                        "times RPC",
                        "share of the limit");
        for (Scaling result : results) {
            table.row(
                    result.name(),
                    String.format(Locale.ROOT, "%.1f", result.tokensPerSecond()),
                    format(result.timesOneMachine()),
                    format(result.timesRpc()),
                    format(result.shareOfLimit()));
        }
        return table.toString();
    }

    private static String format(@Nullable Double ratio) {
        return ratio == null ? "-" : String.format(Locale.ROOT, "%.2f", ratio);
    }
}
