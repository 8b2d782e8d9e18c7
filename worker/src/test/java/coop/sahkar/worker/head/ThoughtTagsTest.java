package coop.sahkar.worker.head;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.v1.ThoughtMarks;
import coop.sahkar.worker.engine.Vocabulary;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** Here each character is a token, and each of {@link #CONTROLS} a control token, from 1 on. */
final class ThoughtTagsTest {
    private static final List<String> CONTROLS = List.of("[THINK]", "<|channel>", "<tool_call>");

    private static final Vocabulary LETTERS =
            new Vocabulary() {
                @Override
                public int size() {
                    return 0x10000;
                }

                @Override
                public int[] tokenize(String text, boolean addSpecial, boolean parseSpecial) {
                    String read = text;
                    for (int i = 0; parseSpecial && i < CONTROLS.size(); i++) {
                        read = read.replace(CONTROLS.get(i), Character.toString(i + 1));
                    }
                    return read.chars().toArray();
                }

                @Override
                public byte[] piece(int token) {
                    return token <= CONTROLS.size()
                            ? new byte[0]
                            : Character.toString(token).getBytes(UTF_8);
                }

                @Override
                public boolean endsGeneration(int token) {
                    return token == 0;
                }
            };

    private static ThoughtMarks marks(String template, String prompt) {
        return ThoughtTags.in(template)
                .orElseThrow()
                .behind(LETTERS.tokenize(prompt, false, true), LETTERS);
    }

    @Test
    void aTemplateKnowsWhatItsModelWritesAroundThoughts() {
        assertThat(ThoughtTags.in("{{ messages }}")).isEmpty();
        assertThat(marks("{% if '</think>' in content %}", "x").getBegin()).isEqualTo("<think>");
        assertThat(marks("[THINK]a[/THINK]", "x").getEnd()).isEqualTo("[/THINK]");
    }

    @Test
    void aPromptMayEndWithinThoughts() {
        assertThat(marks("</think>", "assistant\n").getBegun()).isFalse();
        assertThat(marks("</think>", "assistant\n<think>\n").getBegun()).isTrue();
        assertThat(marks("</think>", "<think>\n\n</think>\n\n").getBegun()).isFalse();
        assertThat(marks("[/THINK]", "a[THINK]").getBegun()).isTrue();
    }

    @Test
    void tagsThatAreControlTokensHaveAText() {
        Spelling shown = ThoughtTags.in("[/THINK]").orElseThrow().spelling(LETTERS);
        assertThat(shown.next(1)).asString(UTF_8).isEqualTo("[THINK]");
        assertThat(shown.next('a')).asString(UTF_8).isEqualTo("a");
        String channel = "<|channel>thought Hm <channel|>";
        assertThat(marks(channel, "model\n" + channel.substring(0, 17) + "\n").getBegun()).isTrue();
        assertThat(ThoughtTags.in(channel).orElseThrow().spelling(LETTERS).next(2))
                .asString(UTF_8)
                .isEqualTo("<|channel>");
    }

    @Test
    void aControlTokenThatBeginsACallHasATextWhereFunctionsAreOffered() {
        ChatTemplate template = ChatTemplate.of("{{ messages }}", "", "");
        List<Tool> offered = List.of(new Tool("add", "", ""));
        assertThat(template.spelling(LETTERS, offered).next(3))
                .asString(UTF_8)
                .isEqualTo("<tool_call>");
        assertThat(template.spelling(LETTERS, List.of()).next(3)).isEmpty();
    }

    @Test
    void whatACallerSaysOfThinkingReachesTheTemplateAndNothingElseDoes() {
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
