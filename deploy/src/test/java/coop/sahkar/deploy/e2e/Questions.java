package coop.sahkar.deploy.e2e;

import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.testing.TestDefaults;
import coop.sahkar.worker.stage.StageException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;

/** Requests that tests send to the bundled model. */
final class Questions {
    /** A story is long enough to inject a fault during its generation. */
    static final String STORY = "Tell me a story.";

    /**
     * A prompt whose first 170 generated tokens each win by a logit margin of at least 0.39. A
     * story has near ties of a few thousandths, so rows recomputed in different batches, which
     * differ in their last bits, may legitimately change it.
     */
    static final String STEADY = "Count from 3 to 30.";

    /** As long as a story. */
    static final int STEADY_TOKENS = 123;

    private static final List<String> NAMES =
            List.of("Mina", "Omar", "Lucia", "Tariq", "Meera", "Ravi");

    private static final int TINY_TOKENS = 4;
    private static final int SAMPLED_TOKENS = 40;

    private Questions() {}

    /** A greedy chat request without a token limit. */
    static InferenceRequest brief(String model, String question) {
        return InferenceRequest.ask(model, question).with(greedy().build());
    }

    /** A request for a long greedy completion that does not depend on batching. */
    static InferenceRequest steady(String model) {
        return steady(model, STEADY_TOKENS);
    }

    /** A request for the first tokens of {@link #steady(String)}. */
    static InferenceRequest steady(String model, int tokens) {
        return InferenceRequest.ask(model, STEADY).with(greedy().maxTokens(tokens).build());
    }

    /** The completion of {@link #steady} by the unsplit model in this process. */
    static String steadyText(Path scratch) throws StageException {
        try (WholeModel whole = new WholeModel(Distribution.bundledModel(), scratch)) {
            return whole.generate(STEADY, STEADY_TOKENS);
        }
    }

    /** A request for the first few tokens of a greedy completion. */
    static InferenceRequest tiny(String model, String question) {
        return InferenceRequest.ask(model, question).with(greedy().maxTokens(TINY_TOKENS).build());
    }

    /** A request that samples with the given seed. */
    static InferenceRequest sampled(String model, String question, long seed) {
        return InferenceRequest.ask(model, question)
                .with(
                        GenerationOptions.builder()
                                .temperature(0.9)
                                .seed(seed)
                                .maxTokens(SAMPLED_TOKENS)
                                .timeout(TestDefaults.HANG)
                                .build());
    }

    /** A plain text completion request, which works with any model. */
    static InferenceRequest continued(String model, int tokens) {
        return InferenceRequest.prompt(model, "members lend their machines")
                .with(greedy().maxTokens(tokens).build());
    }

    /** A question that varies with {@code number}. */
    static String different(int number) {
        String name = NAMES.get(number % NAMES.size());
        return number % 2 == 0
                ? "Count from %d to %d.".formatted(number % 7, number % 7 + 6)
                : "Say: %s likes the turtle %d.".formatted(name, number % 10);
    }

    /** Runs the requests with the given concurrency, and returns their texts in order. */
    static List<String> completeAll(
            InferenceClient client, List<InferenceRequest> requests, int concurrency)
            throws Exception {
        try (ExecutorService threads = Executors.newFixedThreadPool(concurrency)) {
            List<Future<String>> futures = new ArrayList<>();
            for (InferenceRequest request : requests) {
                futures.add(threads.submit(() -> client.complete(request).text()));
            }
            List<String> texts = new ArrayList<>();
            for (Future<String> future : futures) {
                texts.add(future.get());
            }
            return texts;
        }
    }

    static GenerationOptions.Builder greedy() {
        return GenerationOptions.builder().temperature(0).timeout(TestDefaults.HANG);
    }
}
