package coop.sahkar.deploy.cli;

import coop.sahkar.client.InferenceClient;
import coop.sahkar.deploy.bench.BenchException;
import coop.sahkar.deploy.bench.CoordinatorFaultBench;
import coop.sahkar.deploy.bench.CoordinatorFaultReport;
import coop.sahkar.deploy.bench.FaultBench;
import coop.sahkar.deploy.bench.FaultPrompt;
import coop.sahkar.deploy.bench.FaultReport;
import coop.sahkar.deploy.bench.PartitionBench;
import coop.sahkar.deploy.bench.PartitionReport;
import coop.sahkar.deploy.demo.ClusterPool;
import coop.sahkar.deploy.demo.DemoException;
import coop.sahkar.deploy.demo.DemoPool;
import coop.sahkar.deploy.judge.VerificationException;
import coop.sahkar.deploy.network.NamespaceNetwork;
import coop.sahkar.governance.Policy;
import coop.sahkar.worker.gguf.ProgressListener;
import coop.sahkar.worker.gguf.TensorType;
import coop.sahkar.worker.gguf.synthetic.RandomModel;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.Random;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.ArgGroup;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code sahkar faults}. */
@Command(
        name = "faults",
        description = {
            "Strike workers in mid-answer and measure what the reader notices.",
            "",
            "With --coordinators it is the coordinators that are killed, the leader every other time, while --readers answers run at once and the log is written; each is started again after a while. Reported are broken answers, answers with a token missing or doubled, how likely the tokens were where others say something else than undisturbed ones, acknowledged commands that were lost, usage that was posted twice, and how long it took until there was a new leader.",
            "",
            "With --partitions as well nobody is killed: each coordinator gets a network namespace, and the network between them is broken in six ways in turn, while clients of all of them read, write and swap settings of the policy, tiers of accounts, and keys. At the end a search says whether everything they heard could have come from one copy of each (linearizability); if not, the smallest part that shows it is printed.",
            "",
            "Otherwise it runs a chain of three stages with two workers for each on this machine, kills the head, the middle and the tail of answers in turn at random moments, and reports the pauses, how much of them went by until the loss was noticed, whether the text is that of the unbroken answer, and what was computed again.",
            "",
            "A stage that is computed again rounds otherwise, so an answer may go on in other words where two tokens are nearly even. Of each such answer the pool is asked afterwards how likely its tokens were: the exit code is 0 if every answer was whole and one that the model might have given.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar faults",
            "  sahkar faults --blows 200 --json faults.json",
            "  sahkar faults --stop --blows 30",
            "  sahkar faults --leave --blows 30",
            "  sudo sahkar faults --cut --blows 30",
            "  sahkar faults --model other.gguf --context 300",
            "  sahkar faults --shape 160M --context 1000",
            "  sahkar faults --coordinators 3 --blows 100",
            "  sudo sahkar faults --coordinators 3 --partitions --blows 60",
            "",
            "Let the machine do nothing else meanwhile."
        })
final class FaultsCommand extends Subcommand {
    private static final String BUNDLED = "models/sahkar-tiny/sahkar-tiny-Q8_0.gguf";
    private static final int STAGES = 3;
    private static final int DRAIN_SECONDS = 30;

    /** The number of workers when coordinators are killed. */
    private static final int WORKERS = 5;

    /** Completions per client before any kill, to collect the baseline texts. */
    private static final int BASELINE_COMPLETIONS = 3;

    /** Further completions per client without faults, to measure how often texts differ anyway. */
    private static final int CONTROL_COMPLETIONS = 10;

    /**
     * Extra KV cache positions beyond prompt and completion, because one is reserved per prompt
     * byte.
     */
    private static final int KV_HEADROOM = 8192;

    @Option(
            names = "--blows",
            paramLabel = "N",
            defaultValue = "30",
            description = "How many answers, or coordinators, are struck. Default: 30.")
    private int faults;

    @Option(
            names = "--minutes",
            paramLabel = "N",
            defaultValue = "1440",
            description = "Strike no more after so long, and tell what was seen until then.")
    private int minutes;

    @ArgGroup private @Nullable FaultOptions faultOptions;

    private static final class FaultOptions {
        @Option(
                names = "--stop",
                description =
                        "Stop the processes (SIGSTOP) instead of killing them: they keep their connections.")
        private boolean stop;

        @Option(
                names = "--leave",
                description =
                        "Tell the processes to leave (SIGTERM) instead of killing them: they hand over what they hold.")
        private boolean leave;

        @Option(
                names = "--cut",
                description =
                        "Lose what a stage sends to the next one, and not what comes back, instead. The workers get network namespaces, for which it has to be run as root, with iproute2 and iptables there.")
        private boolean cut;

