package coop.sahkar.deploy.lab.command;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.SahkarHome;
import coop.sahkar.deploy.cli.model.ModelFile;
import coop.sahkar.deploy.lab.common.Scaling;
import coop.sahkar.deploy.server.demo.DemoPool;
import coop.sahkar.model.gguf.GgufFile;
import coop.sahkar.model.gguf.TensorType;
import coop.sahkar.model.manifest.ModelSizes;
import coop.sahkar.model.synthetic.RandomModel;
import coop.sahkar.worker.agent.config.Machine;
import coop.sahkar.worker.llama.binding.LlamaLibrary;
import coop.sahkar.worker.stage.StageException;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** The options of {@code sahkar bench} that several benchmarks share. */
final class BenchOptions {
    static final int PROMPT_TOKENS = 512;
    static final int TOKENS = 64;

    private static final String BUNDLED_FILE = "models/sahkar-tiny/sahkar-tiny-Q8_0.gguf";
    private static final int MAX_STAGES = 64;

    @Option(
            names = "--shape",
            paramLabel = "SHAPE",
            description = "160M or 1.1B; may be repeated. Default: 160M.")
    private List<String> shapes = List.of();

    @Option(
            names = "--model",
            paramLabel = "FILE.gguf",
            description =
                    "Benchmark this model: any GGUF file that a pool can serve. Unless --prompt and --tokens are given, larger models get shorter prompts and completions.")
    private @Nullable Path file;

    @Option(
            names = "--type",
            paramLabel = "TYPE",
            defaultValue = "Q4_0",
            description =
                    "Tensor type of the random weights: F16, Q8_0, Q4_0, Q4_K, Q6_K. Default: Q4_0.")
    private String type = "Q4_0";

    @Option(
            names = "--stages",
            paramLabel = "N",
            defaultValue = "3",
            description = "Number of workers in the route. Default: 3.")
    private int stages;

    @Option(
            names = "--threads",
            paramLabel = "N",
            description =
                    "Threads of each worker, and of the single process. Default: one per core, as for a donor.")
    private @Nullable Integer requestedThreads;

    @Option(
            names = "--llama",
            paramLabel = "DIR",
            description =
                    "Use the llama.cpp release in this folder instead of the bundled one, in the workers and in the single process.")
    private @Nullable Path llama;

    @Option(
            names = "--prompt",
            paramLabel = "TOKENS",
            description = "Length of the long prompt. Default: 512, or fewer with --model.")
    private @Nullable Integer promptTokens;

    @Option(
            names = "--tokens",
            paramLabel = "N",
            description =
                    "Tokens generated in each run. Default: 64, or fewer with --model; 32 with --machines.")
    private @Nullable Integer tokens;

    @Option(
            names = "--sessions",
            paramLabel = "N",
            defaultValue = "16",
            description =
                    "Concurrent sessions, measured in addition to a single session. Default: 16.")
    private int sessions;

    @Option(
            names = "--delay",
            paramLabel = "MILLIS",
            defaultValue = "0",
            description =
                    "One-way network delay between workers, as between two homes. Linux only. Default: 0.")
    private int delayMillis;

    @Option(
            names = "--rounds",
            paramLabel = "N",
            defaultValue = "3",
            description = "Number of measurement rounds. Default: 3.")
    private int rounds;

    @Mixin private LlamaServerOptions peers = new LlamaServerOptions();

    void validate() {
        if (stages < 1 || stages > MAX_STAGES) {
            throw new CommandFailure(
                    ExitCode.USAGE, "--stages takes a number from 1 to " + MAX_STAGES + ".");
        }
        if (delayMillis < 0) {
            throw new CommandFailure(ExitCode.USAGE, "--delay takes milliseconds, 0 or more.");
        }
        if (threads() < 1
                || promptTokens(PROMPT_TOKENS) < 1
                || tokens(TOKENS) < 2
                || sessions < 1
                || rounds < 1) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "--threads, --prompt, --sessions and --rounds take 1 or more, --tokens 2 or more.");
        }
        if (file != null && !shapes.isEmpty()) {
            throw new CommandFailure(ExitCode.USAGE, "--model and --shape are mutually exclusive.");
        }
        ModelFile.requireReadable(file);
        for (String shape : shapes) {
            if (!RandomModel.presets().contains(shape)) {
                throw new CommandFailure(
                        ExitCode.USAGE,
                        "--shape takes %s, not '%s'."
                                .formatted(String.join(" or ", RandomModel.presets()), shape));
            }
        }
    }

    static void require(boolean condition, String message) {
        if (!condition) {
            throw new CommandFailure(ExitCode.USAGE, message);
        }
    }

    List<String> shapes() {
        return shapes;
    }

    @Nullable Path model() {
        return file;
    }

    @Nullable Path llama() {
        return llama;
    }

    int stages() {
        return stages;
    }

    int sessions() {
        return sessions;
    }

    int delayMillis() {
        return delayMillis;
    }

    int rounds() {
        return rounds;
    }

    LlamaServerOptions peers() {
        return peers;
    }

    /** A model with trained weights: the given file or the bundled one. */
    Path trainedModel() {
        return file == null ? SahkarHome.folder().resolve(BUNDLED_FILE) : file;
    }

    TensorType tensorType() {
        return TensorType.ofName(type)
                .filter(RandomModel.TYPES::contains)
                .orElseThrow(() ->
                        new CommandFailure(
                                ExitCode.USAGE,
                                "--type takes %s, not '%s'.".formatted(RandomModel.TYPES, type)));
    }

    int threads() {
        return threads(Machine.read().cores());
    }

    int threads(int defaultValue) {
        return Objects.requireNonNullElse(requestedThreads, defaultValue);
    }

    int promptTokens(int defaultValue) {
        return Objects.requireNonNullElse(promptTokens, defaultValue);
    }

    int tokens(int defaultValue) {
        return Objects.requireNonNullElse(tokens, defaultValue);
    }

    Scaling.Workload workload(int defaultPromptTokens, int defaultTokens) {
        return new Scaling.Workload(
                promptTokens(defaultPromptTokens), tokens(defaultTokens), sessions, rounds);
    }

    /** One worker per stage. */
    DemoPool.WorkerConfig workers() {
        return new DemoPool.WorkerConfig(stages, threads(), 0, delayMillis > 0, llama);
    }

    /** One worker for the whole model, whatever the number of stages. */
    DemoPool.WorkerConfig singleWorker() {
        return new DemoPool.WorkerConfig(1, threads(), 0, false, llama);
    }

    /** Loads llama.cpp into this process; the bundled one may be unpacked into the folder. */
    LlamaLibrary library(Path folder) throws StageException {
        return llama == null
                ? LlamaLibrary.bundled(SahkarHome.folder(), folder.resolve("library"))
                : LlamaLibrary.inDirectory(llama);
    }

    static ModelSizes sizes(Path model) throws IOException {
        try (GgufFile gguf = GgufFile.open(model)) {
            return ModelSizes.of(gguf);
        }
    }
}
