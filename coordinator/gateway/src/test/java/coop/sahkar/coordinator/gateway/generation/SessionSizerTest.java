package coop.sahkar.coordinator.gateway.generation;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.Caller;
import coop.sahkar.coordinator.gateway.GatewayFixture;
import coop.sahkar.coordinator.gateway.ScriptedHead;
import coop.sahkar.coordinator.gateway.ScriptedPool;
import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.RunRequest;
import coop.sahkar.proto.v1.Started;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Chat templates with a long built-in system prompt. One character is one token. */
class SessionSizerTest {
    private static final int QUESTION = "What is a worker?".length();
    private static final int MAX_TOKENS = 20;

    /** Not shared: the gateway caches each model's template size. */
    private final GatewayFixture fixture = new GatewayFixture();

    private final ScriptedHead head = fixture.head("a", this::generate);
    private final List<Integer> reserved = new CopyOnWriteArrayList<>();

    @BeforeEach
    void reserveExactly() {
        fixture.pool.exactTickets = true;
    }

    @AfterEach
    void close() {
        fixture.close();
    }

    /** Like a real head, generates as many tokens as max_tokens and the ticket allow. */
    private void generate(RunRequest run, ScriptedHead.Call call) {
        int requested = fixture.pool.selections.getLast().positions();
        int positions = requested == 0 ? ScriptedPool.CONTEXT_LENGTH : requested;
        int prompt = head.rendered(run.getRequest().getChat()).length();
        reserved.add(positions);
        if (prompt >= positions) {
            Problem problem =
                    Problem.of(
                            Problem.Kind.CONTEXT_LENGTH_EXCEEDED, "the context holds " + positions);
            call.out.onNext(Problems.failedEvent(problem, ""));
            call.out.onCompleted();
            return;
        }
        call.started(Started.newBuilder().setPromptTokens(prompt));
        int tokens = Math.min(run.getRequest().getMaxTokens(), positions - prompt);
        call.out.onNext(
                GenerationEvent.newBuilder()
                        .setDelta(
                                Delta.newBuilder()
                                        .setPosition(prompt)
                                        .addAllTokens(Collections.nCopies(tokens, 1)))
                        .build());
        call.finished(FinishReason.FINISH_REASON_LENGTH, tokens);
    }

    private Caller.Reply sendChat() {
        return fixture.caller.chat(GatewayFixture.chat(",\"max_tokens\":" + MAX_TOKENS));
    }

    /** The estimate of 325 positions cuts the completion at 300, and the prompt at 400. */
    @ParameterizedTest
    @ValueSource(ints = {300, 400})
    void aSmallMaxTokensLeavesRoomForTheTemplate(int template) {
        head.builtInPrompt = "s".repeat(template);
        Caller.Reply reply = sendChat();
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        assertThat(reply.json().at("/usage/completion_tokens").intValue()).isEqualTo(MAX_TOKENS);
        assertThat(reserved).containsExactly(325, template + QUESTION + MAX_TOKENS);

        assertThat(sendChat().json().at("/usage/completion_tokens").intValue())
                .isEqualTo(MAX_TOKENS);
        assertThat(reserved).as("the next request does not start over").hasSize(3);
    }

    @Test
    void aShortTemplateIsNeverMeasured() {
        head.builtInPrompt = "s".repeat(325 - QUESTION - MAX_TOKENS);
        assertThat(sendChat().status()).isEqualTo(200);
        assertThat(reserved).containsExactly(325);
        assertThat(head.tokenized).isEmpty();
    }

    @Test
    void aPromptBeyondTheContextIsRefusedWithTheRealContext() {
        head.builtInPrompt = "s".repeat(600);
        Caller.Reply reply = sendChat();
        assertThat(reply.status()).isEqualTo(400);
        assertThat(reply.body()).contains("the context holds 512");
        assertThat(reserved).containsExactly(325, 512);
    }
}
