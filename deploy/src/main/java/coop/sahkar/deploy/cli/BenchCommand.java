package coop.sahkar.deploy.cli;

import coop.sahkar.client.InferenceClient;
import coop.sahkar.deploy.bench.BenchException;
import coop.sahkar.deploy.bench.BenchPlan;
import coop.sahkar.deploy.bench.BenchReport;
import coop.sahkar.deploy.bench.ChainBench;
import coop.sahkar.deploy.bench.DraftBench;
import coop.sahkar.deploy.bench.GatewayReport;
import coop.sahkar.deploy.bench.HttpServerBench;
import coop.sahkar.deploy.bench.LogReport;
import coop.sahkar.deploy.bench.PlannerBench;
import coop.sahkar.deploy.bench.RoundingBench;
import coop.sahkar.deploy.bench.SharedPrefixBench;
import coop.sahkar.deploy.demo.DemoException;
import coop.sahkar.deploy.demo.DemoPool;
import coop.sahkar.governance.Policy;
import coop.sahkar.worker.engine.StageException;
import coop.sahkar.worker.gguf.GgufFile;
import coop.sahkar.worker.gguf.ModelSizes;
import coop.sahkar.worker.gguf.ProgressListener;
import coop.sahkar.worker.gguf.TensorType;
import coop.sahkar.worker.gguf.synthetic.RandomModel;
import coop.sahkar.worker.llama.LlamaLibrary;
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
            "Measure a chain of workers beside one process.",
            "",
            "It runs worker processes on this machine, and the same llama.cpp computing the whole model in one process. The two take turns, five answers each in a round; reported are medians, the median ratio of the pairs, and between what ratios the middle half of them lies.",
            "",
            "Where no --model is named, the models have random weights: what they say means nothing, how fast they say it does.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar bench",
            "  sahkar bench --shape 160M --shape 1.1B --json bench.json",
            "  sahkar bench --model other.gguf",
            "  sahkar bench --stages 2 --threads 2 --sessions 8",
            "  sahkar bench --llama /opt/llama.cpp/build/bin",
            "  sahkar bench --delay 25",
            "  sahkar bench --drafts --delay 25",
            "  sahkar bench --drafts --delay 25 --model large.gguf --draft-model small.gguf",
            "  sahkar bench --planner",
            "  sahkar bench --turns --prompt 400",
            "  sahkar bench --shared --prompt 3000 --model other.gguf --llama-server /opt/llama.cpp/bin/llama-server",
            "  sahkar bench --model other.gguf --llama-server /opt/llama.cpp/bin/llama-server",
            "  sahkar bench --rounding --model other.gguf",
            "  sahkar bench --gateway",
            "  sahkar bench --log",
            "",
            "Let the machine do nothing else meanwhile, and leave a core for each worker thread."
        })
final class BenchCommand extends Subcommand {
    private static final String BUNDLED = "bundled";
    private static final String BUNDLED_FILE = "models/sahkar-tiny/sahkar-tiny-Q8_0.gguf";
    private static final int PROMPT_TOKENS = 512;
    private static final int TOKENS = 64;
    private static final int FEW_TOKENS = 16;
    private static final int MOST_STAGES = 64;
    private static final int POOL_WORKERS = 10_000;
    private static final int POOL_MODELS = 100;
    private static final int POOL_CHANGES = 500;
    private static final int POOL_REPLACED = 3;

    @Option(
            names = "--shape",
            paramLabel = "SHAPE",
            description =
                    "160M or 1.1B; may be given several times. Default: 160M; with --turns the bundled model, whose words mean something.")
    private List<String> shapes = List.of();

    @Option(
            names = "--model",
            paramLabel = "FILE.gguf",
            description =
                    "Measure with this model: any GGUF file that pools serve. Prompts and answers are the shorter the larger it is, where --prompt and --tokens do not say.")
    private @Nullable Path file;

    @Option(
            names = "--type",
            paramLabel = "TYPE",
            defaultValue = "Q4_0",
            description = "How matrices are stored: F16, Q8_0, Q4_0, Q4_K, Q6_K. Default: Q4_0.")
    private String type = "Q4_0";

    @Option(
            names = "--stages",
            paramLabel = "N",
            defaultValue = "3",
            description = "Workers in the chain. Default: 3.")
    private int stages;

    @Option(
            names = "--threads",
            paramLabel = "N",
            defaultValue = "1",
            description = "Threads of each worker, and of the one process. Default: 1.")
    private int threads;

    @Option(
            names = "--llama",
            paramLabel = "DIR",
            description =
                    "Compute with the llama.cpp release in this folder, in the workers and in the one process, instead of the one that comes along.")
    private @Nullable Path llama;

    @Option(
            names = "--prompt",
            paramLabel = "TOKENS",
            description = "Length of the long prompt. Default: 512, with --model at most.")
    private @Nullable Integer promptTokens;

    @Option(
            names = "--tokens",
            paramLabel = "N",
            description = "Tokens generated in each run. Default: 64, with --model at most.")
    private @Nullable Integer tokens;

    @Option(
            names = "--sessions",
            paramLabel = "N",
            defaultValue = "16",
            description = "Sessions at once, beside one alone. Default: 16.")
    private int sessions;

