package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.completion.CompletionHeaders;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatMessage;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.GenerateRequest;
import java.net.http.HttpRequest;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import tools.jackson.databind.JsonNode;

/** {@code /v1/messages}, as Anthropic's SDKs and Claude Code use it. */
class AnthropicTest {
    private static final String PATH = "/v1/messages";
    private static final String READ =
            """
            {"name":"Read","description":"Reads a file.","input_schema":{"type":"object",
              "properties":{"limit":{"type":"integer"}},"required":["limit"]}}\
            """;
    private static final String CALL =
            "<tool_call>\n{\"name\": \"Read\", \"arguments\": {\"limit\": 5}}\n</tool_call>";

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final Caller caller = fixture.caller;

    private static String body(String more) {
        return """
        {"model":"%s","max_tokens":64,"messages":[{"role":"user","content":"What is a worker?"}]%s}\
        """
                .formatted(ScriptedPool.NAME, more);
    }

    /** Sends a streaming request and asserts that it succeeds. */
    private Caller.Reply stream(String more) {
        Caller.Reply reply = caller.post(PATH + "?beta=true", body(",\"stream\":true" + more));
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        return reply;
    }

    /** The events of a stream, without pings, whose number depends on timing. */
    private static List<JsonNode> parseEvents(Caller.Reply reply) {
        return reply.body()
                .lines()
                .filter(line -> line.startsWith("data: "))
                .map(line -> Caller.JSON.readTree(line.substring("data: ".length())))
                .filter(event -> !event.get("type").stringValue().equals("ping"))
                .toList();
    }

    private static List<String> types(List<JsonNode> events) {
        return events.stream().map(event -> event.get("type").stringValue()).toList();
    }

    private static List<String> transcript(GenerateRequest request) {
        return request.getChat().getMessagesList().stream()
                .map((ChatMessage message) -> message.getRole() + ": " + message.getContent())
                .toList();
    }

    @Test
    void completionIsReturnedAsAMessage() {
        fixture.head("a", ScriptedHead.replying("A ", "worker"));
        Caller.Reply reply = caller.post(PATH, body(""));
        JsonNode json = reply.json();
        assertThat(json.get("type").stringValue()).isEqualTo("message");
        assertThat(json.get("role").stringValue()).isEqualTo("assistant");
        assertThat(json.at("/content/0/type").stringValue()).isEqualTo("text");
        assertThat(json.at("/content/0/text").stringValue()).isEqualTo("A worker");
        assertThat(json.get("stop_reason").stringValue()).isEqualTo("end_turn");
        assertThat(json.get("stop_sequence").isNull()).isTrue();
        assertThat(json.at("/usage/input_tokens").intValue()).isEqualTo(7);
        assertThat(json.at("/usage/output_tokens").intValue()).isEqualTo(2);
        assertThat(reply.header("request-id")).isEqualTo(reply.header("x-request-id"));
    }

    @Test
    void aStreamHasAnthropicsEventsInOrder() {
        fixture.head("a", ScriptedHead.replying("A ", "worker"));
        List<JsonNode> events = parseEvents(stream(""));
        assertThat(types(events))
                .containsExactly(
                        "message_start",
                        "content_block_start",
                        "content_block_delta",
                        "content_block_delta",
                        "content_block_stop",
                        "message_delta",
                        "message_stop");
        assertThat(events.getFirst().at("/message/usage/input_tokens").intValue()).isEqualTo(7);
        assertThat(events.get(2).at("/delta/text").stringValue()).isEqualTo("A ");
        assertThat(events.get(5).at("/delta/stop_reason").stringValue()).isEqualTo("end_turn");
        assertThat(events.get(5).at("/usage/output_tokens").intValue()).isEqualTo(2);
    }

