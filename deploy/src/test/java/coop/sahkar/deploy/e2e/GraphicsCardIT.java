package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.client.Completion;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.client.TokenStream;
import coop.sahkar.deploy.demo.Distribution;
import coop.sahkar.testing.CampaignOnly;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * A graphics card computes one of three parts: a real one, or one that the processor plays, which
 * Debian's {@code mesa-vulkan-drivers} brings. Skips loudly where there is neither.
 */
@SystemStage
class GraphicsCardIT {
    private static final int TOKENS_BEFORE = 8;

    @TempDir private static Path scratch = Path.of("");

    @Test
    void aCardComputesAPartAndMayBeLostInTheMidstOfAnAnswer() throws Exception {
        try (TestPool pool = TestPool.start(scratch)) {
            Node card = pool.startWorkerIn(GraphicsCardIT::withCard, "card", "--gpu", "999");
            pool.awaitPresent(1);
            if (card.output().contains("found no GPU")) {
                Assumptions.abort("no GPU; install mesa-vulkan-drivers, and build where npm works");
            }
            pool.startWorker("worker-1", "--gpu", "off");
            pool.startWorker("worker-2", "--gpu", "off");
            pool.awaitPresent(3);
            pool.publish(Distribution.bundledModel(), 3);
            pool.awaitOnePartEach(3);
            awaitWord(card, "offloading 999 layers");
            assertThat(card.output()).doesNotContain("GPU disabled, falling back to the CPU");

            Completion whole = pool.client().complete(question(pool));
            assertThat(whole.text()).isNotBlank();
            String text =
                    struck(
                            pool,
                            () -> {
                                card.kill();
                                return card;
                            });
            assertThat(text).isNotBlank();
            assertThat(card.alive()).isFalse();
        }
    }

    /** Its driver throws what nobody can catch: the worker begins anew, with its processor. */
    @Test
    @CampaignOnly
    void aDriverThatFailsCostsAPause() throws Exception {
        Path lost = scratch.resolve("lost");
        Path driver = driver();
        try (TestPool pool = TestPool.start(scratch)) {
            Node card =
                    pool.startWorkerIn(
                            command ->
                                    withCard(
                                            command,
                                            "LD_PRELOAD=" + driver,
                                            "CARD_LOST_FILE=" + lost),
                            "lent-card");
            pool.awaitPresent(1);
            Assumptions.assumeTrue(card.output().contains("MB of GPU memory"), "no GPU");
            pool.publish(Distribution.bundledModel(), 1);
            pool.awaitOnePartEach(1);
            awaitWord(card, "layers of span");

            assertThat(struck(pool, () -> Files.createFile(lost))).isNotBlank();
            awaitWord(card, "its driver just crashed");
            assertThat(card.alive()).as("the same process").isTrue();
            assertThat(pool.client().complete(question(pool)).text()).isNotBlank();
        }
    }

    private static Path driver() throws InterruptedException {
        try {
            return Preload.compiled("cards/lost.c", scratch.resolve("lost.so"));
        } catch (IOException e) {
            return Assumptions.abort("the failing driver needs a C compiler: " + e);
        }
    }

    private static void awaitWord(Node node, String word) {
        await(word).until(() -> node.output().contains(word));
    }

    /** How llama.cpp is told to take a card that the processor plays. */
    private static List<String> withCard(List<String> command, String... environment) {
        List<String> all = new ArrayList<>(List.of("env", "GGML_VK_VISIBLE_DEVICES=0"));
        all.addAll(List.of(environment));
        all.addAll(command);
        return all;
    }

    private static InferenceRequest question(TestPool pool) {
        return InferenceRequest.ask(pool.model(), "What is a worker?")
                .with(GenerationOptions.builder().temperature(0).maxTokens(32).build());
    }

    /** The answer to the same question, in whose midst something happens. */
    private static String struck(TestPool pool, Callable<?> blow) throws Exception {
        int tokens = 0;
        boolean done = false;
        try (TokenStream stream = pool.client().stream(question(pool))) {
            while (stream.hasNext()) {
                tokens += stream.next().tokens();
                if (tokens >= TOKENS_BEFORE && !done) {
                    blow.call();
                    done = true;
                }
            }
            assertThat(done).as("the completion is long enough").isTrue();
            return stream.completion().text();
        }
    }
}
