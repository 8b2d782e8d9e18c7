package coop.sahkar.coordinator.gateway.responses;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.Caller;
import coop.sahkar.coordinator.gateway.GatewayFixture;
import coop.sahkar.coordinator.gateway.ScriptedHead;
import coop.sahkar.coordinator.gateway.ScriptedPool;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatMessage;
import coop.sahkar.proto.v1.FinishReason;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import tools.jackson.databind.JsonNode;

/** Tool calling in {@code /v1/responses}. */
public class ResponseToolsTest {
    private static final String PATH = "/v1/responses";
    private static final String TOOLS =
            ",\"tools\":[{\"type\":\"function\",\"name\":\"add\",\"description\":\"Adds.\","
                    + "\"parameters\":{\"type\":\"object\",\"properties\":{\"a\":{\"type\":\"integer\"}}},\"strict\":true}]";

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final Caller caller = fixture.caller;

    private static String body(String input, String more) {
        return "{\"model\":\"%s\",\"input\":%s%s}".formatted(ScriptedPool.NAME, input, more);
    }

    private static ScriptedHead.Script calling() {
        return ScriptedHead.replying(
                "I ",
                "add.\n<tool_call>{\"name\": \"add\", \"arg",
                "uments\": {\"a\"",
                ": 1}}</tool_call>\n",
                "<tool_call>{\"name\": \"add\", \"arguments\": {}}</tool_call>\n");
    }

    @Test
    void callsAreItemsOfTheirOwn() {
        ScriptedHead head = fixture.head("a", calling());
        JsonNode json = caller.post(PATH, body("\"Add.\"", TOOLS)).json();
        assertThat(types(json.get("output")))
                .containsExactly("message", "function_call", "function_call");
        assertThat(json.at("/output/0/content/0/text")).hasToString("\"I add.\"");
        JsonNode call = json.at("/output/1");
        assertThat(call.get("name")).hasToString("\"add\"");
        assertThat(call.get("arguments").stringValue()).isEqualTo("{\"a\": 1}");
        assertThat(call.get("status")).hasToString("\"completed\"");
        assertThat(call.get("call_id")).isNotEqualTo(json.at("/output/2/call_id"));
        assertThat(json.at("/tools/0/name")).hasToString("\"add\"");
        Chat chat = head.requests.getFirst().getRequest().getChat();
        assertThat(chat.getTools(0).getName()).isEqualTo("add");
        assertThat(chat.getTools(0).getDescription()).isEqualTo("Adds.");
        assertThat(chat.getTools(0).getParameters()).contains("\"integer\"");
    }

    private static List<String> types(JsonNode items) {
        return items.valueStream().map(item -> item.get("type").stringValue()).toList();
    }

    /** The events of a stream, without keep-alives, whose number depends on timing. */
    public static List<JsonNode> parseEvents(String stream) {
        return stream.lines()
                .filter(line -> line.startsWith("data: "))
                .map(line -> Caller.JSON.readTree(line.substring(6)))
                .filter(event -> !event.get("type").stringValue().equals("response.in_progress"))
                .toList();
    }

    @Test
    void aCallIsStreamedAsEvents() {
        fixture.head("a", calling());
        List<JsonNode> events =
                parseEvents(caller.post(PATH, body("\"Add.\"", TOOLS + ",\"stream\":true")).body());
        assertThat(types(Caller.JSON.valueToTree(events)))
                .containsExactly(
                        "response.created",
                        "response.output_item.added",
                        "response.content_part.added",
                        "response.output_text.delta",
                        "response.output_text.delta",
                        "response.output_text.done",
                        "response.content_part.done",
                        "response.output_item.done",
                        "response.output_item.added",
                        "response.function_call_arguments.delta",
                        "response.function_call_arguments.delta",
                        "response.function_call_arguments.done",
                        "response.output_item.done",
                        "response.output_item.added",
                        "response.function_call_arguments.delta",
                        "response.function_call_arguments.done",
                        "response.output_item.done",
                        "response.completed");
        StringBuilder arguments = new StringBuilder();
        for (JsonNode event : events) {
            if (event.path("output_index").asInt(0) == 1) {
                arguments.append(event.path("delta").asString(""));
                assertThat(event.path("item_id").asString("fc_")).startsWith("fc_");
            }
        }
        assertThat(arguments).hasToString("{\"a\": 1}");
        assertThat(events.get(11).get("arguments").stringValue()).isEqualTo("{\"a\": 1}");
        assertThat(events.get(12).at("/item/status")).hasToString("\"completed\"");
        assertThat(events.get(12).at("/output_index").intValue()).isEqualTo(1);
    }

    @Test
    void toolResultContinuesTheStoredResponse() {
        ScriptedHead head = fixture.head("a", calling());
        JsonNode first = caller.post(PATH, body("\"Add.\"", TOOLS)).json();
        String output =
                "[{\"type\":\"function_call_output\",\"call_id\":%s,\"output\":\"3\"}]"
                        .formatted(first.at("/output/1/call_id"));
        String before = ",\"previous_response_id\":" + first.get("id");
        assertThat(caller.post(PATH, body(output, before)).status()).isEqualTo(200);
        List<ChatMessage> messages = head.requests.get(1).getRequest().getChat().getMessagesList();
        assertThat(messages)
                .extracting(ChatMessage::getRole)
                .containsExactly("user", "assistant", "tool");
        assertThat(messages.get(1).getContent()).isEqualTo("I add.");
        assertThat(messages.get(1).getCallsList()).hasSize(2);
        assertThat(messages.get(1).getCalls(0).getArguments()).isEqualTo("{\"a\": 1}");
        assertThat(messages.get(2).getCallId()).isEqualTo(messages.get(1).getCalls(0).getId());
        assertThat(messages.get(2).getContent()).isEqualTo("3");
    }