    /** Claude Code concatenates the plugin, server and tool names. */
    @Test
    void aToolMayHaveALongName() {
        String name = "mcp__plugin_" + "x".repeat(40) + "__list_the_files_of_a_folder";
        ScriptedHead head = fixture.head("a", ScriptedHead.replying(CALL.replace("Read", name)));
        String more =
                """
                ,"tools":[%s],"tool_choice":{"type":"tool","name":"Read"},
                "messages":[{"role":"user","content":"Look."},
                 {"role":"assistant","content":[{"type":"tool_use","id":"t","name":"Read","input":{}}]},
                 {"role":"user","content":[{"type":"tool_result","tool_use_id":"t","content":"a"}]}]\
                """
                        .formatted(READ)
                        .replace("\"Read\"", "\"" + name + "\"");
        String body = "{\"model\":\"%s\",\"max_tokens\":64%s}".formatted(ScriptedPool.NAME, more);
        Caller.Reply reply = caller.post(PATH, body);
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        assertThat(reply.json().at("/content/0/name").stringValue()).isEqualTo(name);
        Chat chat = head.requests.getLast().getRequest().getChat();
        assertThat(chat.getTools(0).getName()).isEqualTo(name);
        assertThat(chat.getMessages(1).getCalls(0).getName()).isEqualTo(name);
    }

    @Test
    void toolCallBecomesAToolUseBlock() {
        fixture.head("a", ScriptedHead.replying("I look.", "\n\n" + CALL, "\n\n"));
        String tools =
                ",\"tools\":[" + READ + ",{\"type\":\"web_search_20250305\",\"name\":\"w\"}]";
        Caller.Reply reply = caller.post(PATH, body(tools));
        JsonNode json = reply.json();
        assertThat(json.get("stop_reason").stringValue()).isEqualTo("tool_use");
        assertThat(json.get("content")).hasSize(2);
        assertThat(json.at("/content/1/type").stringValue()).isEqualTo("tool_use");
        assertThat(json.at("/content/1/name").stringValue()).isEqualTo("Read");
        assertThat(json.at("/content/1/input/limit").intValue()).isEqualTo(5);
        assertThat(reply.header(CompletionHeaders.ADJUSTED)).isEqualTo("tools");

        List<JsonNode> events = parseEvents(stream(tools));
        assertThat(types(events))
                .containsSubsequence(
                        "content_block_stop",
                        "content_block_start",
                        "content_block_delta",
                        "content_block_stop",
                        "message_delta");
        String arguments =
                String.join(
                        "",
                        events.stream()
                                .map(event -> event.at("/delta/partial_json").asString(""))
                                .toList());
        assertThat(arguments).isEqualTo("{\"limit\": 5}");
    }

    @Test
    void aTurnOfClaudeCodeReachesTheHeadAsAChat() {
        ScriptedHead head = fixture.head("a", ScriptedHead.replying("Fine"));
        String turns =
                """
                {"model":"%s","max_tokens":32000,"thinking":{"type":"enabled","budget_tokens":31999},
                 "metadata":{"user_id":"u"},"stop_sequences":["END"],"temperature":1,
                 "system":[{"type":"text","text":"x-anthropic-billing-header: cc_version=2.1;"},
                   {"type":"text","text":"Be kind.","cache_control":{"type":"ephemeral"}}],
                 "messages":[{"role":"user","content":[{"type":"text","text":"Read it."}]},
                   {"role":"assistant","content":[{"type":"thinking","thinking":"Hm","signature":"s"},
                     {"type":"text","text":"I do."},
                     {"type":"tool_use","id":"t1","name":"Read","input":{"limit":1}}]},
                   {"role":"user","content":[
                     {"type":"tool_result","tool_use_id":"t1","content":[{"type":"text","text":"A"}]},
                     {"type":"text","text":"What is it?"}]}],
                 "tools":[%s],"tool_choice":{"type":"auto","disable_parallel_tool_use":true}}\
                """
                        .formatted(ScriptedPool.NAME, READ);
        Caller.Reply reply = caller.post(PATH, turns);
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        GenerateRequest sent = head.requests.getFirst().getRequest();
        assertThat(transcript(sent))
                .containsExactly(
                        "system: Be kind.",
                        "user: Read it.",
                        "assistant: I do.",
                        "tool: A",
                        "user: What is it?");
        assertThat(sent.getChat().getMessages(2).getCalls(0).getArguments())
                .isEqualTo("{\"limit\":1}");
        assertThat(sent.getChat().getMessages(2).getThought()).isEqualTo("Hm");
        assertThat(sent.getChat().getMessages(3).getCallId()).isEqualTo("t1");
        assertThat(sent.getStopList()).containsExactly("END");
    }

