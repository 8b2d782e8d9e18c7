package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.completion.CompletionHeaders;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.MessageContent;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatMessage;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.http.HttpRequest;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.zip.GZIPOutputStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import tools.jackson.databind.JsonNode;

/**
 * Valid requests in the forms that third-party clients send, which differ from the official SDKs'.
 */
class ClientShapesTest {
    private static final String CHAT = "/v1/chat/completions";
    private static GatewayFixture fixture;
    private static ScriptedHead head;

    @BeforeAll
    static void open() {
        fixture = new GatewayFixture();
        head = fixture.head("a", ScriptedHead.replying("fine"));
    }

    @AfterAll
    static void close() {
        fixture.close();
    }

    private static Chat lastChat() {
        return head.requests.getLast().getRequest().getChat();
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "/v1/chat/completions/",
                "/v1/v1/chat/completions",
                "/chat/completions",
                "/chat/completions?api-version=1",
                "/v1/messages/",
                "/messages",
                "/api/chat/",
                "/v1/api/chat"
            })
    void pathVariantsAreAccepted(String path) {
        Caller.Reply reply = fixture.caller.post(path, GatewayFixture.chat(""));
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        assertThat(reply.body()).contains("fine");
    }

    @Test
    void pathVariantsListModelsAndKeepTheirErrorFormat() {
        for (String path : List.of("/models", "/v1/models/", "/v1/v1/models")) {
            assertThat(fixture.caller.get(path).json().get("data")).as(path).hasSize(1);
        }
        assertThat(fixture.caller.post("/v1/v1/messages", "{}").json().get("type").stringValue())
                .isEqualTo("error");
        assertThat(fixture.caller.post("/v1/api/chat", "{}").json().get("error").isString())
                .isTrue();
    }

    private static Caller.Reply send(byte[] body, String... headers) {
        return fixture.caller.send(
                fixture.caller
                        .request(CHAT)
                        .headers(headers)
                        .POST(HttpRequest.BodyPublishers.ofByteArray(body))
                        .build());
    }

    @Test
    void bodyMayBeGzipped() throws IOException {
        byte[] plain = GatewayFixture.chat("").getBytes(StandardCharsets.UTF_8);
        ByteArrayOutputStream compressed = new ByteArrayOutputStream();
        try (GZIPOutputStream gzip = new GZIPOutputStream(compressed)) {
            gzip.write(plain);
        }
        String encoding = "content-encoding";
        assertThat(send(compressed.toByteArray(), encoding, "gzip").status()).isEqualTo(200);
        assertThat(send(plain, encoding, "identity").status()).isEqualTo(200);
        assertThat(send(plain, encoding, "gzip").status()).isEqualTo(400);
        assertThat(send(plain, encoding, "br").status()).isEqualTo(415);
    }

    @Test
    void sizeLimitAppliesAfterDecompression() throws IOException {
        ByteArrayOutputStream compressed = new ByteArrayOutputStream();
        try (GZIPOutputStream gzip = new GZIPOutputStream(compressed)) {
            byte[] blanks = " ".repeat(1 << 20).getBytes(StandardCharsets.UTF_8);
            for (int i = 0; i <= GatewayLimits.MAX_REQUEST_BYTES >> 20; i++) {
                gzip.write(blanks);
            }
        }
        Caller.Reply reply = send(compressed.toByteArray(), "content-encoding", "gzip");
        assertThat(reply.status()).isEqualTo(413);
        assertThat(reply.json().at("/error/message").isString()).isTrue();
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "application/json; charset=utf-8",
                "application/json;charset=UTF8",
                "application/vnd.api+json"
            })
    void bodyMayHaveAByteOrderMarkAndACharset(String type) {
        byte[] body = ("\uFEFF" + GatewayFixture.chat("")).getBytes(StandardCharsets.UTF_8);
        assertThat(send(body, "content-type", type).status()).isEqualTo(200);
    }

    /** Columns: a message that follows a user message, and the content that reaches the model. */
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '\'',
            value = {
                "{\"role\":\"assistant\",\"content\":null}                                          | ''",
                "{\"role\":\"assistant\",\"content\":[{\"type\":\"refusal\",\"refusal\":\"No.\"}]}      | No.",
                "{\"role\":\"assistant\",\"content\":[{\"type\":\"thinking\",\"thinking\":\"Hm\"},{\"type\":\"text\",\"text\":\"Yes\"}]}|Yes",
                "{\"role\":\"user\",\"content\":[{\"type\":\"input_text\",\"text\":\"Well?\"}]}         | Well?",
                "{\"role\":\"user\",\"content\":[]}                                                 | ''",
                "{\"role\":\"developer\",\"content\":\"Be kind.\",\"name\":\"x\",\"cache_control\":{}}    | x: Be kind.",
            })
    void messageMayHaveContentFromOtherProviders(String message, String expected) {
        String body =
                "{\"model\":\"%s\",\"messages\":[{\"role\":\"user\",\"content\":\"?\"},%s]}"
                        .formatted(ScriptedPool.NAME, message);
        Caller.Reply reply = fixture.caller.chat(body);
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        assertThat(lastChat().getMessages(1).getContent()).isEqualTo(expected);
    }

    /** A tool result that contains an image, in each API's format. */
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '\'',
            value = {
                """
                /v1/chat/completions|messages|{"role":"assistant","tool_calls":[{"id":"c","type":"function",\
                "function":{"name":"look","arguments":"{}"}}]},{"role":"tool","tool_call_id":"c","content":\
                [{"type":"text","text":"Here:"},{"type":"image_url","image_url":{"url":"data:x"}}]}\
                """,
                """
                /v1/messages|messages|{"role":"assistant","content":[{"type":"tool_use","id":"c","name":"look",\
                "input":{}}]},{"role":"user","content":[{"type":"tool_result","tool_use_id":"c","content":\
                [{"type":"text","text":"Here:"},{"type":"image","source":{"type":"base64"}}]}]}\
                """,
                """
                /v1/responses|input|{"type":"function_call","call_id":"c","name":"look","arguments":""},\
                {"type":"function_call_output","call_id":"c","output":[{"type":"input_text","text":"Here:"},\
                {"type":"input_image","image_url":"data:x"}]}\
                """
            })
    void imageInAToolResultBecomesAPlaceholder(String path, String field, String turn) {
        Caller.Reply reply =
                fixture.caller.post(
                        path,
                        "{\"model\":\"%s\",\"%s\":[{\"role\":\"user\",\"content\":\"Look.\"},%s]}"
                                .formatted(ScriptedPool.NAME, field, turn));
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        assertThat(reply.header(CompletionHeaders.ADJUSTED)).isEqualTo(field);
        ChatMessage message = lastChat().getMessages(2);
        assertThat(message.getRole()).isEqualTo("tool");
        assertThat(message.getContent()).isEqualTo("Here:\n" + MessageContent.PLACEHOLDER);
    }

    @Test
    void historyMayHaveAnotherProvidersServerTools() {
        String anthropic =
                """
                {"model":"%s","max_tokens":9,"messages":[{"role":"user","content":"Look it up."},
                 {"role":"assistant","content":[
                  {"type":"server_tool_use","id":"s","name":"web_search","input":{}},
                  {"type":"web_search_tool_result","tool_use_id":"s","content":[]},
                  {"type":"thinking","thinking":"","signature":"s"},
                  {"type":"text","text":"Found."}]},{"role":"user","content":"And?"}]}\
                """;
        String responses =
                """
                {"model":"%s","input":[{"role":"user","content":"Look it up."},
                 {"type":"web_search_call","id":"s","status":"completed"},
                 {"type":"message","role":"assistant","content":[{"type":"output_text","text":"Found."}]},
                 {"role":"user","content":"And?"}]}\
                """;
        for (String path : List.of("/v1/messages", "/v1/responses")) {
            String body = path.endsWith("messages") ? anthropic : responses;
            Caller.Reply reply = fixture.caller.post(path, body.formatted(ScriptedPool.NAME));
            assertThat(reply.status()).as(reply.body()).isEqualTo(200);
            assertThat(reply.header(CompletionHeaders.ADJUSTED)).isIn("messages", "input");
            assertThat(lastChat().getMessagesList())
                    .extracting(ChatMessage::getContent)
                    .containsExactly("Look it up.", "Found.", "And?");
        }
    }

    /** Claude Code searches for tools that it has not yet offered to the model. */
    @Test
    void toolReferenceBecomesTheToolName() {
        String turns =
                """
                {"model":"%s","max_tokens":9,"messages":[{"role":"user","content":"Buy it."},
                 {"role":"assistant","content":[{"type":"tool_use","id":"t","name":"find","input":{}}]},
                 {"role":"user","content":[{"type":"tool_result","tool_use_id":"t","content":[
                  {"type":"tool_reference","tool_name":"buy"}]}]}]}\
                """
                        .formatted(ScriptedPool.NAME);
        Caller.Reply reply = fixture.caller.post("/v1/messages", turns);
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        assertThat(lastChat().getMessages(2).getContent()).isEqualTo("buy");
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "\"id\":null,", "\"id\":\"\","})
    void callsWithoutIdsAreMatchedToResultsInOrder(String id) {
        String call = "{%s\"type\":\"function\",\"function\":{\"name\":\"%s\"}}";
        String messages =
                "{\"role\":\"assistant\",\"tool_calls\":[%s,%s]},"
                                .formatted(call.formatted(id, "f"), call.formatted(id, "g"))
                        + "{\"role\":\"tool\",\"content\":\"of f\"},"
                        + "{\"role\":\"tool\",\"tool_call_id\":\"\",\"content\":\"of g\"}";
        Caller.Reply reply = fixture.caller.post(CHAT, "{\"messages\":[%s]}".formatted(messages));
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        ChatMessage calls = lastChat().getMessages(0);
        assertThat(calls.getCalls(0).getId()).hasSize(9);
        assertThat(calls.getCalls(0).getId()).isEqualTo(lastChat().getMessages(1).getCallId());
        assertThat(calls.getCalls(1).getId()).isEqualTo(lastChat().getMessages(2).getCallId());
        assertThat(calls.getCalls(0).getId()).isNotEqualTo(calls.getCalls(1).getId());
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '\'',
            value = {
                "/v1/chat/completions | messages | {\"type\":\"file\",\"file\":{%s}}",
                "/v1/responses        | input    | {\"type\":\"input_file\",%s}"
            })
    void textFilesAreRead(String path, String field, String part) {
        String body = "{\"%s\":[{\"role\":\"user\",\"content\":[%s]}]}".formatted(field, part);
        String file = "\"filename\":\"a.csv\",\"file_data\":\"data:text/csv;base64,%s\"";
        Caller.Reply reply =
                fixture.caller.post(path, body.formatted(file.formatted("YSxiCjEsMgo=")));
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        assertThat(lastChat().getMessages(0).getContent()).isEqualTo("a.csv:\na,b\n1,2\n");
        for (String noText : new String[] {"JVBERi0xLjQ=", "AAEC", "/w==", "?"}) {
            Caller.Reply refused =
                    fixture.caller.post(path, body.formatted(file.formatted(noText)));
            assertThat(refused.status()).as(noText).isEqualTo(400);
            assertThat(refused.body()).contains("must be text, an image or a text file");
        }
    }

    @Test
    void ollamaChatMayBeginWithAToolResult() {
        JsonNode json =
                fixture.caller
                        .post(
                                "/api/chat",
                                """
                                {"model":"%s","stream":false,"messages":[
                                 {"role":"tool","tool_name":"now","content":"Nine."},
                                 {"role":"assistant","thinking":"Hm"},{"role":"user","content":"So?"}]}\
                                """
                                        .formatted(ScriptedPool.NAME))
                        .json();
        assertThat(json.at("/message/content").stringValue()).isEqualTo("fine");
        assertThat(lastChat().getMessages(0).getCalls(0).getName()).isEqualTo("now");
        assertThat(lastChat().getMessages(2).getThought()).isEqualTo("Hm");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '\'',
            value = {
                "{\"type\":\"json_object\",\"schema\":{\"const\":5}}",
                "{\"type\":\"json_schema\",\"schema\":{\"const\":5}}",
                "{\"type\":\"json_schema\",\"json_schema\":{\"schema\":{\"const\":5}}}"
            })
    void schemaIsAcceptedWhereOtherServersExpectIt(String format) {
        fixture.caller.chat(GatewayFixture.chat(",\"response_format\":" + format));
        assertThat(head.requests.getLast().getRequest().getSampling().getGrammar())
                .contains("\"5\"");
    }
}
