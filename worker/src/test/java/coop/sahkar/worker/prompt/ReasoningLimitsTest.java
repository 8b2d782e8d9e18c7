package coop.sahkar.worker.prompt;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.ReasoningBudget;
import coop.sahkar.worker.head.ByteVocabulary;
import coop.sahkar.worker.llama.TestVocabularies;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.Vocabulary;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

final class ReasoningLimitsTest {
    private static final Vocabulary VOCABULARY =
            TestVocabularies.bytePairs(List.of("<s>", "</s>"), List.of("<think>", "</think>"));

    /** Writes calls in the format of Qwen 3.5. */
    private static final ChatTemplate TEMPLATE =
            ChatTemplate.of(
                    """
                    {{ tools | tojson }}{% for m in messages %}{{ m.content }}
                    {%- for c in m.tool_calls or [] %}<tool_call>
                    <function={{ c.function.name }}>
                    {% for key, value in c.function.arguments | items %}<parameter={{ key }}>
                    {{ value }}
                    </parameter>
                    {% endfor %}</function>
                    </tool_call>{% endfor %}{% endfor %}
                    """,
                    "", "");

    private final GenerateRequest.Builder request =
            GenerateRequest.newBuilder()
                    .setReasoningBudget(ReasoningBudget.newBuilder().setTokens(8));

    private Optional<Sampling.ReasoningLimit> limit(String prompt, Vocabulary vocabulary) {
        request.getChatBuilder().addMessagesBuilder().setRole("user");
        int[] tokens = vocabulary.tokenize(prompt, false, true);
        return ReasoningLimits.of(request.build(), tokens, TEMPLATE, vocabulary);
    }

    @Test
    void aModelWithoutTagsHasNoLimit() {
        assertThat(limit("x", ByteVocabulary.INSTANCE)).isEmpty();
    }

    @Test
    void onlyATagAtThePromptsEndOpensABlock() {
        assertThat(limit("x<think>\n", VOCABULARY).orElseThrow().openAt()).isEqualTo(2);
        assertThat(limit("Use <think> tags.", VOCABULARY).orElseThrow().openAt()).isZero();
    }

    @Test
    void aGrammarWaitsOnlyIfTheModelMayReason() {
        request.getSamplingBuilder().setGrammar("root ::= [0-9]");
        assertThat(limit("x", VOCABULARY).orElseThrow().deferredGrammar()).isNull();
        request.setReasoningBeforeGrammar(true);
        assertThat(limit("x", VOCABULARY).orElseThrow().deferredGrammar())
                .isEqualTo(new Sampling.DeferredGrammar(List.of(), "", List.of("<think>")));
        assertThat(limit("<think></think>\n", VOCABULARY).orElseThrow().deferredGrammar()).isNull();
    }

    @Test
    void aNativeCallEndsABlockIfToolsAreOffered() {
        assertThat(limit("x", VOCABULARY).orElseThrow().endTags())
                .containsExactly("\n</think>", "</think>");
        request.getChatBuilder().addToolsBuilder().setName("add");
        assertThat(limit("x", VOCABULARY).orElseThrow().endTags())
                .containsExactly("\n</think>", "</think>", "<tool_call>");
    }
}
