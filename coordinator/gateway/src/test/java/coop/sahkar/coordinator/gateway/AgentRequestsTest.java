package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.Limits;
import coop.sahkar.proto.v1.GenerateRequest;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** The many tools of agents with MCP servers, and the empty values of SDKs. */
class AgentRequestsTest {
    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private static final String CHAT = "/v1/chat/completions";
    private static final String SCHEMA =
            "{'type':'object','required':['owner'],'properties':{'owner':{'type':'string'},"
                    + "'repository':{'type':'string'},'state':{'enum':['open','closed']},"
                    + "'labels':{'type':'array','items':{'type':'string'}},'page':{'type':'integer'}}}";

    private final GatewayFixture fixture = SERVER.get();

    private static String tools(int count, String schemaField, int descriptionChars) {
        String type = schemaField.equals("parameters") ? "function" : "custom";
        return IntStream.range(0, count)
                .mapToObj(i ->
                        "{'type':'%s','name':'mcp__tracker__tool_%d','description':'%s','%s':%s}"
                                .formatted(
                                        type, i, "d".repeat(descriptionChars), schemaField, SCHEMA))
                .collect(Collectors.joining(",", "'tools':[", "]"));
    }

    private static String tools(int count) {
        return tools(count, "parameters", 10);
    }

    private Caller.Reply post(String path, String fields) {
        String input = path.endsWith("responses") ? "input" : "messages";
        String body =
                "{'model':'tiny-Q8_0','%s':[{'role':'user','content':'p'}],%s}"
                        .formatted(input, fields);
        return fixture.caller.post(path, body.replace('\'', '"'));
    }

    private static GenerateRequest sent(ScriptedHead head, Caller.Reply reply) {
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        return head.requests.getLast().getRequest();
    }

    private ScriptedHead head(String id) {
        return fixture.head(id, ScriptedHead.replying("ok"));
    }

    @ParameterizedTest
    @CsvSource({
        "/v1/chat/completions, parameters",
        "/v1/responses, parameters",
        "/v1/messages, input_schema",
        "/api/chat, parameters"
    })
    void everyApiEnforcesTheSchemasOfManyTools(String path, String schemaField) {
        GenerateRequest request = sent(head("a"), post(path, tools(142, schemaField, 4000)));

        assertThat(request.getChat().getToolsCount()).isEqualTo(142);
        assertThat(request.getSampling().getGrammar()).contains("args-141 ::= t141-");
    }

    @Test
    void atTheLimitOnlyNamesAreEnforcedAndBeyondItTheErrorNamesIt() {
        ScriptedHead head = head("a");
        Caller.Reply reply = post(CHAT, tools(Limits.MAX_TOOLS) + ",'tool_choice':'required'");
        assertThat(sent(head, reply).getSampling().getGrammar()).contains("call-key args-2047");
        assertThat(reply.header("x-sahkar-adjusted")).isEqualTo("tools");
        assertThat(post(CHAT, tools(Limits.MAX_TOOLS + 1)).body()).contains("at most 2048");
    }

    @Test
    void manyStopsLargeToolsAndColonsInNamesReachTheHead() {
        ScriptedHead head = head("a");
        for (String fields :
                List.of(
                        "'stop':[" + "'x',".repeat(64) + "'y']",
                        tools(1, "parameters", 300_000),
                        "'tools':[{'function':{'name':'wiki:search'}}]")) {
            assertThat(sent(head, post(CHAT, fields)).hasChat()).isTrue();
        }
    }

    @Test
    void aNameWithAColonIsParsedAndKeptInTheHistory() {
        String call = "<tool_call>\n{\"name\": \"wiki:search\", \"arguments\": {}}\n</tool_call>";
        ScriptedHead head = fixture.head("a", ScriptedHead.replying(call.split("(?<=:)", -1)));
        String body =
                "{'model':'tiny-Q8_0','tools':[{'function':{'name':'wiki:search'}}],"
                        + "'messages':[{'role':'user','content':'p'}%s]}";
        String message =
                fixture.caller
                        .chat(body.formatted("").replace('\'', '"'))
                        .json()
                        .at("/choices/0/message")
                        .toString();
        String history = "," + message + ",{'role':'tool','content':'r'}";
        Caller.Reply reply = fixture.caller.chat(body.formatted(history).replace('\'', '"'));
        assertThat(sent(head, reply).getChat().getMessages(1).getCalls(0).getName())
                .isEqualTo("wiki:search");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "'tools':{},'tool_choice':'','stop':{}",
                "'tool_choice':{},'stop':[null,'']",
                "'metadata':[],'stream_options':[],'response_format':[]",
                "'response_format':{}",
                "'response_format':{'type':'','json_schema':null}"
            })
    void emptyValuesCountAsAbsent(String fields) {
        ScriptedHead head = head("a");
        GenerateRequest request = sent(head, post(CHAT, fields));
        assertThat(request.getStopList()).isEmpty();
        assertThat(request.getSampling().getGrammar()).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "[]",
                "{'type':'','required':null,'properties':null}",
                "{'type':null}",
                "{'type':'object','properties':[]}",
                "{'type':'OBJECT','properties':{'a':{'type':'STRING'}}}"
            })
    void looseSchemasAndARepeatedToolAreAccepted(String schema) {
        ScriptedHead head = head("a");
        String tool = "{'type':'function','function':{'name':'f','parameters':" + schema + "}}";
        Caller.Reply reply = post(CHAT, "'tools':[%s,%s]".formatted(tool, tool));
        assertThat(sent(head, reply).getChat().getToolsCount()).isEqualTo(1);
    }
}
