package coop.sahkar.deploy.lab.command;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.SahkarHome;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.deploy.cli.help.CommonOptions;
import coop.sahkar.deploy.cli.model.ModelFile;
import coop.sahkar.deploy.cli.support.Json;
import coop.sahkar.deploy.cli.support.ResourceScope;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.deploy.lab.common.Scaling;
import coop.sahkar.deploy.lab.crowd.CrowdBench;
import coop.sahkar.deploy.lab.speed.BenchPlan;
import coop.sahkar.deploy.lab.speed.BenchReport;
import coop.sahkar.deploy.lab.speed.ChainBench;
import coop.sahkar.deploy.lab.speed.ColdStartBench;
import coop.sahkar.deploy.lab.speed.EmbeddingBench;
import coop.sahkar.deploy.lab.speed.HttpServerBench;
import coop.sahkar.deploy.lab.speed.ImageBench;
import coop.sahkar.deploy.lab.speed.SharedLoadBench;
import coop.sahkar.deploy.server.demo.DemoException;
import coop.sahkar.deploy.server.demo.DemoPool;
import coop.sahkar.governance.Policy;
import coop.sahkar.model.gguf.GgufFile;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.gguf.TensorType;
import coop.sahkar.model.manifest.ModelSizes;
import coop.sahkar.model.synthetic.RandomModel;
import coop.sahkar.worker.agent.config.Machine;
import coop.sahkar.worker.llama.binding.LlamaLibrary;
import coop.sahkar.worker.stage.StageException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code sahkar bench}. */
@Command(
        name = "bench",
        description = {
            "Benchmark a route of workers against a single process.",
            "",
            "Runs worker processes on this machine, and the same llama.cpp with the whole model in one process. The two alternate, five completions each per round. Reports the medians, the median ratio of the pairs, and the interquartile range of the ratios.",
            "",
            "Without --model, the models have random weights: their output is meaningless, but their speed is representative.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar bench",
            "  sahkar bench --machines --stages 2 --model other.gguf --llama-server /opt/llama.cpp/bin/llama-server",
            "  sahkar bench --machines --emulated-gpu --stages 4 --delay 15 --uplink 20",
            "  sahkar bench --shape 160M --shape 1.1B --json bench.json",
            "  sahkar bench --model other.gguf",
            "  sahkar bench --stages 2 --threads 2 --sessions 8",
            "  sahkar bench --llama /opt/llama.cpp/build/bin",
            "  sahkar bench --delay 25",
            "  sahkar bench --distance --delay 60 --model large.gguf --draft-model small.gguf",
            "  sahkar bench --distance --delay 60 --uplink 25 --stages 2 --emulated-gpu",
            "  sahkar bench --crowd --donors 1000",
            "  sahkar bench --model other.gguf --llama-server /opt/llama.cpp/bin/llama-server",
            "  sahkar bench --shared-load --model other.gguf --llama-server /opt/llama.cpp/bin/llama-server",
            "  sahkar bench --embeddings --model encoder.gguf --llama-server /opt/llama.cpp/bin/llama-server",
            "  sahkar bench --mmproj mmproj.gguf --model other.gguf --llama-server /opt/llama.cpp/bin/llama-server",
            "  sahkar bench --cold-start --model other.gguf --llama-server /opt/llama.cpp/bin/llama-server",
            "  sahkar bench --depth 8000 --model other.gguf",
            "  sahkar bench --expert-layouts --model moe.gguf --llama /opt/llama.cpp/bin",
            "",
            "Keep the machine otherwise idle, with one core per worker thread."
        })
@CommonOptions("--model --stages --prompt --tokens --sessions --json")
final class BenchCommand extends Subcommand {
    private static final String BUNDLED_FILE = "models/sahkar-tiny/sahkar-tiny-Q8_0.gguf";
    private static final int PROMPT_TOKENS = 512;
    private static final int TOKENS = 64;
    private static final int MIN_TOKENS = 16;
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

    private int threads;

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

    @Option(
            names = "--json",
            paramLabel = "FILE",
            description =
                    "Also write the results to this file as JSON; - prints JSON instead of the table.")
    private @Nullable String json;

    @Mixin private MachinesBenchOptions machines = new MachinesBenchOptions();

    @Mixin private CrowdBenchOptions crowd = new CrowdBenchOptions();

    @Mixin private DistanceBenchOptions distance = new DistanceBenchOptions();

    @Mixin private ColdStartBenchOptions coldStart = new ColdStartBenchOptions();
    @Mixin private EmbeddingBenchOptions embeddings = new EmbeddingBenchOptions();
    @Mixin private ImageBenchOptions images = new ImageBenchOptions();

    @Mixin private DepthBenchOptions depth = new DepthBenchOptions();
    @Mixin private ExpertBenchOptions experts = new ExpertBenchOptions();

    @Mixin private SharedLoadBenchOptions sharedLoad = new SharedLoadBenchOptions();

    @Mixin private ServerComparisonOptions served = new ServerComparisonOptions();