    @Option(
            names = "--delay",
            paramLabel = "MILLIS",
            defaultValue = "0",
            description =
                    "How long what is sent between two workers is on its way, as between two homes. Linux only. Default: 0.")
    private int delayMillis;

    @Option(
            names = "--rounds",
            paramLabel = "N",
            defaultValue = "3",
            description = "How often all of that is measured. Default: 3.")
    private int rounds;

    @Option(
            names = "--json",
            paramLabel = "FILE",
            description =
                    "Write the figures there too; - for standard output instead of the table.")
    private @Nullable String json;

    @Option(
            names = "--planner",
            description =
                    "Instead of a chain, time the planner: a made-up pool of 10,000 workers and 100 models, three of the workers replaced before each plan.")
    private boolean planner;

    @Mixin private TurnsBenchOptions turns = new TurnsBenchOptions();

    @Mixin private GatewayBenchOptions gateway = new GatewayBenchOptions();

    @Mixin private LogBenchOptions log = new LogBenchOptions();

    @Mixin private DraftBenchOptions drafts = new DraftBenchOptions();

    @Mixin private RoundingBenchOptions rounding = new RoundingBenchOptions();

    @Mixin private SharedPrefixBenchOptions shared = new SharedPrefixBenchOptions();

    @Mixin private ServerComparisonOptions served = new ServerComparisonOptions();

