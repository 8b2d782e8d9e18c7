package coop.sahkar.deploy.lab.speed;

import coop.sahkar.client.ChatMessage;
import coop.sahkar.client.Completion;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.deploy.lab.common.PairCollector;
import coop.sahkar.deploy.lab.common.PairedSpeeds;
import coop.sahkar.deploy.lab.common.Speed;
import java.util.List;

/**
 * Measures the speedup of speculative decoding with a trained model. Each prompt runs twice, with
 * and without draft tokens.
 */
public final class DraftBench {
    private static final List<String> PROMPTS =
            List.of(
                    "Tell me a story about a fox.",
                    "What is a worker?",
                    "Tell me a story about Zuri and a hedgehog.",
                    "Is my prompt private?",
                    "Tell me a story about the sea.",
                    "What is Sahkar?",
                    "Tell me a story.",
                    "How do I join?");

    private final InferenceClient client;
    private final String model;
    private final int maxTokens;

    /**
     * The results. The component names are JSON keys.
     *
     * @param speeds tokens per second without and with draft tokens
     * @param same the number of completions that were identical in both modes
     */
    public record Result(PairedSpeeds speeds, int same) {}

    public DraftBench(InferenceClient client, String model, int maxTokens) {
        this.maxTokens = maxTokens;
        this.client = client;
        this.model = model;
    }

    /** Runs every prompt {@code rounds} times. */
    public Result run(int rounds) {
        PairCollector speeds = new PairCollector();
        int same = 0;
        for (int i = 0; i < rounds * PROMPTS.size(); i++) {
            String prompt = PROMPTS.get(i % PROMPTS.size());
            Completion plain = complete(prompt, false);
            Completion drafted = complete(prompt, true);
            speeds.add(Speed.of(plain).decode(), Speed.of(drafted).decode());
            same += plain.text().equals(drafted.text()) ? 1 : 0;
        }
        return new Result(speeds.pairs(), same);
    }

    private Completion complete(String prompt, boolean drafts) {
        GenerationOptions options =
                GenerationOptions.builder()
                        .temperature(0)
                        .maxTokens(maxTokens)
                        .drafts(drafts)
                        .build();
        return client.complete(
                InferenceRequest.chat(model, List.of(ChatMessage.user(prompt))).with(options));
    }
}