    @Override
    public Integer call() throws IOException, InterruptedException {
        threads = requestedThreads == null ? Machine.read().cores() : requestedThreads;
        validate();
        if (machines.enabled()) {
            return benchMachines();
        }
        if (crowd.enabled()) {
            return benchCrowd();
        }
        if (embeddings.enabled()) {
            return benchEmbeddings();
        }
        if (images.enabled()) {
            return benchImages();
        }
        if (coldStart.enabled()) {
            return benchColdStart();
        }
        if (depth.enabled()) {
            return benchDepth();
        }
        if (experts.enabled()) {
            return benchExpertLayouts();
        }
        if (distance.enabled()) {
            return benchDistance();
        }
        if (sharedLoad.enabled()) {
            return benchSharedLoad();
        }
        if (served.enabled()) {
            return benchServers();
        }
        return benchPipeline();
    }

    private int benchMachines() throws IOException, InterruptedException {
        Scaling.Workload workload =
                new Scaling.Workload(
                        orElse(promptTokens, PROMPT_TOKENS),
                        orElse(tokens, TOKENS / 2),
                        sessions,
                        rounds);
        List<Scaling> results =
                distance.emulated()
                        ? machines.emulate(distance, stages, delayMillis, workload)
                        : MachinesBenchOptions.measure(
                                file,
                                workerConfig(),
                                requestedThreads,
                                served,
                                workload,
                                this::reportStep);
        return print(results, MachinesBenchOptions.table(results, distance.emulated()));
    }

    private int benchDepth() throws IOException {
        Map<String, Map<Integer, Double>> speeds =
                depth.measure(trainedModel(), llama, threads, rounds, this::reportStep);
        return print(speeds, DepthBenchOptions.table(speeds));
    }

    private int benchExpertLayouts() throws IOException, InterruptedException {
        Map<String, HttpServerBench.Result> figures =
                ExpertBenchOptions.measure(
                        file,
                        new DemoPool.WorkerConfig(1, threads, 0, false, llama),
                        new Scaling.Workload(
                                orElse(promptTokens, PROMPT_TOKENS),
                                orElse(tokens, TOKENS),
                                sessions,
                                rounds),
                        this::reportStep);
        return print(figures, ServerComparisonOptions.table(figures));
    }

    private int benchPipeline() throws IOException, InterruptedException {
        List<BenchReport> reports = new ArrayList<>();
        for (String model : models("160M")) {
            BenchReport report = measure(model);
            reports.add(report);
            if (!"-".equals(json)) {
                out().println(report.table());
                out().flush();
            }
        }
        writeJson(reports.stream().map(BenchReport::values).toList());
        return ExitCode.OK;
    }

    /** The models to measure, in order: shape names, or the name of the model file. */
    private List<String> models(String defaultValue) {
        if (file != null) {
            return List.of(String.valueOf(file.getFileName()));
        }
        return shapes.isEmpty() ? List.of(defaultValue) : shapes;
    }

    private void writeJson(Object values) throws IOException {
        if (json == null) {
            return;
        }
        String text = Json.write(values);
        if (json.equals("-")) {
            out().println(text);
            out().flush();
        } else {
            Files.writeString(Path.of(json), text + "\n");
        }
    }

    private int benchEmbeddings() throws IOException, InterruptedException {
        DemoPool.WorkerConfig worker = new DemoPool.WorkerConfig(1, threads, 0, false, llama);
        Map<String, EmbeddingBench.Result> results =
                EmbeddingBenchOptions.measure(
                        file, served.llamaServer(), worker, sessions, rounds, this::reportStep);
        return print(results, EmbeddingBenchOptions.table(results));
    }

    private int benchImages() throws IOException, InterruptedException {
        ImageBench.Result result =
                images.measure(
                        file, served.llamaServer(), workerConfig(), rounds, this::reportStep);
        return print(result, ImageBenchOptions.table(result));
    }

    private int print(Object values, String table) throws IOException {
        writeJson(values);
        if (!"-".equals(json)) {
            out().print(table);
            out().flush();
        }
        return ExitCode.OK;
    }

    private int benchColdStart() throws IOException, InterruptedException {
        ColdStartBench.Result result =
                ColdStartBenchOptions.measure(
                        trainedModel(),
                        served.llamaServer(),
                        workerConfig(),
                        rounds,
                        this::reportStep);
        return print(result, ColdStartBenchOptions.table(result));
    }

    private int benchDistance() throws IOException, InterruptedException {
        Path draftModel = distance.draftModel(file == null);
        DistanceBenchOptions.Report report =
                distance.measure(
                        new DistanceBenchOptions.Workload(
                                trainedModel(),
                                draftModel,
                                workerConfig(),
                                delayMillis,
                                tokens,
                                rounds),
                        served,
                        this::reportStep);
        return print(report, report.text());
    }

    private int benchSharedLoad() throws IOException, InterruptedException {
        Map<String, SharedLoadBench.Result> figures =
                sharedLoad.measure(
                        trainedModel(),
                        file == null,
                        workerConfig(),
                        promptTokens,
                        served,
                        this::reportStep);
        return print(figures, SharedLoadBenchOptions.table(figures));
    }

