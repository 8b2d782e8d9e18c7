package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.proto.Problem;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests the error codes and messages that coding agents match to decide what to do next. */
class AgentErrorsTest {
    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();

    private static String requestBody(String field) {
        return "{\"model\":\"%s\",\"stream\":true,\"%s\":[{\"role\":\"user\",\"content\":\"What?\"}]}"
                .formatted(ScriptedPool.NAME, field);
    }

    /** Codex reads the error code from a stream that has already started. */
    @ParameterizedTest
    @CsvSource({
        "CONTEXT_LENGTH_EXCEEDED, context_length_exceeded",
        "INVALID_REQUEST, invalid_prompt",
        "INTERNAL, server_error"
    })
    void failedResponseCarriesAnErrorCode(Problem.Kind kind, String code) {
        fixture.head(
                "a",
                (_, call) -> {
                    call.started();
                    call.token(0, "A");
                    call.out.onNext(Problems.failedEvent(Problem.of(kind, "No."), ""));
                    call.out.onCompleted();
                });
        assertThat(fixture.caller.post("/v1/responses", requestBody("input")).body())
                .contains("event: response.failed")
                .contains("\"error\":{\"code\":\"%s\"".formatted(code));
    }

    /** Claude Code shortens its chat by the difference. */
    @Test
    void contextOverflowUsesAnthropicsWording() {
        String workerMessage = "The prompt has 600 tokens, and the context holds 512; shorten it.";
        fixture.head(
                "a",
                (_, call) -> {
                    Problem problem =
                            Problem.of(Problem.Kind.CONTEXT_LENGTH_EXCEEDED, workerMessage);
                    call.out.onNext(Problems.failedEvent(problem, ""));
                    call.out.onCompleted();
                });
        assertThat(fixture.caller.post("/v1/messages", requestBody("messages")).body())
                .contains("\"prompt is too long: 600 tokens > 512 maximum\"");
    }
}