    @Test
    void callsCanBeSentBackAsInput() {
        ScriptedHead head = fixture.head("a", ScriptedHead.replying("Three."));
        String input =
                """
                [{"role":"user","content":"Add."},\
                {"type":"function_call","id":"fc_1","call_id":"c1","name":"add","arguments":"{}"},\
                {"type":"function_call","call_id":"c2","name":"add","arguments":"{}","status":"completed"},\
                {"type":"function_call_output","call_id":"c1","output":[{"type":"input_text","text":"3"}]},\
                {"type":"function_call_output","call_id":"c2","output":{"sum":4}}]\
                """;
        JsonNode json = caller.post(PATH, body(input, TOOLS)).json();
        assertThat(types(json.get("output"))).containsExactly("message");
        List<ChatMessage> messages =
                head.requests.getFirst().getRequest().getChat().getMessagesList();
        assertThat(messages)
                .extracting(ChatMessage::getRole)
                .containsExactly("user", "assistant", "tool", "tool");
        assertThat(messages.get(1).getCallsList()).hasSize(2);
        assertThat(messages.get(2).getContent()).isEqualTo("3");
        assertThat(messages.get(3).getContent()).isEqualTo("{\"sum\":4}");
    }

    /** Codex groups its tools in namespaces. */
    @Test
    void functionsOfANamespaceAreCalledByBothNames() {
        ScriptedHead head = fixture.head("a", calling());
        String tools =
                """
                ,"tools":[{"type":"namespace","name":"math","tools":[{"type":"function","name":"add"}]},
                 {"type":"namespace","name":"files","tools":[{"type":"function","name":"add"}]}]\
                """;
        JsonNode call = caller.post(PATH, body("\"Add.\"", tools)).json().at("/output/1");
        assertThat(call.get("name")).hasToString("\"add\"");
        assertThat(call.get("namespace")).hasToString("\"math\"");
        String back =
                """
                [{"role":"user","content":"Add."},{"type":"function_call","call_id":"c","name":"add",
                 "namespace":"files","arguments":"{}"},
                 {"type":"function_call_output","call_id":"c","output":"3"}]\
                """;
        assertThat(caller.post(PATH, body(back, tools)).status()).isEqualTo(200);
        Chat chat = head.requests.getLast().getRequest().getChat();
        assertThat(chat.getToolsList())
                .extracting(tool -> tool.getName())
                .containsExactly("add", "files__add");
        assertThat(chat.getMessages(1).getCalls(0).getName()).isEqualTo("files__add");
    }

    @Test
    void otherToolTypesBecomeFunctionCalls() {
        ScriptedHead head = fixture.head("a", ScriptedHead.replying("Fine"));
        String input =
                """
                [{"role":"user","content":"Mend it."},
                 {"type":"custom_tool_call","call_id":"c","name":"apply_patch","input":"*** Begin"},
                 {"type":"custom_tool_call_output","call_id":"c","output":"Done"},
                 {"type":"local_shell_call","call_id":"d","action":{"type":"exec","command":["ls"]}},
                 {"type":"local_shell_call_output","call_id":"d","output":"a"}]\
                """;
        Caller.Reply reply = caller.post(PATH, body(input, ""));
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        List<ChatMessage> messages =
                head.requests.getLast().getRequest().getChat().getMessagesList();
        assertThat(messages.get(1).getCalls(0).getArguments())
                .isEqualTo("{\"input\":\"*** Begin\"}");
        assertThat(messages.get(2).getContent()).isEqualTo("Done");
        assertThat(messages.get(3).getCalls(0).getName()).isEqualTo("local_shell");
        assertThat(messages.get(3).getCalls(0).getArguments()).contains("\"ls\"");
    }

    @Test
    void toolChoiceCanForceACall() {
        ScriptedHead head = fixture.head("a", calling());
        for (String choice : List.of("\"required\"", "{\"type\":\"function\",\"name\":\"add\"}")) {
            caller.post(
                    PATH,
                    body(
                            "\"Add.\"",
                            TOOLS + ",\"parallel_tool_calls\":false,\"tool_choice\":" + choice));
        }
        assertThat(head.requests)
                .hasSize(2)
                .allMatch(run -> run.getRequest().getSampling().getGrammar().contains("add"));
    }

    @Test
    void onlySomeToolsMayBeAllowed() {
        ScriptedHead head = fixture.head("a", calling());
        String allowed =
                ",\"tool_choice\":{\"type\":\"allowed_tools\",\"mode\":\"%s\",\"tools\":[{\"type\":\"web_search\"}%s]}";
        String add = ",{\"type\":\"function\",\"name\":\"add\"}";
        caller.post(PATH, body("\"Add.\"", TOOLS + allowed.formatted("required", add)));
        caller.post(PATH, body("\"Add.\"", TOOLS + allowed.formatted("auto", "")));
        assertThat(head.requests)
                .extracting(run -> run.getRequest().getChat().getToolsCount())
                .containsExactly(1, 0);
    }

    @Test
    void aCallThatRanOutOfTokensIsIncomplete() {
        fixture.head(
                "a",
                (_, call) -> {
                    call.started();
                    call.token(0, "<tool_call>{\"name\":\"add\",\"arguments\":{\"a\":");
                    call.finished(FinishReason.FINISH_REASON_LENGTH, 1);
                });
        JsonNode json = caller.post(PATH, body("\"Add.\"", TOOLS)).json();
        assertThat(json.get("status")).hasToString("\"incomplete\"");
        assertThat(json.at("/output/0/status")).hasToString("\"incomplete\"");
        assertThat(json.at("/output/0/arguments").stringValue()).isEqualTo("{\"a\":");
    }
}
