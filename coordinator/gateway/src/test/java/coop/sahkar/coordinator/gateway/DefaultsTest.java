package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.completion.CompletionHeaders;
import coop.sahkar.proto.v1.GenerateRequest;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import tools.jackson.databind.JsonNode;

/** Fields that clients send by default must not cause errors. */
class DefaultsTest {
    private static final String RESPONSES = "/v1/responses";

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final Caller caller = fixture.caller;
    private final ScriptedHead head = fixture.head("a", ScriptedHead.replying("Fine"));

    private GenerateRequest lastRequest() {
        return head.requests.getLast().getRequest();
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '\'',
            value = {
                "\"max_tokens\":32000               | max_tokens",
                "\"max_completion_tokens\":32000    | max_tokens",
                "\"reasoning_effort\":\"high\"      | reasoning_effort",
                "\"verbosity\":\"low\",\"store\":true | verbosity, store",
                "\"service_tier\":\"priority\"      | service_tier",
                "\"tools\":[{\"type\":\"custom\",\"custom\":{\"name\":\"apply_patch\"}}] | tools",
                "\"max_tokens\":-1                  | ''",
                "\"max_tokens\":null,\"seed\":null  | ''",
            })
    void adjustedFieldsAreReportedInAHeader(String field, String adjusted) {
        Caller.Reply reply = caller.chat(GatewayFixture.chat("," + field));
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        assertThat(reply.header(CompletionHeaders.ADJUSTED)).isEqualTo(adjusted);
    }

    @Test
    void maxTokensIsCappedAtTheContextLength() {
        caller.chat(GatewayFixture.chat(",\"max_tokens\":32000"));
        assertThat(lastRequest().getMaxTokens())
                .isEqualTo(fixture.pool.contextLength(ScriptedPool.MODEL));
    }

    @Test
    void seedMinusOneMeansRandom() {
        caller.chat(GatewayFixture.chat(",\"seed\":-1"));
        long first = lastRequest().getSampling().getSeed();
        caller.chat(GatewayFixture.chat(",\"seed\":-1"));
        assertThat(lastRequest().getSampling().getSeed()).isNotEqualTo(first).isNotEqualTo(-1);
    }

    /** Pydantic emits {@code uniqueItems} for sets; Ollama, vLLM and llama-server accept it. */
    @Test
    void schemaIsRelaxedUnlessStrict() {
        String schema =
                "{\"type\":\"object\",\"required\":[\"a\"],\"properties\":{\"a\":{\"type\":\"array\",\"items\":{\"type\":\"boolean\"},\"uniqueItems\":true}}}";
        String format =
                ",\"response_format\":{\"type\":\"json_schema\",\"json_schema\":{\"name\":\"n\",\"strict\":%s,\"schema\":%s}}";
        Caller.Reply reply = caller.chat(GatewayFixture.chat(format.formatted("false", schema)));
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        assertThat(reply.header(CompletionHeaders.ADJUSTED)).isEqualTo("response_format");
        assertThat(lastRequest().getSampling().getGrammar()).contains("\\\"a\\\"", "boolean");
        Caller.Reply ofResponses =
                caller.post(
                        RESPONSES,
                        "{\"model\":\"%s\",\"input\":\"x\",\"text\":{\"format\":{\"type\":\"json_schema\",\"name\":\"n\",\"schema\":%s}}}"
                                .formatted(ScriptedPool.NAME, schema));
        assertThat(ofResponses.header(CompletionHeaders.ADJUSTED)).isEqualTo("text");
        assertThat(caller.chat(GatewayFixture.chat(format.formatted("true", schema))).status())
                .isEqualTo(400);
    }

    /** Image generation front ends send unsigned 64-bit seeds. */
    @Test
    void seedsMayUseAllBits() {
        Caller.Reply reply =
                caller.chat(GatewayFixture.chat(",\"seed\":" + Long.toUnsignedString(-5)));
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        assertThat(lastRequest().getSampling().getSeed()).isEqualTo(-5);
    }

    @Test
    void emptyStopSequencesAreIgnored() {
        for (String stop : List.of("\"\"", "[\"\"]", "[\"\",\"END\"]")) {
            Caller.Reply reply = caller.chat(GatewayFixture.chat(",\"stop\":" + stop));
            assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        }
        assertThat(lastRequest().getStopList()).containsExactly("END");
        assertThat(head.requests.getFirst().getRequest().getStopList()).isEmpty();
    }

    /** Go clients omit empty fields. */
    @Test
    void assistantMessageMayOmitContent() {
        Caller.Reply reply =
                caller.chat(
                        "{\"model\":\"%s\",\"messages\":[{\"role\":\"user\",\"content\":\"?\"},{\"role\":\"assistant\"},{\"role\":\"user\",\"content\":\"!\"}]}"
                                .formatted(ScriptedPool.NAME));
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        assertThat(lastRequest().getChat().getMessages(1).getContent()).isEmpty();
    }

    /** The history comes from another model, which was offered custom tools. */
    @Test
    void customToolCallsReachTheModel() {
        Caller.Reply reply =
                caller.chat(
                        """
                        {"model":"%s","messages":[{"role":"user","content":"Mend it."},
                         {"role":"assistant","tool_calls":[{"id":"c","type":"custom",
                           "custom":{"name":"apply_patch","input":"*** Begin"}}]},
                         {"role":"tool","tool_call_id":"c","content":"Done"}]}\
                        """
                                .formatted(ScriptedPool.NAME));
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        assertThat(lastRequest().getChat().getMessages(1).getCalls(0).getArguments())
                .isEqualTo("{\"input\":\"*** Begin\"}");
    }

