package coop.sahkar.deploy.cli;

import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceException;
import coop.sahkar.deploy.bench.DraftBench;
import coop.sahkar.deploy.demo.DemoDraftModel;
import coop.sahkar.deploy.demo.DemoException;
import coop.sahkar.deploy.demo.DemoPool;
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

/** What {@code sahkar bench --drafts} takes. */
final class DraftBenchOptions {
    private static final String BUNDLED_DRAFT = "models/sahkar-tiny/sahkar-tiny-draft-F16.gguf";
    private static final int ANSWER_TOKENS = 120;

    /** Until the JVMs have compiled what a token passes through. */
    private static final int WARM_UP_ROUNDS = 1;

    @Option(
            names = "--drafts",
            description =
                    "Instead of one answer of random weights, measure answers of the bundled model, or of --model, with drafts beside the same without: first with guesses from their own text, then with those of a draft model, too. Drafts are for workers that are far from each other: add --delay 25.")
    private boolean wanted;

    @Option(
            names = "--draft-model",
            paramLabel = "FILE.gguf",
            description =
                    "With --drafts and --model: a small model with the same tokens, which guesses for it.")
    private @Nullable Path named;

    /**
     * How the questions are asked.
     *
     * @param tokens of an answer at most; null: as usual
     * @param delayMillis that each message between two workers takes on its way
     * @param rounds of all questions
     */
    record Workload(
            Optional<Path> draftModel, @Nullable Integer tokens, int delayMillis, int rounds) {}

    boolean wanted() {
        return wanted;
    }

    void check(boolean modelNamed) {
        if (named != null && !(wanted && modelNamed)) {
            throw new CommandFailure(
                    ExitCode.USAGE, "--draft-model goes with --drafts and --model.");
        }
        ModelFile.check(named);
    }

    /** The bundled model has one of its own. */
    Optional<Path> draftModel(boolean bundled) {
        return bundled
                ? Optional.of(SahkarHome.folder().resolve(BUNDLED_DRAFT))
                : Optional.ofNullable(named);
    }

    /**
     * Measures.
     *
     * @param crew at least one worker for each stage
     * @return by what the guesses came from
     */
    Map<String, DraftBench.Result> measure(
            Path model, DemoPool.WorkerConfig crew, Workload asked, Consumer<String> steps)
            throws InterruptedException {
        Map<String, DraftBench.Result> results = new LinkedHashMap<>();
        try (ResourceScope lifetime = new ResourceScope()) {
            DemoPool pool = lifetime.add(DemoPool.start(Policy.DEFAULT));
            pool.serve(SahkarHome.launcher(), model, crew, crew.workers(), steps);
            InferenceClient client = lifetime.add(pool.client());
            DraftBench bench =
                    new DraftBench(
                            client,
                            pool.modelId(),
                            Objects.requireNonNullElse(asked.tokens(), ANSWER_TOKENS));
            steps.accept("warming up");
            var _ = bench.run(WARM_UP_ROUNDS);
            pool.delay(asked.delayMillis());
            steps.accept("measuring drafts from the text");
            results.put("from the text", bench.run(asked.rounds()));
            if (asked.draftModel().isPresent()) {
                steps.accept("loading the draft model");
                pool.delay(0);
                lifetime.add(DemoDraftModel.give(pool, asked.draftModel().get()));
                var _ = bench.run(WARM_UP_ROUNDS);
                pool.delay(asked.delayMillis());
                steps.accept("measuring drafts of the draft model, too");
                results.put("from a draft model, too", bench.run(asked.rounds()));
            }
            return results;
        } catch (DemoException | InferenceException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    /** The results for people. */
    static String table(Map<String, DraftBench.Result> results) {
        Table table =
                new Table(
                        "drafts", "without, tok/s", "with, tok/s", "ratio", "middle half", "pairs");
        results.forEach((what, result) -> table.row(result.speeds().cells(what)));
        StringBuilder text = new StringBuilder(table.toString()).append('\n');
        results.forEach((what, result) ->
                text.append(
                        "%s: %d of %d answers said the same with and without drafts%n"
                                .formatted(what, result.same(), result.speeds().base().size())));
        return text.toString();
    }
}