    @Test
    void stopSequenceIsReported() {
        fixture.head(
                "a",
                (_, call) -> {
                    call.started();
                    call.token(0, "A");
                    call.stopped("END", 1);
                });
        JsonNode json = caller.post(PATH, body(",\"stop_sequences\":[\"END\"]")).json();
        assertThat(json.get("stop_reason").stringValue()).isEqualTo("stop_sequence");
        assertThat(json.get("stop_sequence").stringValue()).isEqualTo("END");
    }

    @Test
    void tokenLimitIsReportedAsMaxTokens() {
        fixture.head(
                "a",
                (_, call) -> {
                    call.started();
                    call.token(0, "A");
                    call.finished(FinishReason.FINISH_REASON_LENGTH, 1);
                });
        assertThat(caller.post(PATH, body("")).json().get("stop_reason").stringValue())
                .isEqualTo("max_tokens");
    }

    @Test
    void tokensAreCounted() {
        fixture.head("a", ScriptedHead.replying("A"));
        Caller.Reply reply = caller.post(PATH + "/count_tokens?beta=true", body(""));
        assertThat(reply.json().get("input_tokens").intValue())
                .isEqualTo("What is a worker?".length());
    }

    @Test
    void aStreamThatBreaksEndsWithAnErrorEvent() {
        fixture.head(
                "a",
                (_, call) -> {
                    call.started();
                    call.token(0, "A");
                    call.failWithoutSpare("a");
                });
        Caller.Reply reply = stream("");
        assertThat(reply.body()).contains("event: error\n");
        assertThat(parseEvents(reply).getLast().at("/error/type").stringValue())
                .isEqualTo("api_error");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '\'',
            value = {
                "{\"model\":\"tiny-Q8_0\",\"messages\":[]}                    | 400 | invalid_request_error | messages",
                "{\"model\":\"no\",\"messages\":[{\"role\":\"user\",\"content\":\"x\"}]}| 404 | not_found_error | model",
                "{\"model\":\"tiny-Q8_0\",\"messages\":[{\"role\":\"user\",\"content\":[{\"type\":\"image\"}]}]}|400|invalid_request_error|messages[0].content[0].source",
                "{\"model\":\"tiny-Q8_0\",\"messages\":[{\"role\":\"king\",\"content\":\"x\"}]}|400|invalid_request_error|messages[0].role",
                "{\"model\":\"tiny-Q8_0\",\"messages\":5}                     | 400 | invalid_request_error | messages",
                "{\"model\":\"tiny-Q8_0\",\"messages\":[5]}                   | 400 | invalid_request_error | messages[0]",
                "{\"model\":\"tiny-Q8_0\",\"max_tokens\":-5,\"messages\":[{\"role\":\"user\",\"content\":\"x\"}]}|400|invalid_request_error|max_tokens",
                "{\"model\":\"tiny-Q8_0\",\"tools\":[5],\"messages\":[{\"role\":\"user\",\"content\":\"x\"}]}|400|invalid_request_error|tools",
                "{\"model\":\"tiny-Q8_0\",\"tool_choice\":{\"type\":\"x\"},\"messages\":[{\"role\":\"user\",\"content\":\"x\"}]}|400|invalid_request_error|tool_choice.type",
                "{\"model\":\"tiny-Q8_0\",\"stop_sequences\":\"x\",\"messages\":[{\"role\":\"user\",\"content\":\"x\"}]}|400|invalid_request_error|stop_sequences",
                "not JSON                                               | 400 | invalid_request_error | JSON",
            })
    void errorsUseAnthropicsFormat(String body, int status, String type, String named) {
        fixture.head("a", ScriptedHead.replying("A"));
        Caller.Reply reply = caller.post(PATH, body);
        assertThat(reply.status()).as(reply.body()).isEqualTo(status);
        assertThat(reply.json().get("type").stringValue()).isEqualTo("error");
        assertThat(reply.json().at("/error/type").stringValue()).isEqualTo(type);
        assertThat(reply.json().at("/error/message").stringValue()).contains(named);
    }

    @Test
    void httpLevelErrorsUseTheFormatOfThePathsApi() {
        HttpRequest get = caller.request(PATH).GET().build();
        assertThat(caller.send(get).json().get("type").stringValue()).isEqualTo("error");
        assertThat(caller.get("/api/chat").json().get("error").isString()).isTrue();
        assertThat(caller.get(PATH + "/batches").json().at("/error/type").stringValue())
                .isEqualTo("not_found_error");
    }
}
