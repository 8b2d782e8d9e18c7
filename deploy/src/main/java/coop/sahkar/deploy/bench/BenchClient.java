package coop.sahkar.deploy.bench;

import coop.sahkar.client.Completion;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceRequest;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;

/**
 * The chain as a developer meets it: through the client library, the coordinator and the workers.
 */
final class BenchClient {
    private static final int LONGEST_RUN_SECONDS = 600;

    private final InferenceClient client;
    private final String model;

    BenchClient(InferenceClient client, String model) {
        this.client = client;
        this.model = model;
    }

    /** One greedy generation, a token for each trip. */
    Completion plain(String prompt, int tokens) {
        return complete(prompt, greedy(tokens).drafts(false));
    }

    /**
     * One greedy generation in which tokens are guessed and computed ahead.
     *
     * @param prediction what the answer will be, as far as it is known
     */
    Completion drafted(String prompt, int tokens, String prediction) {
        return complete(prompt, greedy(tokens).prediction(prediction));
    }

    /** Tokens per second of all sessions together, from the first request to the last answer. */
    double together(List<String> prompts, int tokens) throws InterruptedException {
        try (ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor()) {
            long begun = System.nanoTime();
            List<Future<Completion>> answers = new ArrayList<>();
            for (String prompt : prompts) {
                answers.add(threads.submit(() -> plain(prompt, tokens)));
            }
            long made = 0;
            for (Future<Completion> answer : answers) {
                made +=
                        answer.get(LONGEST_RUN_SECONDS, TimeUnit.SECONDS)
                                .usage()
                                .completionTokens();
            }
            return made * 1e9 / (System.nanoTime() - begun);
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
