package coop.sahkar.worker.head;

import coop.sahkar.proto.v1.ThoughtMarks;
import coop.sahkar.worker.engine.Vocabulary;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * The tags around the reasoning that precedes a model's content.
 *
 * @param contentHeader for a model that writes messages with headers, what starts a message of
 *     content; {@link HarmonyTranslator} then inserts the tags. Empty for other models.
 */
record ReasoningTags(String begin, String end, String contentHeader) {
    static final ReasoningTags GEMMA = new ReasoningTags("<|channel>thought", "<channel|>");

    private static final List<ReasoningTags> KNOWN =
            List.of(
                    new ReasoningTags("<think>", "</think>"),
                    new ReasoningTags("<seed:think>", "</seed:think>"),
                    new ReasoningTags("<mm:think>", "</mm:think>"),
                    new ReasoningTags("[THINK]", "[/THINK]"),
                    GEMMA,
                    new ReasoningTags("<|START_THINKING|>", "<|END_THINKING|>"),
                    new ReasoningTags("<|inner_prefix|>", "<|inner_suffix|>"));

    /** The reasoning header in a template, and the content header of that format. */
    private static final List<Map.Entry<String, String>> HEADERS =
            List.of(
                    Map.entry("<|channel|>analysis", "<|channel|>final<|message|>"), // Harmony
                    Map.entry(" to=self<|message|>", " to=user<|message|>"), // Muse
                    Map.entry("<|begin|>assistant<|think|>", "<|content|>")); // Solar Open

    /** Tokens at a prompt's end in which its last tag is looked for. */
    private static final int LAST_TOKENS = 16;

    private ReasoningTags(String begin, String end) {
        this(begin, end, "");
    }

    /** Those that a chat template knows. */
    static Optional<ReasoningTags> in(String template) {
        return HEADERS.stream()
                .filter(headers -> template.contains(headers.getKey()))
                .map(headers ->
                        new ReasoningTags(
                                HarmonyTranslator.THOUGHT,
                                HarmonyTranslator.THOUGHT_END,
                                headers.getValue()))
                .findFirst()
                .or(() -> KNOWN.stream().filter(tags -> template.contains(tags.end)).findFirst());
    }

    /** The tags in a model's template, or else those in its vocabulary. */
    static Optional<ReasoningTags> of(ChatTemplate template, Vocabulary vocabulary) {
        return template.thoughts()
                .or(() ->
                        KNOWN.stream()
                                .filter(tags -> vocabulary.markers().contains(tags.end))
                                .findFirst());
    }

    /** Whether the model writes messages with headers. */
    boolean channels() {
        return !contentHeader.isEmpty();
    }

    /** How thoughts are told from the answer to a prompt, which may end within them. */
    ThoughtMarks behind(int[] prompt, Vocabulary vocabulary) {
        return ThoughtMarks.newBuilder()
                .setBegin(begin)
                .setEnd(end)
                .setBegun(isOpen(prompt, vocabulary))
                .build();
    }

    /** Whether the prompt ends with the opening tag. */
    boolean isOpen(int[] prompt, Vocabulary vocabulary) {
        StringBuilder last = new StringBuilder();
        for (int i = Math.max(0, prompt.length - LAST_TOKENS); i < prompt.length; i++) {
            last.append(new String(vocabulary.written(prompt[i]), StandardCharsets.UTF_8));
        }
        return last.toString().stripTrailing().endsWith(begin);
    }

    /**
     * What stands behind a prompt if no thoughts are to come before the answer.
     *
     * @param prompt as the chat template writes it; some have begun to think at its end
     */
    String beforeAnswer(String prompt) {
        if (channels()) {
            return contentHeader;
        }
        return prompt.stripTrailing().endsWith(begin) ? end + "\n\n" : "";
    }
}
