package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.contentOf;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import coop.sahkar.client.Completion;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.deploy.server.judge.Verdict;
import coop.sahkar.deploy.server.network.NamespaceNetwork;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Gemma 3 270M with real weights, whose hidden states exceed F16, on three workers in separate
 * network namespaces with the default codecs.
 */
@SystemStage
@ChangesHostNetwork
class GemmaIT {
    private static final int STAGES = 3;
    private static final int MAX_TOKENS = 24;

    /** The exit code of the script when the download is not possible. */
    private static final int UNAVAILABLE = 3;

    private static final List<String> PROMPTS =
            List.of(
                    "The capital of France is",
                    "def fibonacci(n):",
                    "भारत की राजधानी",
                    // Longer than one batch, so that the prompt takes several frames.
                    "The river rises in the hills and flows to the sea. ".repeat(14) + "In spring");

    @TempDir private Path scratch = Path.of("");

    @Test
    void greedyTextMatchesOneProcess() throws Exception {
        NamespaceSupport.orSkip("links between separate machines");
        Path file = fetchOrSkip();
        try (NamespaceNetwork internet = NamespaceNetwork.create();
                TestPool pool = TestPool.start(scratch, internet.localAddress());
                WholeModel whole = new WholeModel(file, scratch)) {
            for (int i = 1; i <= STAGES; i++) {
                startWorker(pool, internet, "worker-" + i);
            }
            pool.awaitPresent(STAGES);
            pool.publish(file, STAGES);
            GenerationOptions greedy =
                    GenerationOptions.builder().temperature(0).maxTokens(MAX_TOKENS).build();
            for (String prompt : PROMPTS) {
                Completion completion =
                        pool.client()
                                .complete(
                                        InferenceRequest.prompt(pool.model(), prompt).with(greedy));
                Verdict verdict = whole.judge(prompt, completion, MAX_TOKENS);
                System.out.println(verdict + ": " + completion.text());
                assertThat(
                                completion.answering().route().stream()
                                        .map(RouteStage::workerId)
                                        .distinct())
                        .hasSize(STAGES);
                assertThat(completion.text()).isNotBlank();
                assertThat(verdict.isPlausible()).as("%s: %s", verdict, completion.text()).isTrue();
            }
            assertThat(pool.status().getRepairs().getLastList()).isEmpty();
        }
    }

    /** Starts a worker without the codec setting that other test pools use. */
    private static void startWorker(TestPool pool, NamespaceNetwork internet, String id)
            throws IOException {
        internet.addHost(id);
        pool.startWorkerIn(
                command ->
                        internet.inNamespace(
                                id,
                                Stream.concat(
                                                Stream.of("env", "-u", "SAHKAR_CODEC"),
                                                command.stream())
                                        .toList()),
                id,
                "--listen",
                internet.address(id) + ":0",
                "--expose-without-encryption");
    }

    private Path fetchOrSkip() throws Exception {
        Path out = scratch.resolve("fetch.out");
        Path err = scratch.resolve("fetch.err");
        Process fetch =
                new ProcessBuilder("sh", "src/test/models/fetch-gemma.sh")
                        .redirectOutput(out.toFile())
                        .redirectError(err.toFile())
                        .start();
        try {
            int exitCode = fetch.waitFor();
            assumeTrue(exitCode != UNAVAILABLE, () -> contentOf(err.toFile()));
            assertThat(exitCode).as(() -> contentOf(err.toFile())).isZero();
        } finally {
            fetch.destroyForcibly();
        }
        return Path.of(contentOf(out.toFile()).strip());
    }
}
