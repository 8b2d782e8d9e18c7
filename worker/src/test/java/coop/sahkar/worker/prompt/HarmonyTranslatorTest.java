package coop.sahkar.worker.prompt;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.CallReader;
import coop.sahkar.proto.CallRules;
import coop.sahkar.proto.CallSyntax;
import coop.sahkar.proto.CalledFunctions;
import coop.sahkar.worker.llama.TestVocabularies;
import coop.sahkar.worker.stage.Vocabulary;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

final class HarmonyTranslatorTest {
    private static final Vocabulary HARMONY =
            TestVocabularies.bytePairs(TestVocabularies.HARMONY, List.of());
    private static final List<Tool> TOOLS = List.of(new Tool("home/weather.now", "", ""));
    private static final String NEXT = "<|end|><|start|>assistant";

    private static String text(String completion) {
        return Responses.text("<|channel|>analysis<|message|>", HARMONY, TOOLS, "", completion);
    }

    @Test
    void reasoningIsWrappedInTagsAndFollowedByTheContent() {
        assertThat(
                        text(
                                "<|channel|>analysis<|message|>Easy: 4.<|end|>"
                                        + "<|start|>assistant<|channel|>final<|message|>Four."))
                .isEqualTo("<think>Easy: 4.</think>Four.");
        assertThat(
                        text(
                                "<|channel|>analysis<|message|>One.<|end|><|start|>assistant"
                                        + "<|channel|>analysis<|message|>Two.<|end|>"
                                        + "<|start|>assistant<|channel|>final<|message|>Three."))
                .isEqualTo("<think>One.\n\nTwo.</think>Three.");
        assertThat(text("<|channel|>final<|message|>Four.<|return|>")).isEqualTo("Four.");
    }

    @Test
    void aResponseWithoutAHeaderIsAllContent() {
        assertThat(text("{\"a\": 1}")).isEqualTo("{\"a\": 1}");
        assertThat(text(" to\u00e9, no header")).isEqualTo(" to\u00e9, no header");
    }

    @Test
    void toolCallsAreTranslatedToTheTaggedSyntax() {
        String reasoning = "<|channel|>analysis<|message|>Ask.<|end|><|start|>assistant";
        String arguments = "{\"city\": \"P\u00fane\"}";
        for (String header :
                List.of(
                        "<|channel|>commentary to=functions.home/weather.now <|constrain|>json",
                        " to=functions.home/weather.now<|channel|>commentary json")) {
            String completion = text(reasoning + header + "<|message|>" + arguments + "<|call|>");
            assertThat(completion).startsWith("<think>Ask.</think><tool_call>");
            assertThat(parseCalls(completion).name(0)).isEqualTo("home/weather.now");
            assertThat(parseCalls(completion).arguments(0)).isEqualTo(arguments);
            assertThat(parseCalls(text(header + "<|message|>" + arguments)).arguments(0))
                    .as("without the end token")
                    .isEqualTo(arguments);
        }
    }

    @Test
    void aCallWithoutArgumentsGetsAnEmptyObject() {
        String completion =
                text("<|channel|>commentary to=functions.home/weather.now<|message|><|call|>");
        assertThat(parseCalls(completion).arguments(0)).isEqualTo("{}");
    }

    private static CalledFunctions parseCalls(String completion) {
        CallReader reader =
                new CallReader(CallSyntax.TAGGED, new CallRules(Set.of("home/weather.now"), true));
        CalledFunctions found = new CalledFunctions();
        reader.read(completion).forEach(found::add);
        reader.end().forEach(found::add);
        assertThat(found.count()).isEqualTo(1);
        return found;
    }

    @Test
    void aPreambleIsContentAndLaterReasoningIsDropped() {
        assertThat(
                        text(
                                "<|channel|>commentary<|message|>I look.<|end|><|start|>assistant"
                                        + "<|channel|>analysis<|message|>Hm.<|end|><|start|>assistant"
                                        + "<|channel|>final<|message|>Rain."))
                .isEqualTo("I look.\n\nRain.");
    }

    @Test
    void theLastChannelInAHeaderCounts() {
        assertThat(
                        text(
                                "<|channel|>commentary to=assistant<|channel|>analysis<|message|>Hm."
                                        + NEXT
                                        + "<|channel|>commentary<|channel|>final <|constrain|>json<|message|>{}"))
                .isEqualTo("<think>Hm.</think>{}");
    }

    @Test
    void aMessageToABuiltInToolIsReasoning() {
        assertThat(text("<|channel|>commentary to=browser.search<|message|>{\"q\": 1}<|call|>"))
                .isEqualTo("<think>{\"q\": 1}");
    }

    @Test
    void aCallAfterAPreambleIsCompleteBeforeTheEndToken() {
        String preamble = "<|channel|>commentary<|message|>I look." + NEXT;
        String header = "<|channel|>analysis to=home/weather.now code<|message|>";
        assertThat(text(preamble + header + " {\"a\": \"}\"}\n<|call|>"))
                .isEqualTo(
                        "I look.\n\n<tool_call>\n{\"name\": \"home/weather.now\", \"arguments\": {\"a\": \"}\"}}\n</tool_call>");
        assertThat(text(header + "{\"a\": {}")).as("cut off").endsWith("\"arguments\": {\"a\": {}");
    }

    @Test
    void textThatMightHaveStartedAHeaderIsNotLost() {
        assertThat(text(" to")).isEqualTo(" to");
    }

    @Test
    void museAddressesItselfAndTheUser() {
        Vocabulary muse =
                TestVocabularies.bytePairs(
                        List.of("<s>", "<|eot|>", "<|start|>", "<|message|>", "<|eom|>"),
                        List.of());
        String response = " to=self<|message|>Hm.<|eom|><|start|>assistant to=user<|message|>Rain.";
        assertThat(Responses.text(" to=self<|message|>", muse, List.of(), "", response))
                .isEqualTo("<think>Hm.</think>Rain.");
    }
}
