package coop.sahkar.coordinator.audit;

import java.util.List;
import java.util.random.RandomGenerator;

/**
 * Generates audit prompts that workers can neither predict nor distinguish from user requests, by
 * having the model itself complete a random prefix.
 */
final class ProbeGenerator {
    private static final List<String> PROMPT_PREFIXES =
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

    /** The maximum number of tokens that the model appends to the prefix. */
    private static final int MAX_SUFFIX_TOKENS = 20;

    /** Long enough for a faulty worker to diverge, yet short enough for honest workers to agree. */
    private static final int MIN_COMPLETION_TOKENS = 12;

    private static final int MAX_COMPLETION_TOKENS = 28;

    private static final int MAX_PROMPT_CHARS = 400;

    private final ProbeRunner probes;
    private final RandomGenerator random;

    ProbeGenerator(ProbeRunner probes, RandomGenerator random) {
        this.probes = probes;
        this.random = random;
    }

    ProbeRequest generate(String modelId) throws InterruptedException {
        String prefix = PROMPT_PREFIXES.get(random.nextInt(PROMPT_PREFIXES.size()));
        long seed = 1 + random.nextLong(Long.MAX_VALUE);
        int suffixTokens = 1 + random.nextInt(MAX_SUFFIX_TOKENS);
        ProbeRequest suffixRequest = new ProbeRequest(modelId, prefix, false, suffixTokens, seed);
        String text =
                probes.run(suffixRequest, List.of(), List.of())
                                instanceof ProbeResult.Completed completed
                        ? prefix + completed.text()
                        : prefix;
        return new ProbeRequest(
                modelId,
                text.substring(0, Math.min(text.length(), MAX_PROMPT_CHARS)).strip(),
                true,
                random.nextInt(MIN_COMPLETION_TOKENS, MAX_COMPLETION_TOKENS + 1),
                0);
    }
}