        FaultBench.FaultType faultType() {
            if (leave) {
                return FaultBench.FaultType.LEAVE;
            }
            return cut
                    ? FaultBench.FaultType.CUT
                    : stop ? FaultBench.FaultType.STOP : FaultBench.FaultType.KILL;
        }
    }

    @Option(
            names = "--context",
            paramLabel = "TOKENS",
            defaultValue = "400",
            description = "About how many tokens the prompt has. Default: 400.")
    private int context;

    @Option(
            names = "--tokens",
            paramLabel = "N",
            defaultValue = "80",
            description = "Most tokens of an answer. Default: 80.")
    private int tokens;

    @Option(
            names = "--coordinators",
            paramLabel = "N",
            description =
                    "Kill coordinators, of which there are N (3 or 5), instead of workers, of which there are five then.")
    private int coordinators;

    @Option(
            names = "--change-members",
            description =
                    "With --coordinators 3: begin with one, let four join one by one under load, and remove two, the leader each time, before any are killed.")
    private boolean changeMembers;

    @Option(
            names = "--partitions",
            description =
                    "With --coordinators: break the network between them instead of killing them. It has to be run as root, with iproute2 and iptables there.")
    private boolean partitions;

    @Option(
            names = "--local-reads",
            description =
                    "With --partitions: read settings as each coordinator knows them itself. That is not linearizable; it shows that the search finds it.")
    private boolean localReads;

    @Option(
            names = "--readers",
            paramLabel = "N",
            defaultValue = "20",
            description =
                    "With --coordinators: answers, or with --partitions clients, at once. Default: 20.")
    private int readers;

    @ArgGroup private @Nullable ModelOptions modelOptions;

    private static final class ModelOptions {
        @Option(
                names = "--model",
                paramLabel = "FILE.gguf",
                description =
                        "Another model than the bundled one: any GGUF file that pools serve. Each worker gets memory for two parts of it.")
        private @Nullable Path file;

        @Option(
                names = "--shape",
                paramLabel = "SHAPE",
                description =
                        "A model of random weights in Q4_0, 160M or 1.1B, instead of the bundled one.")
        private @Nullable String shape;

        /** Rejects an unusable model before anything is started. */
        void validate() {
            if (shape != null && !RandomModel.presets().contains(shape)) {
                throw new CommandFailure(
                        ExitCode.USAGE,
                        "--shape takes %s.".formatted(String.join(" or ", RandomModel.presets())));
            }
            ModelFile.requireReadable(file);
        }
    }

    @Option(
            names = "--seed",
            paramLabel = "N",
            defaultValue = "1",
            description = "Decides the random moments. Default: 1.")
    private long seed;

    @Option(names = "--json", paramLabel = "FILE", description = "Write the figures there too.")
    private @Nullable Path json;

    @Mixin private TimeoutOption timeouts = new TimeoutOption();