    @Test
    void toolCallsMayHaveEmptyArgumentsAndRepeatedIds() {
        String turn =
                """
                {"role":"assistant","tool_calls":[{"id":"call_0","type":"function",
                  "function":{"name":"now","arguments":""}}]},
                {"role":"tool","tool_call_id":"call_0","content":"Nine."}\
                """;
        Caller.Reply reply =
                caller.chat(
                        "{\"model\":\"%s\",\"messages\":[{\"role\":\"user\",\"content\":\"?\"},%s,%s]}"
                                .formatted(ScriptedPool.NAME, turn, turn));
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        assertThat(lastRequest().getChat().getMessages(3).getCalls(0).getArguments())
                .isEqualTo("{}");
    }

    @Test
    void unsupportedToolsAndReasoningAreIgnored() {
        Caller.Reply reply =
                caller.post(
                        RESPONSES,
                        """
                        {"model":"%s","store":false,"reasoning":{"effort":"medium"},
                         "include":["reasoning.encrypted_content"],"text":{"verbosity":"low"},
                         "input":[{"role":"user","content":"Hello"},{"type":"reasoning","summary":[]}],
                         "tools":[{"type":"web_search"},{"type":"custom","name":"patch"},
                           {"type":"namespace","name":"files","tools":[{"type":"function","name":"read"}]},
                           {"type":"function","name":"run"}]}\
                        """
                                .formatted(ScriptedPool.NAME));
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        assertThat(reply.header(CompletionHeaders.ADJUSTED))
                .isEqualTo("reasoning, text.verbosity, tools");
        assertThat(lastRequest().getChat().getToolsList())
                .extracting(tool -> tool.getName())
                .containsExactly("read", "run");
    }

    @Test
    void earlierItemMayBeReferencedById() {
        JsonNode first =
                caller.post(
                                RESPONSES,
                                "{\"model\":\"%s\",\"input\":\"Hello\"}"
                                        .formatted(ScriptedPool.NAME))
                        .json();
        String next =
                "{\"model\":\"%s\",\"input\":[{\"type\":\"item_reference\",\"id\":\"%s\"},"
                        + "{\"role\":\"user\",\"content\":\"And you?\"}]}";
        String id = first.at("/output/0/id").stringValue();
        assertThat(caller.post(RESPONSES, next.formatted(ScriptedPool.NAME, id)).status())
                .isEqualTo(200);
        assertThat(lastRequest().getChat().getMessages(0).getContent()).isEqualTo("Fine");
        Caller.Reply expired = caller.post(RESPONSES, next.formatted(ScriptedPool.NAME, "msg_0"));
        assertThat(expired.header(CompletionHeaders.ADJUSTED)).isEqualTo("input");
        assertThat(lastRequest().getChat().getMessages(0).getContent()).isEqualTo("And you?");
        Caller.Reply gone =
                caller.post(
                        RESPONSES, "{\"input\":[{\"type\":\"item_reference\",\"id\":\"msg_0\"}]}");
        assertThat(gone.status()).isEqualTo(404);
        assertThat(gone.body()).contains("msg_0");
    }

    /** The harness otherwise uses only {@code /tokenize} and {@code /v1/completions}. */
    @Test
    void anEvaluationHarnessFindsATokenizer() {
        assertThat(caller.get("/tokenizer_info").json().isObject()).isTrue();
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
                    0        | unload
                    0.0      | unload
                    "0"      | unload
                    "0s"     | unload
                    "0h0m0s" | unload
                    "0.0ms"  | unload
                    "10s"    | load
                    "0.5s"   | load
                    -1       | load
                    null     | load
                    """)
    void ollamaUnloadsWhenKeepAliveIsZero(String keepAlive, String reason) {
        String body = "{\"model\":\"%s\",\"keep_alive\":%s".formatted(ScriptedPool.NAME, keepAlive);
        assertThat(
                        List.of(
                                caller.post("/api/generate", body + "}"),
                                caller.post("/api/chat", body + ",\"messages\":[]}"),
                                caller.post(
                                        "/api/generate",
                                        body + ",\"prompt\":\"?\",\"stream\":false}")))
                .extracting(reply -> reply.json().get("done_reason").stringValue())
                .containsExactly(reason, reason, "stop");
    }

    @Test
    void ollamaDiscoveryEndpointsWork() {
        assertThat(caller.get("/api/version").json().get("version").stringValue())
                .isGreaterThanOrEqualTo("0.1");
        String name = caller.get("/api/tags").json().at("/models/0/name").stringValue();
        assertThat(name).isEqualTo(ScriptedPool.NAME + ":latest");
        assertThat(caller.get("/api/ps").json().at("/models/0/name").stringValue()).isEqualTo(name);
        String chat = GatewayFixture.chat("").replace(ScriptedPool.NAME, name);
        assertThat(caller.chat(chat).status()).isEqualTo(200);
        assertThat(caller.post("/api/chat", chat).status()).isEqualTo(200);
        Caller.Reply pull = caller.post("/api/pull", "{\"name\":\"x\"}");
        assertThat(pull.status()).isEqualTo(404);
        assertThat(pull.json().get("error").stringValue()).contains("/api/tags");
        Caller.Reply here = caller.post("/api/pull", "{\"model\":\"%s\"}".formatted(name));
        assertThat(here.status()).isEqualTo(400);
        assertThat(here.json().get("error").stringValue()).contains(ScriptedPool.NAME, "run it");
    }
}
