package coop.sahkar.coordinator.gateway.request;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.Caller;
import coop.sahkar.coordinator.gateway.GatewayFixture;
import coop.sahkar.coordinator.gateway.ScriptedHead;
import coop.sahkar.coordinator.gateway.ScriptedPool;
import coop.sahkar.coordinator.gateway.completion.CompletionHeaders;
import coop.sahkar.coordinator.gateway.core.MessageContent;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.v1.ChatMessage;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.Started;
import java.net.http.HttpRequest;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Faulty histories in every API. JSON is written with single quotes. */
class HistoryRepairsTest {
    private static final String QUESTION = "{'role':'user','content':'Q'}";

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

    private static String path(String api) {
        return switch (api) {
            case "anthropic" -> "/v1/messages";
            case "responses" -> "/v1/responses";
            case "ollama" -> "/api/chat";
            default -> "/v1/chat/completions";
        };
    }

    private static String field(String api) {
        return api.equals("responses") ? "input" : "messages";
    }

    private static String body(String api, String messages, String more) {
        return "{'model':'%s','%s':[%s]%s}"
                .formatted(ScriptedPool.NAME, field(api), messages, more)
                .replace('\'', '"');
    }

    private static Caller.Reply post(String api, String messages) {
        return fixture.caller.post(path(api), body(api, messages, ""));
    }

    private static List<ChatMessage> received() {
        return head.requests.getLast().getRequest().getChat().getMessagesList();
    }

    /** Such as {@code user:Q assistant:<id=name{}> tool@id:result}. */
    private static String transcript() {
        return received().stream()
                .map(message ->
                        message.getRole()
                                + (message.getCallId().isEmpty() ? "" : "@" + message.getCallId())
                                + ":"
                                + message.getContent()
                                + message.getCallsList().stream()
                                        .map(c ->
                                                "<%s=%s%s>"
                                                        .formatted(
                                                                c.getId(),
                                                                c.getName(),
                                                                c.getArguments()))
                                        .collect(Collectors.joining()))
                .collect(Collectors.joining(" "))
                .replace(MessageContent.PLACEHOLDER, "NO_TEXT")
                .replace(ToolCallHistory.NO_RESULT, "NO_RESULT")
                .replace('\n', '+')
                .replace('"', '\'');
    }

