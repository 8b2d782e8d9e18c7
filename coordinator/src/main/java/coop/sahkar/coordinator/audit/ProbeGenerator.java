package coop.sahkar.coordinator.audit;

import java.util.List;
import java.util.random.RandomGenerator;

/**
 * Makes up questions that nobody can tell from a user's, nor foresee: the model itself writes them.
 */
final class ProbeGenerator {
    private static final List<String> OPENINGS =
            List.of(
                    "What is",
                    "Why does",
                    "How can I",
                    "Who was the first",
                    "Tell me about",
                    "Write a story about",
                    "Explain how",
                    "Is it true that",
                    "What happens when",
                    "Give me three ideas for",
                    "Which is better,",
                    "Help me to");

    /** Tokens that the model adds to the opening. */
    private static final int MOST_WORDS = 20;

    /** Long enough that who computes wrongly says something else; honest machines still agree. */
    private static final int LEAST_ANSWER = 12;

    private static final int MOST_ANSWER = 28;

    private static final int MOST_CHARS = 400;

    private final ProbeRunner asker;
    private final RandomGenerator random;

    ProbeGenerator(ProbeRunner asker, RandomGenerator random) {
        this.asker = asker;
        this.random = random;
    }

    /** A question to a model. */
    ProbeRequest write(String modelId) throws InterruptedException {
        String opening = OPENINGS.get(random.nextInt(OPENINGS.size()));
        long seed = 1 + random.nextLong(Long.MAX_VALUE);
        int words = 1 + random.nextInt(MOST_WORDS);
        ProbeRequest wording = new ProbeRequest(modelId, opening, false, words, seed);
        String text =
                asker.ask(wording, List.of(), List.of()) instanceof ProbeResult.Completed answer
                        ? opening + answer.text()
                        : opening;
        return new ProbeRequest(
                modelId,
                text.substring(0, Math.min(text.length(), MOST_CHARS)).strip(),
                true,
                random.nextInt(LEAST_ANSWER, MOST_ANSWER + 1),
                0);
    }
}
