package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.Problem;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** What coding agents look for in a refusal, to know what to do next. */
class AgentsTest {
    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();

    private static String asking(String field) {
        return "{\"model\":\"%s\",\"stream\":true,\"%s\":[{\"role\":\"user\",\"content\":\"What?\"}]}"
                .formatted(ScriptedPool.NAME, field);
    }

    /** Codex reads this in a stream that has begun. */
    @ParameterizedTest
    @CsvSource({
        "CONTEXT_LENGTH_EXCEEDED, context_length_exceeded",
        "INVALID_REQUEST, invalid_prompt",
        "INTERNAL, server_error"
    })
    void aResponseThatFailsSaysWhatToDo(Problem.Kind kind, String code) {
        fixture.head(
                "a",
                (_, call) -> {
                    call.started();
                    call.token(0, "A");
                    call.out.onNext(Problems.failedEvent(Problem.of(kind, "No."), ""));
                    call.out.onCompleted();
                });
        assertThat(fixture.caller.post("/v1/responses", asking("input")).body())
                .contains("event: response.failed")
                .contains("\"error\":{\"code\":\"%s\"".formatted(code));
    }

    /** Claude Code shortens its chat by the difference. */
    @Test
    void aPromptThatIsTooLongIsMeasuredAsAnthropicDoes() {
        String worker = "The prompt has 600 tokens, and the context holds 512; shorten it.";
        fixture.head(
                "a",
                (_, call) -> {
                    Problem problem = Problem.of(Problem.Kind.CONTEXT_LENGTH_EXCEEDED, worker);
                    call.out.onNext(Problems.failedEvent(problem, ""));
                    call.out.onCompleted();
                });
        assertThat(fixture.caller.post("/v1/messages", asking("messages")).body())
                .contains("\"prompt is too long: 600 tokens > 512 maximum\"");
    }
}