    @Override
    public Integer call() throws IOException, InterruptedException {
        check();
        if (gateway.wanted()) {
            return gatewayUnderLoad();
        }
        if (planner) {
            return plans();
        }
        if (log.wanted()) {
            return logUnderLoad();
        }
        if (drafts.wanted()) {
            return answersWithDrafts();
        }
        if (rounding.wanted()) {
            for (String model : models(BUNDLED)) {
                measureRounding(model);
            }
            return ExitCode.OK;
        }
        if (shared.wanted()) {
            return chatsThatBeginAlike();
        }
        if (served.wanted()) {
            return besideOtherServers();
        }
        if (turns.wanted()) {
            return secondTurns();
        }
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

    /** What is measured, one after the other: shapes, or the name of the file. */
    private List<String> models(String usual) {
        if (file != null) {
            return List.of(String.valueOf(file.getFileName()));
        }
        return shapes.isEmpty() ? List.of(usual) : shapes;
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

    private int gatewayUnderLoad() throws IOException, InterruptedException {
        GatewayReport figures = gateway.measure(orElse(tokens, TOKENS), this::step);
        writeJson(figures);
        if (!"-".equals(json)) {
            out().print(figures.table());
            out().flush();
        }
        return figures.faults().isEmpty() ? ExitCode.OK : ExitCode.FAILED;
    }

    private int answersWithDrafts() throws IOException, InterruptedException {
        DraftBenchOptions.Workload asked =
                new DraftBenchOptions.Workload(
                        drafts.draftModel(file == null), tokens, delayMillis, rounds);
        Map<String, DraftBench.Result> results =
                drafts.measure(meaningful(), crew(), asked, this::step);
        writeJson(results);
        if (!"-".equals(json)) {
            out().print(DraftBenchOptions.table(results));
            out().flush();
        }
        return ExitCode.OK;
    }

    private int chatsThatBeginAlike() throws IOException, InterruptedException {
        Path model = meaningful();
        int tokensShared = orElse(promptTokens, PROMPT_TOKENS / 2);
        Map<String, SharedPrefixBench.Result> figures =
                shared.measure(model, crew(), tokensShared, served, this::step);
        writeJson(figures);
        if (!"-".equals(json)) {
            out().print(SharedPrefixBenchOptions.table(figures));
            out().flush();
        }
        return ExitCode.OK;
    }

    private int besideOtherServers() throws IOException, InterruptedException {
        Map<String, HttpServerBench.Result> figures =
                served.measure(
                        meaningful(),
                        crew(),
                        new ServerComparisonOptions.Workload(
                                orElse(promptTokens, PROMPT_TOKENS / 2),
                                orElse(tokens, TOKENS),
                                sessions,
                                rounds),
                        this::step);
        writeJson(figures);
        if (!"-".equals(json)) {
            out().print(ServerComparisonOptions.table(figures));
            out().flush();
        }
        return ExitCode.OK;
    }

    /** A model whose words mean something. */
    private Path meaningful() {
        return file == null ? SahkarHome.folder().resolve(BUNDLED_FILE) : file;
    }

    private int logUnderLoad() throws IOException {
        LogReport figures = log.measure(this::step);
        writeJson(figures);
        if (!"-".equals(json)) {
            out().print(figures.table());
            out().flush();
        }
        return ExitCode.OK;
    }

    private int plans() throws IOException {
        step("planning for %,d workers and %d models".formatted(POOL_WORKERS, POOL_MODELS));
        PlannerBench.Result result =
                PlannerBench.run(POOL_WORKERS, POOL_MODELS, POOL_CHANGES, POOL_REPLACED, 1);
        writeJson(result);
        if ("-".equals(json)) {
            return ExitCode.OK;
        }
        out().printf("first plan of an empty pool  %8.1f ms%n", result.firstMillis());
        out().printf("planning a change, p50       %8.1f ms%n", result.p50Millis());
        out().printf("planning a change, p99       %8.1f ms%n", result.p99Millis());
        out().printf("planning a change, slowest   %8.1f ms%n", result.worstMillis());
        out().printf("models without a chain       %8d%n", result.lostModels());
        out().printf(
                        "bytes fetched / bytes lost   %8.3f%n",
                        (double) result.movedBytes() / Math.max(1, result.lostBytes()));
        out().flush();
        return ExitCode.OK;
    }

    private void check() {
        served.check();
        drafts.check(file != null);
        if (stages < 1 || stages > MOST_STAGES) {
            throw new CommandFailure(
                    ExitCode.USAGE, "--stages takes a number from 1 to " + MOST_STAGES + ".");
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
        ModelFile.check(file);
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
     * How many tokens go through a model in good time.
     *
     * @param usual as many as that at most
     * @param bytes of weights that may be gone through for them
     */
    private int fitting(int usual, long bytes) throws IOException {
        return file == null
                ? usual
                : Math.clamp(bytes / Math.max(1, Files.size(file)), FEW_TOKENS, usual);
    }

    private static int orElse(@Nullable Integer asked, int usual) {
        return asked == null ? usual : asked;
    }

    private TensorType stored() {
        return TensorType.ofName(type)
                .filter(RandomModel.TYPES::contains)
                .orElseThrow(() ->
                        new CommandFailure(
                                ExitCode.USAGE,
                                "--type takes %s, not '%s'.".formatted(RandomModel.TYPES, type)));
    }

    private int secondTurns() throws IOException, InterruptedException {
        for (String model : models(BUNDLED)) {
            int prompt = orElse(promptTokens, PROMPT_TOKENS);
            out().print(
                            TurnsBenchOptions.measure(
                                    model, pool -> serve(pool, model), prompt, rounds, this::step));
            out().flush();
        }
        return ExitCode.OK;
    }

    /** Starts the workers of a chain. */
    private Path serve(DemoPool pool, String shape) throws IOException, InterruptedException {
        Path model = model(pool, shape);
        pool.serve(SahkarHome.launcher(), model, crew(), stages, this::step);
        return model;
    }

    private DemoPool.WorkerConfig crew() {
        return new DemoPool.WorkerConfig(stages, threads, 0, delayMillis > 0, llama);
    }

    /** The named model, the bundled one, or one of random weights. */
    private Path model(DemoPool pool, String shape) throws IOException, InterruptedException {
        if (file != null) {
            return file;
        }
        if (shape.equals(BUNDLED)) {
            return SahkarHome.folder().resolve(BUNDLED_FILE);
        }
        TensorType stored = stored();
        Path model = pool.folder().resolve("random-%s-%s.gguf".formatted(shape, stored));
        step("writing a model of shape " + shape);
        RandomModel.preset(shape, stored, 1).write(model, ProgressListener.NONE);
        return model;
    }

    private BenchReport measure(String shape) throws IOException, InterruptedException {
        BenchPlan plan =
                new BenchPlan(
                        shape,
                        stages,
                        threads,
                        orElse(promptTokens, fitting(PROMPT_TOKENS, BenchPlan.PROMPT_BYTES)),
                        orElse(tokens, fitting(TOKENS, BenchPlan.ANSWER_BYTES)),
                        sessions,
                        delayMillis,
                        rounds);
        try (ResourceScope lifetime = new ResourceScope()) {
            // A prompt that was said before is to be computed again, as llama.cpp does here.
            Policy policy =
                    Policy.DEFAULT.withKvPositions(plan.kvPositions()).withRestingSessions(0);
            DemoPool pool = lifetime.add(DemoPool.start(policy));
            // First, so that a folder without one is said at once.
            LlamaLibrary library = library(pool);
            Path model = serve(pool, shape);
            InferenceClient client = lifetime.add(pool.client());
            return new ChainBench(plan, library, model, sizes(model), this::step).run(pool, client);
        } catch (DemoException | BenchException | StageException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    private LlamaLibrary library(DemoPool pool) throws StageException {
        return llama == null
                ? LlamaLibrary.bundled(SahkarHome.folder(), pool.folder().resolve("library"))
                : LlamaLibrary.inDirectory(llama);
    }

    private void measureRounding(String shape) throws IOException, InterruptedException {
        try (ResourceScope lifetime = new ResourceScope()) {
            DemoPool pool = lifetime.add(DemoPool.start(Policy.DEFAULT)); // for its folder
            Path model = model(pool, shape);
            step("computing answers twice");
            RoundingBench.Result figures =
                    RoundingBench.measure(library(pool), model, threads, orElse(tokens, TOKENS));
            out().println(RoundingBenchOptions.table(shape, figures));
            out().flush();
        } catch (DemoException | StageException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    private static ModelSizes sizes(Path model) throws IOException {
        try (GgufFile described = GgufFile.open(model)) {
            return ModelSizes.of(described);
        }
    }

    private void step(String what) {
        note("bench: " + what + " ...");
    }
}
