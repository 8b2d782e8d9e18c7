package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.completion.CompletionHeaders;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Resolution of model names and aliases. */
class ModelNamesTest {
    @RegisterExtension
    static final GatewayFixture.Shared SERVER =
            new GatewayFixture.Shared(
                    GatewayFixture.OPTIONS.withAliases(
                            Map.of("claude-*", ScriptedPool.NAME, "gpt-5", ScriptedPool.MODEL)));

    private final GatewayFixture fixture = SERVER.get();

    @ParameterizedTest
    @ValueSource(
            strings = {
                ScriptedPool.NAME,
                ScriptedPool.NAME
                        + "@0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef",
                "TINY-q8_0",
                ScriptedPool.NAME + ":latest",
                ScriptedPool.NAME + "@0123456789ab",
                "claude-opus-9",
                "GPT-5"
            })
    void headerNamesTheResolvedModel(String name) {
        fixture.head("a", ScriptedHead.replying("A"));
        String body = GatewayFixture.chat("").replace(ScriptedPool.NAME, name);
        for (String path : new String[] {"/v1/chat/completions", "/v1/messages", "/api/chat"}) {
            Caller.Reply reply = fixture.caller.post(path, body);
            assertThat(reply.status()).as(path + reply.body()).isEqualTo(200);
            assertThat(reply.header(CompletionHeaders.MODEL)).isEqualTo(ScriptedPool.MODEL);
        }
        assertThat(fixture.caller.get("/v1/models/" + name).json().get("full_id").stringValue())
                .isEqualTo(ScriptedPool.MODEL);
    }

    @ParameterizedTest
    @ValueSource(strings = {"gpt-55", "claude", "tiny", ScriptedPool.NAME + "@012", "@"})
    void unknownNameIsNotFound(String name) {
        fixture.head("a", ScriptedHead.replying("A"));
        String body = GatewayFixture.chat("").replace(ScriptedPool.NAME, name);
        assertThat(fixture.caller.get("/v1/models/" + name).status()).isEqualTo(404);
        assertThat(fixture.caller.chat(body).header(CompletionHeaders.MODEL)).isEmpty();
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '\'',
            value = {
                "/v1/chat/completions | \"messages\":[{\"role\":\"user\",\"content\":\"x\"}]",
                "/v1/completions      | \"prompt\":\"x\"",
                "/v1/responses        | \"input\":\"x\",\"model\":null",
                "/v1/messages         | \"max_tokens\":5,\"messages\":[{\"role\":\"user\",\"content\":\"x\"}]",
                "/completion          | \"prompt\":\"x\",\"model\":\"\"",
            })
    void missingModelDefaultsToTheOnlyOne(String path, String body) {
        fixture.head("a", ScriptedHead.replying("A"));
        Caller.Reply reply = fixture.caller.post(path, "{" + body + "}");
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        assertThat(reply.header(CompletionHeaders.MODEL)).isEqualTo(ScriptedPool.MODEL);

        fixture.pool.names = List.of(ScriptedPool.NAME, "other");
        Caller.Reply choice = fixture.caller.post(path, "{" + body + "}");
        assertThat(choice.status()).isEqualTo(400);
        assertThat(choice.body()).contains("name one of: tiny-Q8_0, other.");

        fixture.pool.names = List.of(ScriptedPool.NAME);
        fixture.pool.sunsetAtMillis = 1;
        assertThat(fixture.caller.post(path, "{" + body + "}").body()).contains("no model now");
    }

    @Test
    void modelsAreListedByNamesThatPeopleCanType() {
        assertThat(fixture.caller.get("/v1/models").json().at("/data/0/id").stringValue())
                .isEqualTo(ScriptedPool.NAME);
    }
}
