package coop.sahkar.deploy.bench;

import coop.sahkar.client.ChatMessage;
import coop.sahkar.client.Completion;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceRequest;
import java.util.List;

/**
 * How much faster answers of a model whose words mean something come with drafts: each question is
 * asked twice, once with a token for each trip round the ring.
 */
public final class DraftBench {
    private static final List<String> QUESTIONS =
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
    private final int answerTokens;

    /**
     * What was measured.
     *
     * @param speeds tokens per second, a token for each trip and with drafts
     * @param same answers that said the same both ways
     */
    public record Result(PairedSpeeds speeds, int same) {}

    public DraftBench(InferenceClient client, String model, int answerTokens) {
        this.answerTokens = answerTokens;
        this.client = client;
        this.model = model;
    }

    /** Asks all questions so many times. */
    public Result run(int rounds) {
        PairCollector speeds = new PairCollector();
        int same = 0;
        for (int i = 0; i < rounds * QUESTIONS.size(); i++) {
            String question = QUESTIONS.get(i % QUESTIONS.size());
            Completion plain = ask(question, false);
            Completion drafted = ask(question, true);
            speeds.add(Speed.of(plain).decode(), Speed.of(drafted).decode());
            same += plain.text().equals(drafted.text()) ? 1 : 0;
        }
        return new Result(speeds.pairs(), same);
    }

    private Completion ask(String question, boolean drafts) {
        GenerationOptions options =
                GenerationOptions.builder()
                        .temperature(0)
                        .maxTokens(answerTokens)
                        .drafts(drafts)
                        .build();
        return client.complete(
                InferenceRequest.chat(model, List.of(ChatMessage.user(question))).with(options));
    }
}
