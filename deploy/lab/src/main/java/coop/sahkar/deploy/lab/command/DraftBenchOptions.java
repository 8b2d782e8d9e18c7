package coop.sahkar.deploy.lab.command;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.SahkarHome;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceException;
import coop.sahkar.deploy.cli.model.ModelFile;
import coop.sahkar.deploy.cli.support.ResourceScope;
import coop.sahkar.deploy.lab.speed.DraftBench;
import coop.sahkar.deploy.server.demo.DemoDraftModel;
import coop.sahkar.deploy.server.demo.DemoException;
import coop.sahkar.deploy.server.demo.DemoPool;
import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.governance.Policy;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/**
 * The options and runner of {@code sahkar bench --speculative}, the speculative decoding benchmark.
 */
final class DraftBenchOptions {
    private static final String BUNDLED_DRAFT = "models/sahkar-tiny/sahkar-tiny-draft-F16.gguf";
    private static final int DEFAULT_TOKENS = 120;

    /** Enough for the JIT to compile the token path. */
    private static final int WARM_UP_ROUNDS = 1;

    @Option(
            names = {"--speculative", "--drafts"},
            description =
                    "Benchmark speculative decoding on the bundled model or --model: compare completions with and without drafts, first with draft tokens looked up in the text, then also from a draft model. Drafts help when workers are far apart: add --delay 25.")
    private boolean enabled;

    @Option(
            names = "--draft-model",
            paramLabel = "FILE.gguf",
            description =
                    "With --model, and --speculative or --distance: a small draft model with the same vocabulary.")
    private @Nullable Path draftModelFile;

    /**
     * The benchmark's parameters.
     *
     * @param tokens the maximum completion length; null for the default
     * @param delayMillis the one-way delay between workers
     * @param rounds how often all prompts are run
     */
    record Workload(
            Optional<Path> draftModel, @Nullable Integer tokens, int delayMillis, int rounds) {}

    boolean enabled() {
        return enabled;
    }

    void validate(boolean hasModel, boolean distance) {
        if (draftModelFile != null && !((enabled || distance) && hasModel)) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "--draft-model requires --model, and --speculative or --distance.");
        }
        ModelFile.requireReadable(draftModelFile);
    }

    /** The bundled model comes with its own draft model. */
    Optional<Path> draftModel(boolean bundled) {
        return bundled
                ? Optional.of(SahkarHome.folder().resolve(BUNDLED_DRAFT))
                : Optional.ofNullable(draftModelFile);
    }

    /**
     * Runs the benchmark.
     *
     * @param workers at least one worker per stage
     * @return the results by the source of the draft tokens
     */
    Map<String, DraftBench.Result> measure(
            Path model, DemoPool.WorkerConfig workers, Workload workload, Consumer<String> steps)
            throws InterruptedException {
        Map<String, DraftBench.Result> results = new LinkedHashMap<>();
        try (ResourceScope lifetime = new ResourceScope()) {
            DemoPool pool = lifetime.add(DemoPool.start(Policy.DEFAULT));
            pool.serve(SahkarHome.launcher(), model, workers, workers.workers(), steps);
            InferenceClient client = lifetime.add(pool.client());
            DraftBench bench =
                    new DraftBench(
                            client,
                            pool.modelId(),
                            Objects.requireNonNullElse(workload.tokens(), DEFAULT_TOKENS));
            steps.accept("warming up");
            var _ = bench.run(WARM_UP_ROUNDS);
            pool.setDelay(workload.delayMillis());
            steps.accept("measuring drafts from the text");
            results.put("from the text", bench.run(workload.rounds()));
            if (workload.draftModel().isPresent()) {
                steps.accept("loading the draft model");
                pool.setDelay(0);
                lifetime.add(DemoDraftModel.publish(pool, workload.draftModel().get()));
                var _ = bench.run(WARM_UP_ROUNDS);
                pool.setDelay(workload.delayMillis());
                steps.accept("measuring drafts from the draft model, too");
                results.put("from a draft model, too", bench.run(workload.rounds()));
            }
            return results;
        } catch (DemoException | InferenceException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    /** Formats the results as a table. */
    static String table(Map<String, DraftBench.Result> results) {
        Table table =
                new Table("drafts", "without, tok/s", "with, tok/s", "ratio", "quartiles", "pairs");
        results.forEach((source, result) -> table.row(result.speeds().cells(source)));
        StringBuilder text = new StringBuilder(table.toString()).append('\n');
        results.forEach((source, result) ->
                text.append(
                        "%s: %d of %d completions were identical with and without drafts%n"
                                .formatted(source, result.same(), result.speeds().base().size())));
        return text.toString();
    }
}
