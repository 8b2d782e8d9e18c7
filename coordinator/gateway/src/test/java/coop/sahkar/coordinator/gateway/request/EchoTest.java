package coop.sahkar.coordinator.gateway.request;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.Caller;
import coop.sahkar.coordinator.gateway.GatewayFixture;
import coop.sahkar.coordinator.gateway.ScriptedHead;
import coop.sahkar.coordinator.gateway.ScriptedPool;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.GenerateRequest;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import tools.jackson.databind.JsonNode;

/** Prompt batches and the {@code echo} parameter of {@code /v1/completions}. */
class EchoTest {
    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final Caller caller = fixture.caller;

    private Caller.Reply complete(String prompt, String more) {
        return caller.post(
                "/v1/completions",
                "{\"model\":\"%s\",\"prompt\":%s%s}".formatted(ScriptedPool.NAME, prompt, more));
    }

    @Test
    void eachPromptGetsAChoice() {
        ScriptedHead head = fixture.head("a", ScriptedHead.replying("A"));
        JsonNode json = complete("[\"x\",[5,6]]", "").json();
        assertThat(json.get("choices")).hasSize(2);
        assertThat(json.at("/usage/prompt_tokens").intValue()).isEqualTo(14);
        assertThat(head.requests)
                .anyMatch(run -> run.getRequest().getPrompt().equals("x"))
                .anyMatch(run ->
                        run.getRequest()
                                .getTokens()
                                .getTokensList()
                                .equals(java.util.List.of(5, 6)));
    }

    @Test
    void echoPrependsThePrompt() {
        fixture.head("a", ScriptedHead.replying(" is", " it"));
        assertThat(
                        complete("\"This\"", ",\"echo\":true")
                                .json()
                                .at("/choices/0/text")
                                .stringValue())
                .isEqualTo("This is it");
        assertThat(complete("\"This\"", ",\"echo\":true,\"stream\":true").frames().getFirst())
                .contains("This is");
    }

    /** One character is one token here, so the prompt has three tokens including BOS. */
    @Test
    void promptLogprobsAreComputedByForcingItsTokens() {
        ScriptedHead head =
                fixture.head(
                        "a",
                        (_, call) -> {
                            call.started();
                            for (int i = 0; i < 3; i++) {
                                call.tokenWithLogprobs(i, "ab!".substring(i, i + 1));
                            }
                            call.finished(FinishReason.FINISH_REASON_LENGTH, 3);
                        });
        JsonNode json = complete("\"ab\"", ",\"echo\":true,\"logprobs\":1,\"max_tokens\":1").json();
        GenerateRequest sent = head.requests.getFirst().getRequest();
        assertThat(sent.getTokens().getTokensList()).containsExactly((int) '^');
        assertThat(sent.getSampling().getForcedList()).containsExactly((int) 'a', (int) 'b');
        assertThat(sent.getMaxTokens()).isEqualTo(3);
        JsonNode logprobs = json.at("/choices/0/logprobs");
        assertThat(json.at("/choices/0/text").stringValue()).isEqualTo("^ab!");
        assertThat(logprobs.get("tokens")).hasSize(4);
        assertThat(logprobs.get("token_logprobs").get(0).isNull()).isTrue();
        assertThat(logprobs.get("token_logprobs").get(1).doubleValue()).isEqualTo(-0.5);
        assertThat(logprobs.get("top_logprobs")).hasSize(4);
        assertThat(json.at("/usage/completion_tokens").intValue()).isEqualTo(1);
        assertThat(json.at("/usage/prompt_tokens").intValue())
                .isEqualTo(ScriptedHead.PROMPT_TOKENS + 2);
    }

    /** Evaluation harnesses do this for many texts at once. */
    @Test
    void zeroMaxTokensReturnsOnlyThePrompt() {
        ScriptedHead head =
                fixture.head(
                        "a",
                        (_, call) -> {
                            call.started();
                            call.tokenWithLogprobs(0, "a");
                            call.tokenWithLogprobs(1, "b");
                            call.finished(FinishReason.FINISH_REASON_LENGTH, 2);
                        });
        JsonNode json =
                complete("[\"ab\",\"ab\"]", ",\"echo\":true,\"logprobs\":1,\"max_tokens\":0")
                        .json();
        assertThat(head.requests.getFirst().getRequest().getMaxTokens()).isEqualTo(2);
        assertThat(json.get("choices")).hasSize(2);
        assertThat(json.at("/choices/1/text").stringValue()).isEqualTo("^ab");
        assertThat(json.at("/choices/1/logprobs/tokens")).hasSize(3);
        assertThat(json.at("/usage/completion_tokens").intValue()).isZero();

        head.setScript(ScriptedHead.replying("A"));
        JsonNode empty = complete("\"This\"", ",\"max_tokens\":0").json();
        assertThat(empty.at("/choices/0/text").stringValue()).isEmpty();
        assertThat(empty.at("/choices/0/finish_reason").stringValue()).isEqualTo("length");
    }

    @Test
    void largeBatchRunsWithBoundedConcurrency() {
        AtomicInteger running = new AtomicInteger();
        AtomicInteger maxRunning = new AtomicInteger();
        fixture.head(
                "a",
                (request, call) -> {
                    maxRunning.accumulateAndGet(running.incrementAndGet(), Math::max);
                    call.started();
                    call.token(0, request.getRequest().getPrompt());
                    running.decrementAndGet();
                    call.finished(FinishReason.FINISH_REASON_STOP, 1);
                });
        String prompts =
                IntStream.range(0, 100)
                        .mapToObj(i -> "\"" + i + "\"")
                        .collect(Collectors.joining(",", "[", "]"));
        JsonNode choices = complete(prompts, "").json().get("choices");
        assertThat(choices).hasSize(100);
        assertThat(choices.get(99).get("text").stringValue()).isEqualTo("99");
        assertThat(maxRunning.get()).isLessThanOrEqualTo(GatewayLimits.MAX_CONCURRENT_RUNS);
    }

    @Test
    void invalidPromptsAreRejected() {
        fixture.head("a", ScriptedHead.replying("A"));
        for (String wrong :
                new String[] {"[]", "5", "[[]]", "[1,\"a\"]", "[[-1]]", "[null]", "[1.5]"}) {
            Caller.Reply reply = complete(wrong, "");
            assertThat(reply.status()).as(wrong).isEqualTo(400);
            assertThat(reply.json().at("/error/param").stringValue()).isEqualTo("prompt");
        }
        assertThat(complete("[\"a\",\"b\"]", ",\"n\":2").status()).isEqualTo(400);
    }
}
