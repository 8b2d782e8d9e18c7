package coop.sahkar.worker.prompt;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.worker.llama.TestVocabularies;
import coop.sahkar.worker.stage.Vocabulary;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.Parameter;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.provider.ValueSource;

/** A response reads the same whether its markers are CONTROL or USER_DEFINED. */
@ParameterizedClass
@ValueSource(booleans = {true, false})
final class ChatDetokenizersTest {
    private static final List<Tool> TOOLS = List.of(new Tool("add", "", ""));
    private static final String CALL =
            "<tool_call>\n{\"name\": \"add\", \"arguments\": {\"a\": 1}}\n</tool_call>";

    @Parameter boolean control;

    private Vocabulary vocabulary(String... markers) {
        List<String> ends = List.of("<s>", "</s>");
        return control
                ? TestVocabularies.bytePairs(
                        Stream.concat(ends.stream(), Stream.of(markers)).toList(), List.of())
                : TestVocabularies.bytePairs(ends, List.of(markers));
    }

    @Test
    void reasoningTagsAreVisibleAndOtherMarkersAreNot() {
        Vocabulary vocabulary = vocabulary("[THINK]", "[/THINK]", "<|END_RESPONSE|>");
        assertThat(
                        Responses.text(
                                "[/THINK]",
                                vocabulary,
                                List.of(),
                                "",
                                "[THINK]a[/THINK]b<|END_RESPONSE|>"))
                .isEqualTo("[THINK]a[/THINK]b");
    }

    @Test
    void callTagsAreVisibleWhereToolsAreOffered() {
        Vocabulary vocabulary = vocabulary("<tool_call>", "</tool_call>");
        assertThat(Responses.text("", vocabulary, TOOLS, "", CALL)).isEqualTo(CALL);
        assertThat(Responses.text("", vocabulary, List.of(), "", "<tool_call>"))
                .isEqualTo(control ? "" : "<tool_call>");
    }

    @Test
    void theVocabularyRevealsACallFormatThatTheTemplateLacks() {
        Vocabulary vocabulary = vocabulary("[TOOL_CALLS]", "[CALL_ID]", "[ARGS]", "｜DSML｜");
        for (String response :
                List.of(
                        "[TOOL_CALLS]add[CALL_ID]abc123DEF[ARGS]{\"a\": 1}",
                        "[TOOL_CALLS][{\"name\": \"add\", \"arguments\": {\"a\": 1}, \"id\": \"x\"}]",
                        "<｜DSML｜invoke name=\"add\"><｜DSML｜parameter name=\"a\" string=\"false\">1"
                                + "</｜DSML｜parameter></｜DSML｜invoke>",
                        CALL)) {
            assertThat(Responses.text("", vocabulary, TOOLS, "", response)).isEqualTo(CALL);
        }
    }

    @Test
    void onlyGemmasLeadingChannelIsKept() {
        Vocabulary gemma = vocabulary("<|channel>", "<channel|>");
        String open = "<|channel>thought\n";
        assertThat(
                        Responses.text(
                                "<channel|>",
                                gemma,
                                List.of(),
                                "",
                                open + "a<channel|>b" + open + "c<channel|>d"))
                .isEqualTo(open + "a<channel|>bd");
        assertThat(Responses.text("<channel|>", gemma, List.of(), "", "b<channel|>"))
                .isEqualTo("b");
        assertThat(Responses.text("<channel|>", gemma, List.of(), open, "a<channel|>b"))
                .isEqualTo("a<channel|>b");
    }
}
