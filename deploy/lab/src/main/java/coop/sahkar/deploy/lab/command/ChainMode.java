package coop.sahkar.deploy.lab.command;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.SahkarHome;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.deploy.cli.support.ResourceScope;
import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.deploy.lab.speed.BenchPlan;
import coop.sahkar.deploy.lab.speed.BenchReport;
import coop.sahkar.deploy.lab.speed.ChainBench;
import coop.sahkar.deploy.server.demo.DemoException;
import coop.sahkar.deploy.server.demo.DemoPool;
import coop.sahkar.governance.Policy;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.gguf.TensorType;
import coop.sahkar.model.synthetic.RandomModel;
import coop.sahkar.worker.llama.binding.LlamaLibrary;
import coop.sahkar.worker.stage.StageException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** {@code sahkar bench} without another mode: a chain of workers against a single process. */
final class ChainMode implements BenchMode {
    private static final String DEFAULT_SHAPE = "160M";
    private static final int MIN_TOKENS = 16;

    @Override
    public boolean selected() {
        return true;
    }

    @Override
    public int run(BenchOptions options, BenchOutput output)
            throws IOException, InterruptedException {
        List<BenchReport> reports = new ArrayList<>();
        for (String model : models(options)) {
            BenchReport report = measure(model, options, output::step);
            reports.add(report);
            output.printTable(report.table() + System.lineSeparator());
        }
        output.writeJson(reports.stream().map(BenchReport::values).toList());
        return ExitCode.OK;
    }

    /** The models to measure, in order: shape names, or the name of the model file. */
    private static List<String> models(BenchOptions options) {
        Path file = options.model();
        if (file != null) {
            return List.of(String.valueOf(file.getFileName()));
        }
        return options.shapes().isEmpty() ? List.of(DEFAULT_SHAPE) : options.shapes();
    }

    private static BenchReport measure(String shape, BenchOptions options, Consumer<String> steps)
            throws IOException, InterruptedException {
        Path file = options.model();
        BenchPlan plan =
                new BenchPlan(
                        shape,
                        options.stages(),
                        options.threads(),
                        options.promptTokens(
                                scaledTokens(
                                        file,
                                        BenchOptions.PROMPT_TOKENS,
                                        BenchPlan.PREFILL_BUDGET_BYTES)),
                        options.tokens(
                                scaledTokens(
                                        file, BenchOptions.TOKENS, BenchPlan.DECODE_BUDGET_BYTES)),
                        options.sessions(),
                        options.delayMillis(),
                        options.rounds());
        try (ResourceScope lifetime = new ResourceScope()) {
            // Disable the prefix cache: the llama.cpp baseline recomputes repeated prompts too.
            Policy policy =
                    Policy.DEFAULT.withKvPositions(plan.kvPositions()).withPrefixCacheMillis(0);
            DemoPool pool = lifetime.add(DemoPool.start(policy));
            // Load it first, to fail fast if the folder has no library.
            LlamaLibrary library = options.library(pool.folder());
            Path model =
                    file == null
                            ? writeRandomModel(pool.folder(), shape, options.tensorType(), steps)
                            : file;
            pool.serve(SahkarHome.launcher(), model, options.workers(), options.stages(), steps);
            InferenceClient client = lifetime.add(pool.client());
            return new ChainBench(plan, library, model, BenchOptions.sizes(model), steps)
                    .run(pool, client);
        } catch (DemoException | BenchException | StageException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    /**
     * Scales a token count down for a large model, so that the run ends in reasonable time.
     *
     * @param defaultValue the maximum
     * @param bytes the budget of weight bytes to read for all tokens
     */
    private static int scaledTokens(@Nullable Path file, int defaultValue, long bytes)
            throws IOException {
        return file == null
                ? defaultValue
                : Math.clamp(bytes / Math.max(1, Files.size(file)), MIN_TOKENS, defaultValue);
    }

    private static Path writeRandomModel(
            Path folder, String shape, TensorType type, Consumer<String> steps)
            throws IOException, InterruptedException {
        Path model = folder.resolve("random-%s-%s.gguf".formatted(shape, type));
        steps.accept("writing a model of shape " + shape);
        RandomModel.preset(shape, type, 1).write(model, ProgressListener.NONE);
        return model;
    }
}