    private static void assertRepaired(String api, Caller.Reply reply, String expected) {
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        assertThat(transcript()).isEqualTo(expected);
        assertThat(reply.header(CompletionHeaders.ADJUSTED)).isEqualTo(field(api));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "'x-anthropic-billing-header: cch=1;\\nA\\nB'",
                "' \\tX-Anthropic-Billing-Header:cch=2\\r\\nA\\nB'",
                "'A\\nx-anthropic-billing-header: cch=3;\\nB'",
                "[{'type':'text','text':'x-anthropic-billing-header: cch=4;'},{'type':'text','text':'A\\nB'}]",
                "[{'type':'text','text':'x-anthropic-billing-header: cch=5;\\nA'},{'type':'text','text':'B'}]"
            })
    void onlyTheBillingLineOfASystemPromptIsDropped(String system) {
        for (String api : List.of("chat", "responses", "ollama", "anthropic")) {
            for (String role : List.of("system", "developer")) {
                head.requests.clear();
                post(api, "{'role':'%s','content':%s},%s".formatted(role, system, QUESTION));
                assertThat(transcript()).as(api).isEqualTo("system:A+B user:Q");
            }
        }
        head.requests.clear();
        fixture.caller.post(path("anthropic"), body("anthropic", QUESTION, ",'system':" + system));
        assertThat(transcript()).isEqualTo("system:A+B user:Q");
    }

    @Test
    void aBillingLineLeavesNoEmptySystemMessageAndStaysInOtherMessages() {
        String line = "x-anthropic-billing-header: cch=1;";
        String question = "{'role':'user','content':[{'type':'text','text':'%s'}]}".formatted(line);
        for (String api : List.of("anthropic", "responses")) {
            String field = api.equals("anthropic") ? "system" : "instructions";
            head.requests.clear();
            fixture.caller.post(
                    path(api), body(api, question, ",'%s':'%s'".formatted(field, line)));
            assertThat(transcript()).isEqualTo("user:" + line);
        }
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            textBlock =
                    """
                    chat      | {'role':'user','content':[{'type':'text','text':'A'},{'type':'image_url'}]} | user:A+NO_TEXT user:Q
                    chat      | {'role':'user','content':[{'type':'input_audio'}]}         | user:NO_TEXT user:Q
                    chat      | {'role':'user','content':[{'type':'file','file':{'file_id':'f'}}]} | user:NO_TEXT user:Q
                    chat      | {'role':'user','content':[{'type':'text','text':null}]}    | user: user:Q
                    chat      | {'role':'user','content':['A',{'text':'B'}]}               | user:A+B user:Q
                    chat      | {'role':'user','content':null}                             | user: user:Q
                    chat      | {'role':'user','content':{'a':1}}                          | user:{'a':1} user:Q
                    chat      | {'role':'model','content':'A'}                             | assistant:A user:Q
                    chat      | {'role':'assistant','content':'A','audio':{'id':'x'}}      | assistant:A user:Q
                    chat      | {'role':'assistant','content':'A','reasoning_content':[1]} | assistant:A user:Q
                    chat      | {'role':'assistant','content':'A','tool_calls':[{}]}       | assistant:A user:Q
                    chat      | {'role':'user','content':'A','tool_calls':[{'id':'a'}]}    | user:A user:Q
                    chat      | null                                                       | user:Q
                    anthropic | {'role':'user','content':[{'type':'image'},{'type':'text','text':'A'}]} | user:NO_TEXT+A user:Q
                    anthropic | {'role':'user','content':[{'type':'document','source':{'type':'base64'}}]} | user:NO_TEXT user:Q
                    anthropic | {'role':'user','content':[{'type':'next_year'}]}           | user:NO_TEXT user:Q
                    anthropic | {'role':'user'}                                            | user: user:Q
                    anthropic | {'role':'human','content':'A'}                             | user:A user:Q
                    responses | {'role':'user','content':[{'type':'input_image'}]}         | user:NO_TEXT user:Q
                    responses | {'role':'user','content':[{'type':'input_file','file_id':'f'}]} | user:NO_TEXT user:Q
                    responses | {'type':'compaction','encrypted_content':'x'}              | user:Q
                    responses | {'id':'msg_1'}                                             | user:Q
                    responses | {'role':'user'}                                            | user: user:Q
                    ollama    | {'role':'user','content':'A','images':['x']}               | user:NO_TEXT+A user:Q
                    """)
    void aMessageIsRefusedWhenItIsTheLatestAndRepairedAfterwards(
            String api, String message, String expected) {
        assertThat(post(api, QUESTION + "," + message).status()).isEqualTo(400);
        assertRepaired(api, post(api, message + "," + QUESTION), expected);
    }

    @ParameterizedTest
    @CsvSource({"system, 400", "assistant, 400", "tool, 200"})
    void theQuestionIsPartOfTheLatestTurnUntilItIsAnswered(String next, int status) {
        String messages =
                "{'role':'user','content':[{'type':'image_url'}]},{'role':'%s','content':'A'}"
                        .formatted(next);
        assertThat(post("chat", messages).status()).isEqualTo(status);
    }

    /** CALL(a) is an assistant message with that call, and RESULT(a) its result. */
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            textBlock =
                    """
                    chat      | RESULT(a)                 | assistant:<a=tool{}> tool@a:R
                    chat      | CALL(a),USER              | assistant:<a=f{}> tool@a:NO_RESULT user:Q
                    chat      | CALL(a),USER,RESULT(a)    | assistant:<a=f{}> tool@a:R user:Q
                    chat      | CALL(a),RESULT(b)         | assistant:<a=f{}> tool@a:R
                    chat      | CALL(a),RESULT(a),RESULT(a) | assistant:<a=f{}> tool@a:R assistant:<a=f{}> tool@a:R
                    chat      | CALL(a),RESULT(b),RESULT(a) | assistant:<a=f{}> tool@a:R assistant:<b=tool{}> tool@b:R
                    chat      | CALL(a),CALL(b),RESULT(b),RESULT(a) | assistant:<a=f{}><b=f{}> tool@b:R tool@a:R
                    chat      | CALL(a),CALL(a),RESULT(a),RESULT(a) | assistant:<a=f{}><call00000=f{}> tool@a:R tool@call00000:R
                    chat      | {'role':'function','name':'g','content':'R'} | assistant:<call00000=g{}> tool@call00000:R
                    chat      | CALL(a),{'role':'tool','tool_call_id':'a','content':{'x':1}} | assistant:<a=f{}> tool@a:{'x':1}
                    chat      | CALL(a),{'role':'tool','tool_call_id':'a','content':'Button: \\ud83d'} | assistant:<a=f{}> tool@a:Button: \uFFFD
                    chat      | {'role':'assistant','tool_calls':[{'id':'a','function':{'name':'f g','arguments':'{1'}}]},RESULT(a) | assistant:<a=f_g{1> tool@a:R
                    chat      | {'role':'assistant','tool_calls':[{'id':'a','function':{'name':'f','arguments':'[]'}}]},RESULT(a) | assistant:<a=f[]> tool@a:R
                    anthropic | {'role':'user','content':[{'type':'tool_result','tool_use_id':'a','content':'\\udc00R'}]} | assistant:<a=tool{}> tool@a:\uFFFDR
                    anthropic | {'role':'user','content':[{'type':'tool_result','tool_use_id':'a'},{'type':'image'}]} | assistant:<a=tool{}> tool@a: user:NO_TEXT
                    anthropic | {'role':'assistant','content':[{'type':'tool_use','input':{'\\ud83d':1}}]},USER | assistant:<call00000=tool{'\uFFFD':1}> tool@call00000:NO_RESULT user:Q
                    anthropic | {'role':'assistant','content':[{'type':'tool_use','id':'a','name':'f','input':{'k':1,'k':2}}]} | assistant:<a=f{'k':2}>
                    anthropic | {'role':'assistant','content':[{'type':'fallback'},{'type':'redacted_thinking'}]},USER | assistant: user:Q
                    responses | {'type':'function_call_output','call_id':'a','output':'R\\ud83d'} | assistant:<a=tool{}> tool@a:R\uFFFD
                    responses | {'type':'function_call','name':'f'},{'type':'function_call_output'} | assistant:<call00000=f{}> tool@call00000:
                    responses | {'type':'function_call','call_id':'a','name':'f'},{'role':'assistant','content':'A'},{'type':'function_call_output','call_id':'a','output':'R'} | assistant:A<a=f{}> tool@a:R
                    ollama    | RESULT(a)                 | assistant:<a=tool{}> tool@a:R
                    ollama    | CALL(a),{'role':'tool','content':'\\ud83d','images':['x']} | assistant:<a=f{}> tool@a:NO_TEXT+\uFFFD
                    """)
    void toolCallsAndResultsAreRepairedInAnyTurn(String api, String messages, String expected) {
        assertRepaired(api, post(api, expand(messages)), expected);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            textBlock =
                    """
                    chat      | CALL(a),RESULT(a),CALL(a),RESULT(a),USER | assistant:<a=f{}> tool@a:R assistant:<a=f{}> tool@a:R user:Q
                    chat      | {'role':'user','content':'\\ud83d\\ude00\\u0000.'} | user:\uD83D\uDE00\0.
                    chat      | {'role':'assistant','function_call':{'name':'f','arguments':{'k':1}}},{'role':'function','name':'f','content':'R'} | assistant:<call00000=f{'k':1}> tool@call00000:R
                    anthropic | {'role':'user','content':[{'type':'text','text':'Q'},{'type':'mid_conv_system','content':[{'type':'text','text':'S'}]}]} | system:S user:Q
                    anthropic | USER,{'role':'system','content':[{'type':'mid_conv_system','text':'S'}]} | user:Q system:S
                    anthropic | {'role':'assistant','content':[{'type':'compaction','content':'Summary'}]},USER | assistant:Summary user:Q
                    ollama    | {'role':'assistant','tool_calls':[{'function':{'name':'f'}},{'function':{'name':'g'}}]},{'role':'tool','tool_name':'g','content':'G'},{'role':'tool','content':'F'} | assistant:<call00000=f{}><call00001=g{}> tool@call00001:G tool@call00000:F
                    """)
    void losslessConversionsAreNotReported(String api, String messages, String expected) {
        Caller.Reply reply = post(api, expand(messages));
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        assertThat(transcript()).isEqualTo(expected);
        assertThat(reply.raw().headers().firstValue(CompletionHeaders.ADJUSTED)).isEmpty();
    }

    private static String expand(String messages) {
        return messages.replace("USER", QUESTION)
                .replaceAll(
                        "CALL\\((\\w+)\\)",
                        "{'role':'assistant','tool_calls':[{'id':'$1','function':{'name':'f'}}]}")
                .replaceAll(
                        "RESULT\\((\\w+)\\)", "{'role':'tool','tool_call_id':'$1','content':'R'}");
    }

    @ParameterizedTest
    @ValueSource(strings = {"chat", "anthropic", "responses", "ollama"})
    void invalidUtf8AndRawControlCharactersAreRead(String api) {
        byte[] latin1 =
                body(api, "{'role':'user','content':'caf\u00e9\t!'}", "")
                        .getBytes(StandardCharsets.ISO_8859_1);
        HttpRequest request =
                fixture.caller
                        .request(path(api))
                        .header("content-type", "application/json")
                        .POST(HttpRequest.BodyPublishers.ofByteArray(latin1))
                        .build();
        assertRepaired(api, fixture.caller.send(request), "user:caf\uFFFD\t!");
    }

    @Test
    void deepNestingIsAcceptedInMessagesOnly() {
        String deep = "[".repeat(100) + "]".repeat(100);
        String messages = "{'role':'tool','tool_call_id':'a','content':{'k':%s}}".formatted(deep);
        assertThat(post("chat", messages).status()).isEqualTo(200);
        assertThat(fixture.caller.chat(body("chat", messages, ",'x':" + deep)).status())
                .isEqualTo(400);
    }

    @Test
    void aLoneSurrogateInAnotherFieldIsReportedByItsName() {
        Caller.Reply reply =
                fixture.caller.post(
                        "/v1/messages", body("anthropic", QUESTION, ",'system':'S\\ud83d'"));
        assertThat(transcript()).isEqualTo("system:S\uFFFD user:Q");
        assertThat(reply.header(CompletionHeaders.ADJUSTED)).isEqualTo("system");
    }

    @Test
    void longIdsAndCallsBeyondTheLimitOfOneMessageAreKept() {
        String messages =
                IntStream.rangeClosed(0, Limits.MAX_CALLS)
                        .mapToObj(i -> "CALL(%s%s)".formatted("x".repeat(300), i))
                        .collect(Collectors.joining(","));
        Caller.Reply reply =
                post("chat", expand(messages + "," + messages.replace("CALL", "RESULT")));
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        assertThat(received().stream().map(ChatMessage::getCallsCount).filter(calls -> calls > 0))
                .containsExactly(Limits.MAX_CALLS, 1);
        assertThat(transcript()).doesNotContain("NO_RESULT", "=tool");
    }

    @ParameterizedTest
    @CsvSource({"chat, false", "anthropic, true", "responses, true", "ollama, false"})
    void aRewriteByTheHeadIsReportedToo(String api, boolean stream) {
        head.setScript((_, call) -> {
            call.started(Started.newBuilder().setHistoryRewritten(true));
            call.finished(FinishReason.FINISH_REASON_STOP, 0);
        });
        try {
            String more = ",'stream':%s,'user':'\\ud83d'".formatted(stream);
            assertThat(
                            fixture.caller
                                    .post(path(api), body(api, QUESTION, more))
                                    .header(CompletionHeaders.ADJUSTED))
                    .isEqualTo("user, " + field(api));
        } finally {
            head.setScript(ScriptedHead.replying("fine"));
        }
    }
}