    private int benchServers() throws IOException, InterruptedException {
        Map<String, HttpServerBench.Result> figures =
                served.measure(
                        trainedModel(),
                        workerConfig(),
                        new Scaling.Workload(
                                orElse(promptTokens, PROMPT_TOKENS / 2),
                                orElse(tokens, TOKENS),
                                sessions,
                                rounds),
                        this::reportStep);
        return print(figures, ServerComparisonOptions.table(figures));
    }

    /** A model with trained weights: the given file or the bundled one. */
    private Path trainedModel() {
        return file == null ? SahkarHome.folder().resolve(BUNDLED_FILE) : file;
    }

    private int benchCrowd() throws IOException, InterruptedException {
        Map<String, Number> figures = crowd.measure(this::reportStep);
        print(figures, CrowdBenchOptions.table(figures));
        return figures.getOrDefault(CrowdBench.FAILURES, 0).intValue() == 0
                ? ExitCode.OK
                : ExitCode.FAILED;
    }

    private void validate() {
        served.validate();
        depth.validate();
        distance.validateDraftModel(file != null);
        distance.validate(stages, tokens, served.enabled(), machines.enabled());
        machines.validate(stages, distance.emulated());
        if (stages < 1 || stages > MAX_STAGES) {
            throw new CommandFailure(
                    ExitCode.USAGE, "--stages takes a number from 1 to " + MAX_STAGES + ".");
        }
        if (delayMillis < 0) {
            throw new CommandFailure(ExitCode.USAGE, "--delay takes milliseconds, 0 or more.");
        }
        if (threads < 1
                || orElse(promptTokens, PROMPT_TOKENS) < 1
                || orElse(tokens, TOKENS) < 2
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

    /**
     * Scales a token count down for a large model, so that the run ends in reasonable time.
     *
     * @param defaultValue the maximum
     * @param bytes the budget of weight bytes to read for all tokens
     */
    private int scaledTokens(int defaultValue, long bytes) throws IOException {
        return file == null
                ? defaultValue
                : Math.clamp(bytes / Math.max(1, Files.size(file)), MIN_TOKENS, defaultValue);
    }

    private static int orElse(@Nullable Integer value, int defaultValue) {
        return value == null ? defaultValue : value;
    }

    private TensorType tensorType() {
        return TensorType.ofName(type)
                .filter(RandomModel.TYPES::contains)
                .orElseThrow(() ->
                        new CommandFailure(
                                ExitCode.USAGE,
                                "--type takes %s, not '%s'.".formatted(RandomModel.TYPES, type)));
    }

    /** Starts the workers and publishes the model. */
    private Path serve(DemoPool pool, String shape) throws IOException, InterruptedException {
        Path model = model(pool, shape);
        pool.serve(SahkarHome.launcher(), model, workerConfig(), stages, this::reportStep);
        return model;
    }

    private DemoPool.WorkerConfig workerConfig() {
        return new DemoPool.WorkerConfig(stages, threads, 0, delayMillis > 0, llama);
    }

    /** The given model, or a newly written one with random weights. */
    private Path model(DemoPool pool, String shape) throws IOException, InterruptedException {
        if (file != null) {
            return file;
        }
        TensorType tensorType = tensorType();
        Path model = pool.folder().resolve("random-%s-%s.gguf".formatted(shape, tensorType));
        reportStep("writing a model of shape " + shape);
        RandomModel.preset(shape, tensorType, 1).write(model, ProgressListener.NONE);
        return model;
    }

    private BenchReport measure(String shape) throws IOException, InterruptedException {
        BenchPlan plan =
                new BenchPlan(
                        shape,
                        stages,
                        threads,
                        orElse(
                                promptTokens,
                                scaledTokens(PROMPT_TOKENS, BenchPlan.PREFILL_BUDGET_BYTES)),
                        orElse(tokens, scaledTokens(TOKENS, BenchPlan.DECODE_BUDGET_BYTES)),
                        sessions,
                        delayMillis,
                        rounds);
        try (ResourceScope lifetime = new ResourceScope()) {
            // Disable the prefix cache: the llama.cpp baseline recomputes repeated prompts too.
            Policy policy =
                    Policy.DEFAULT.withKvPositions(plan.kvPositions()).withPrefixCacheMillis(0);
            DemoPool pool = lifetime.add(DemoPool.start(policy));
            // Load it first, to fail fast if the folder has no library.
            LlamaLibrary library = library(llama, pool.folder());
            Path model = serve(pool, shape);
            InferenceClient client = lifetime.add(pool.client());
            return new ChainBench(plan, library, model, sizes(model), this::reportStep)
                    .run(pool, client);
        } catch (DemoException | BenchException | StageException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    static LlamaLibrary library(@Nullable Path llama, Path folder) throws StageException {
        return llama == null
                ? LlamaLibrary.bundled(SahkarHome.folder(), folder.resolve("library"))
                : LlamaLibrary.inDirectory(llama);
    }

    static ModelSizes sizes(Path model) throws IOException {
        try (GgufFile gguf = GgufFile.open(model)) {
            return ModelSizes.of(gguf);
        }
    }

    private void reportStep(String message) {
        note("bench: " + message + " ...");
    }
}
