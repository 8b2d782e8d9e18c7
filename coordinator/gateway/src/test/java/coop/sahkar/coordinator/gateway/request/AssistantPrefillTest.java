package coop.sahkar.coordinator.gateway.request;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.Caller;
import coop.sahkar.coordinator.gateway.GatewayFixture;
import coop.sahkar.coordinator.gateway.ScriptedHead;
import coop.sahkar.coordinator.gateway.ScriptedPool;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Assistant prefill: the request supplies the start of the completion. */
class AssistantPrefillTest {
    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final ScriptedHead head = fixture.head("a", ScriptedHead.replying(" is"));

    private Caller.Reply post(String path, String last, String more) {
        return fixture.caller.post(
                path,
                """
                {"model":"%s","max_tokens":9,"stream":false,
                 "messages":[{"role":"user","content":"?"},%s]%s}\
                """
                        .formatted(ScriptedPool.NAME, last, more));
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '\'',
            value = {
                "/v1/messages         |                 |                                  | true",
                "/api/chat            |                 |                                  | true",
                "/api/chat            |                 | ,\"format\":\"json\"             | false",
                "/v1/chat/completions |                 |                                  | false",
                "/v1/chat/completions | ,\"prefix\":true |                                 | true",
                "/v1/chat/completions |                 | ,\"continue_final_message\":true | true",
            })
    void finalAssistantMessageIsContinuedWhenTheRequestIsAPrefill(
            String path, @Nullable String inMessage, @Nullable String more, boolean continued) {
        for (String content : List.of("\"A\"", "[{\"type\":\"text\",\"text\":\"A\"}]")) {
            if (path.startsWith("/api") && content.startsWith("[")) {
                continue; // Ollama's messages have no parts
            }
            Caller.Reply reply =
                    post(
                            path,
                            "{\"role\":\"assistant\",\"content\":%s%s}"
                                    .formatted(content, inMessage == null ? "" : inMessage),
                            more == null ? "" : more);
            assertThat(reply.status()).as(reply.body()).isEqualTo(200);
            assertThat(head.requests.getLast().getRequest().getChat().getContinuesLast())
                    .isEqualTo(continued);
        }
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '\'',
            value = {
                "user      | ''",
                "assistant | ',\"response_format\":{\"type\":\"json_object\"}'",
            })
    void invalidPrefillIsRejected(String role, String more) {
        Caller.Reply reply =
                post(
                        "/v1/chat/completions",
                        "{\"role\":\"%s\",\"content\":\"x\"}".formatted(role),
                        ",\"continue_final_message\":true" + more);
        assertThat(reply.status()).as(reply.body()).isEqualTo(400);
        assertThat(reply.json().at("/error/param").stringValue())
                .isEqualTo("continue_final_message");
    }
}
