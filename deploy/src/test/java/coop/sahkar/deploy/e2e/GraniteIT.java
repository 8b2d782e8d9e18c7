package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.client.Completion;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.proto.Wire;
import coop.sahkar.testing.SystemStage;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A real mixture of experts, on two workers with so little memory that a KV cache has 8 bits. */
@SystemStage
class GraniteIT {
    private static final int LAYERS = 24;

    /** Each check takes seconds. */
    private static final int CHECKED_LAYERS = 4;

    private static final int MAX_TOKENS = 24;
    private static final List<String> QUESTIONS =
            List.of(
                    "What is the capital of France?",
                    "Why is the sky blue?",
                    "Write a short poem about rivers.",
                    "How do I boil an egg?");

    @TempDir private Path scratch = Path.of("");

    @Test
    void itAnswersLikeTheUnsplitModelAndPassesItsAudits() throws Exception {
        Path file =
                ConfiguredPath.orSkip(
                        "sahkar.test.granite",
                        "Granite 3.1's GGUF file",
                        "a real mixture of experts");
        try (TestPool pool =
                        TestPool.serving(
                                TestPool.start(scratch)
                                        .withDonorCopy()
                                        .withWorkers("1200M", Map.of()),
                                file,
                                2,
                                1);
                WholeModel whole = new WholeModel(file, scratch)) {
            assertThat(pool.chain()).hasSize(2);
            assertThat(pool.chain())
                    .anySatisfy(id ->
                            assertThat(scratch.resolve(id).resolve("logs/worker.log"))
                                    .content()
                                    .contains("its KV cache is 8-bit"));
            for (String question : QUESTIONS) {
                Completion completion = complete(pool, question, MAX_TOKENS);
                assertThat(whole.judge(question, completion, MAX_TOKENS).isPlausible())
                        .as("%s %s", question, completion.text())
                        .isTrue();
            }

            pool.run("policy", "set", "pool.audit_interval_millis=100");
            await("checks by witnesses")
                    .pollInterval(Duration.ofSeconds(1))
                    .until(() -> {
                        var _ = complete(pool, "Hi", 1);
                        return pool.status().getModels(0).getUncheckedList().stream()
                                        .mapToInt(span -> Wire.fromWire(span).length())
                                        .sum()
                                <= LAYERS - CHECKED_LAYERS;
                    });
            assertThat(pool.status().getWorkersList())
                    .allMatch(worker ->
                            !worker.getQuarantined() && worker.getChecks().getDispute().isEmpty());
        }
    }

    private static Completion complete(TestPool pool, String question, int maxTokens) {
        return pool.client()
                .complete(
                        InferenceRequest.ask(pool.model(), question)
                                .with(
                                        GenerationOptions.builder()
                                                .temperature(0)
                                                .maxTokens(maxTokens)
                                                .build()));
    }
}
