package coop.sahkar.deploy.lab.speed;

import coop.sahkar.client.Completion;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.deploy.lab.common.BenchException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;

/**
 * Runs a benchmark's generations end to end: through the client library, the coordinator and the
 * workers.
 */
final class BenchClient {
    private static final int TIMEOUT_SECONDS = 600;

    private final InferenceClient client;
    private final String model;

    BenchClient(InferenceClient client, String model) {
        this.client = client;
        this.model = model;
    }

    /** Runs one greedy generation without speculative decoding. */
    Completion generate(String prompt, int tokens) {
        return complete(prompt, greedy(tokens).drafts(false));
    }

    /**
     * Runs one greedy generation with speculative decoding.
     *
     * @param prediction the expected output, as far as it is known
     */
    Completion generateWithDrafts(String prompt, int tokens, String prediction) {
        return complete(prompt, greedy(tokens).prediction(prediction));
    }

    /**
     * The total tokens per second of concurrent sessions, from the first request to the last
     * completion.
     */
    double concurrentThroughput(List<String> prompts, int tokens) throws InterruptedException {
        try (ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor()) {
            long startNanos = System.nanoTime();
            List<Future<Completion>> completions = new ArrayList<>();
            for (String prompt : prompts) {
                completions.add(threads.submit(() -> generate(prompt, tokens)));
            }
            long generatedTokens = 0;
            for (Future<Completion> completion : completions) {
                generatedTokens +=
                        completion
                                .get(TIMEOUT_SECONDS, TimeUnit.SECONDS)
                                .usage()
                                .completionTokens();
            }
            return generatedTokens * 1e9 / (System.nanoTime() - startNanos);
        } catch (ExecutionException | java.util.concurrent.TimeoutException e) {
            throw new BenchException("A generation of the benchmark failed: " + e.getMessage(), e);
        }
    }

    private static GenerationOptions.Builder greedy(int tokens) {
        return GenerationOptions.builder().temperature(0).maxTokens(tokens);
    }

    private Completion complete(String prompt, GenerationOptions.Builder options) {
        return client.complete(InferenceRequest.prompt(model, prompt).with(options.build()));
    }
}