    @Override
    public Integer call() throws IOException, InterruptedException {
        if (faults < 1 || context < 1 || minutes < 1 || tokens < 4) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "--blows, --context and --minutes take 1 or more, --tokens 4 or more.");
        }
        if (modelOptions != null) {
            modelOptions.validate();
        }
        if (partitions ? coordinators < 3 || changeMembers : localReads) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "--partitions goes with --coordinators 3 or 5 and without --change-members, --local-reads with --partitions.");
        }
        if (coordinators != 0) {
            validateCoordinatorOptions();
            return partitions ? partitionCoordinators() : killCoordinators();
        }
        FaultReport report = injectWorkerFaults();
        out().println(report.table());
        out().flush();
        if (json != null) {
            Files.writeString(json, Json.write(report.values()) + "\n");
        }
        return report.passed() ? ExitCode.OK : ExitCode.FAILED;
    }

    private void validateCoordinatorOptions() {
        if (faultOptions != null
                || modelOptions != null
                || readers < 1
                || coordinators % 2 == 0
                || (changeMembers && coordinators != 3)) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "--coordinators takes 3 or 5, goes with --blows, --minutes, --tokens, --readers and --seed, and --readers takes 1 or more.");
        }
    }

    private int partitionCoordinators() throws IOException, InterruptedException {
        try (ResourceScope lifetime = new ResourceScope()) {
            NamespaceNetwork network = lifetime.add(createNetwork("--partitions"));
            reportStep("starting %d coordinators".formatted(coordinators));
            ClusterPool pool = lifetime.add(ClusterPool.start(SahkarHome.launcher(), network));
            for (int i = 2; i <= coordinators; i++) {
                pool.add("c" + i);
            }
            PartitionBench.ReadMode reads =
                    localReads ? PartitionBench.ReadMode.LOCAL : PartitionBench.ReadMode.LATEST;
            PartitionReport report =
                    new PartitionBench(
                                    pool,
                                    network,
                                    readers,
                                    reads,
                                    new Random(seed),
                                    this::reportStep)
                            .run(faults, Duration.ofMinutes(minutes));
            out().println(report.table());
            out().flush();
            if (json != null) {
                Files.writeString(json, Json.write(report.values()) + "\n");
            }
            return report.checkResult().linearizable() ? ExitCode.OK : ExitCode.FAILED;
        } catch (DemoException | BenchException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    private int killCoordinators() throws IOException, InterruptedException {
        try (ResourceScope lifetime = new ResourceScope()) {
            reportStep("starting %d coordinators and %d workers".formatted(coordinators, WORKERS));
            ClusterPool pool = lifetime.add(ClusterPool.start(SahkarHome.launcher()));
            for (int i = 2; i <= coordinators && !changeMembers; i++) {
                pool.add("c" + i);
            }
            pool.serve(SahkarHome.folder().resolve(BUNDLED), WORKERS, STAGES);
            CoordinatorFaultReport report =
                    new CoordinatorFaultBench(
                                    pool, readers, tokens, new Random(seed), this::reportStep)
                            .run(
                                    new CoordinatorFaultBench.Campaign(
                                            changeMembers,
                                            faults,
                                            Duration.ofMinutes(minutes),
                                            BASELINE_COMPLETIONS,
                                            CONTROL_COMPLETIONS));
            out().println(report.table());
            out().flush();
            if (json != null) {
                Files.writeString(json, Json.write(report.values()) + "\n");
            }
            return report.passed() ? ExitCode.OK : ExitCode.FAILED;
        } catch (DemoException | BenchException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    private FaultReport injectWorkerFaults() throws IOException, InterruptedException {
        Policy policy =
                Policy.DEFAULT
                        .withKvPositions(context + tokens + KV_HEADROOM)
                        .withPrefixCacheMillis(
                                0); // Disable the prefix cache, so that every prompt is computed in
                                    // full.
        try (ResourceScope lifetime = new ResourceScope()) {
            FaultBench.FaultType faultType =
                    faultOptions == null ? FaultBench.FaultType.KILL : faultOptions.faultType();
            NamespaceNetwork network =
                    faultType == FaultBench.FaultType.CUT
                            ? lifetime.add(createNetwork("--cut"))
                            : null;
            DemoPool pool = lifetime.add(DemoPool.start(policy, network, timeouts.time()));
            pool.useRemoteCodecs();
            Path launcher = SahkarHome.launcher();
            pool.serve(launcher, model(pool), workerConfig(faultType), STAGES, this::reportStep);
            InferenceClient client = lifetime.add(pool.client());
            FaultPrompt promptStyle =
                    modelOptions == null || modelOptions.file == null
                            ? FaultPrompt.REPEATED
                            : FaultPrompt.VARIED;
            return lifetime.add(
                            new FaultBench(
                                    pool,
                                    client,
                                    promptStyle,
                                    faultType,
                                    tokens,
                                    new Random(seed),
                                    this::reportStep))
                    .run(faults, Duration.ofMinutes(minutes), context, STAGES);
        } catch (DemoException | BenchException | VerificationException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    private static DemoPool.WorkerConfig workerConfig(FaultBench.FaultType faultType) {
        int drainSeconds = faultType == FaultBench.FaultType.LEAVE ? DRAIN_SECONDS : 0;
        return new DemoPool.WorkerConfig(2 * STAGES, 1, drainSeconds);
    }

    private static NamespaceNetwork createNetwork(String option) throws IOException {
        Optional<String> problem = NamespaceNetwork.unavailableReason();
        if (problem.isPresent()) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "%s has to be run as root, with iproute2 and iptables there: %s."
                            .formatted(option, problem.get()));
        }
        return NamespaceNetwork.create();
    }

    private Path model(DemoPool pool) throws IOException, InterruptedException {
        if (modelOptions == null) {
            return SahkarHome.folder().resolve(BUNDLED);
        }
        String shape = modelOptions.shape;
        if (shape == null) {
            return Objects.requireNonNull(modelOptions.file);
        }
        reportStep("writing a model of shape " + shape);
        Path file = pool.folder().resolve("random-" + shape + ".gguf");
        TensorType tensorType = TensorType.ofName("Q4_0").orElseThrow();
        RandomModel.preset(shape, tensorType, 1).write(file, ProgressListener.NONE);
        return file;
    }

    private void reportStep(String message) {
        note("faults: " + message + " ...");
    }
}
