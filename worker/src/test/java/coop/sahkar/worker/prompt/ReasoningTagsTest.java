package coop.sahkar.worker.prompt;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.v1.ThoughtMarks;
import coop.sahkar.worker.head.ByteVocabulary;
import coop.sahkar.worker.llama.TestVocabularies;
import coop.sahkar.worker.stage.Vocabulary;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

final class ReasoningTagsTest {
    private static final Vocabulary VOCABULARY =
            TestVocabularies.bytePairs(
                    List.of("<s>", "</s>", "[THINK]", "[/THINK]", "[/INST]"),
                    List.of("<think>", "</think>", "<|channel>", "<channel|>"));

    private static ThoughtMarks tags(String template, String prompt) {
        return ReasoningTags.fromTemplateSource(template)
                .orElseThrow()
                .toWire(VOCABULARY.tokenize(prompt, false, true), VOCABULARY);
    }

    @Test
    void reasoningTagsAreDetectedInTheTemplate() {
        assertThat(ReasoningTags.fromTemplateSource("{{ messages }}")).isEmpty();
        assertThat(tags("{% if '</think>' in content %}", "x").getBegin()).isEqualTo("<think>");
        assertThat(tags("[THINK]a[/THINK]", "x").getEnd()).isEqualTo("[/THINK]");
    }

    @Test
    void aPromptMayEndInsideReasoning() {
        assertThat(tags("</think>", "assistant\n").getBegun()).isFalse();
        assertThat(tags("</think>", "assistant\n<think>\n").getBegun()).isTrue();
        assertThat(tags("</think>", "<think>\n\n</think>\n\n").getBegun()).isFalse();
        assertThat(tags("[/THINK]", "a[THINK]").getBegun()).isTrue();
        assertThat(tags("[/THINK]", "a[THINK][/INST]").getBegun()).isFalse();
        assertThat(tags("<channel|>", "model\n<|channel>thought\n").getBegun()).isTrue();
    }

    @Test
    void theVocabularyNamesTagsThatTheTemplateLacks() {
        ChatTemplate template = ChatTemplate.of("{{ messages }}", "", "");
        assertThat(ReasoningTags.of(template, VOCABULARY).map(ReasoningTags::end))
                .contains("</think>");
        assertThat(ReasoningTags.of(template, ByteVocabulary.INSTANCE)).isEmpty();
    }

    @Test
    void enableThinkingReachesTheTemplateButMessagesCannotBeOverridden() {
        ChatTemplate template =
                ChatTemplate.of(
                        "{{ messages[0].content }}{% if enable_thinking is defined and not"
                                + " enable_thinking %} quick{% endif %}",
                        "", "");
        List<ChatTurn> turns = List.of(new ChatTurn("user", "Hello"));
        Map<String, Object> values = Map.of("enable_thinking", false, "messages", "none");
        assertThat(template.render(turns, List.of(), true, ChatTemplate.PROBE_TIME, values))
                .isEqualTo(new ChatTemplate.Rendered("Hello quick", false, false));
        assertThat(template.render(turns, true, ChatTemplate.PROBE_TIME))
                .isEqualTo(new ChatTemplate.Rendered("Hello", false, false));
    }
}
