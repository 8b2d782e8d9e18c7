package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.CallReader;
import coop.sahkar.proto.CallRules;
import coop.sahkar.proto.DefaultParameter;
import coop.sahkar.proto.OutputParser;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.Started;
import coop.sahkar.proto.v1.ThoughtMarks;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;
import tools.jackson.databind.JsonNode;

/** Tests how each API returns reasoning and sets the reasoning effort. */
class ReasoningOutputTest {
    private static final String[] WORDS = {
        "<thi", "nk>\nI add", ".</th", "ink>\n\nIt is ", "five."
    };

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final Caller caller = fixture.caller;
    private final ScriptedHead head =
            fixture.head(
                    "a",
                    (_, call) -> {
                        call.startedWithReasoning();
                        for (int i = 0; i < WORDS.length; i++) {
                            call.token(i, WORDS[i]);
                        }
                        call.finished(FinishReason.FINISH_REASON_STOP, WORDS.length);
                    });

    private JsonNode post(String path, String more) {
        String body =
                path.equals("/v1/responses") ? responsesBody(more) : GatewayFixture.chat(more);
        Caller.Reply reply = caller.post(path, body);
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        return reply.json();
    }

    private static String responsesBody(String more) {
        return "{\"model\":\"%s\",\"input\":\"x\"%s}".formatted(ScriptedPool.NAME, more);
    }

    @Test
    void eachApiSeparatesReasoningFromContent() {
        JsonNode chat = post("/v1/chat/completions", "").at("/choices/0/message");
        assertThat(chat.get("content").stringValue()).isEqualTo("It is five.");
        assertThat(chat.get("reasoning_content").stringValue()).isEqualTo("I add.");

        JsonNode ollama = post("/api/chat", ",\"stream\":false,\"think\":true").get("message");
        assertThat(ollama.get("content").stringValue()).isEqualTo("It is five.");
        assertThat(ollama.get("thinking").stringValue()).isEqualTo("I add.");

        JsonNode items = post("/v1/responses", "").get("output");
        assertThat(items.get(0).get("type").stringValue()).isEqualTo("reasoning");
        assertThat(items.at("/0/content/0/text").stringValue()).isEqualTo("I add.");
        assertThat(items.at("/1/content/0/text").stringValue()).isEqualTo("It is five.");

        JsonNode blocks =
                post("/v1/messages", ",\"thinking\":{\"type\":\"adaptive\"}").get("content");
        assertThat(blocks.at("/0/thinking").stringValue()).isEqualTo("I add.");
        assertThat(blocks.at("/1/text").stringValue()).isEqualTo("It is five.");
        assertThat(post("/v1/messages", "").get("content")).hasSize(1);
    }

    @ParameterizedTest
    @CsvSource({
        "/v1/chat/completions, reasoning_content",
        "/api/chat, thinking",
        "/v1/responses, response.reasoning_text.delta",
        "/v1/messages, thinking_delta",
        "/v1/messages, signature_delta"
    })
    void streamsSeparateReasoningFromContent(String path, String name) {
        String more = ",\"stream\":true,\"thinking\":{\"type\":\"enabled\"}";
        String body =
                path.equals("/v1/responses") ? responsesBody(more) : GatewayFixture.chat(more);
        String streamed = caller.post(path, body).body();
        assertThat(streamed).contains(name, "I add", "It is ").doesNotContain("think>");
    }

    /** The chat that the head receives for a request with single quotes. */
    private Chat chatOf(String path, String fields) {
        send(path, fields);
        return head.requests.getLast().getRequest().getChat();
    }

    private Caller.Reply send(String path, String fields) {
        String body = "{'model':'%s',%s}".formatted(ScriptedPool.NAME, fields);
        Caller.Reply reply = caller.post(path, body.replace('\'', '"'));
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        return reply;
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "'summary':[],'content':[{'type':'reasoning_text','text':'Hm'}]",
                "'summary':[{'type':'summary_text','text':'S'}],'content':[{'text':'Hm'}]",
                "'summary':[{'type':'summary_text','text':'Hm'}],'content':null",
                "'summary':[{'text':'Hm'}],'encrypted_content':'foreign'",
                "'summary':[{'text':'Hm'}],'encrypted_content':'sahkar1.AAAA'",
                "'summary':[{'text':'Hm'}],'encrypted_content':'sahkar1.!'",
                "'summary':[{'text':'Hm'}],'encrypted_content':'sahkar1.AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA'"
            })
    void reasoningItemsGiveTheSameChatAsChatCompletions(String reasoning) {
        String messages =
                """
                'messages':[{'role':'user','content':'Q'},
                  {'role':'assistant','reasoning_content':'Hm',
                   'tool_calls':[{'id':'1','function':{'name':'f','arguments':'{}'}}]},
                  {'role':'tool','tool_call_id':'1','content':'R'},
                  {'role':'assistant','reasoning_content':'Hm','content':'A',
                   'tool_calls':[{'id':'2','function':{'name':'f','arguments':'{}'}}]},
                  {'role':'tool','tool_call_id':'2','content':'R'}]
                """;
        String input =
                """
                'input':[{'role':'user','content':'Q'},{'type':'reasoning',%1$s},
                  {'type':'function_call','call_id':'1','name':'f','arguments':'{}'},
                  {'type':'function_call_output','call_id':'1','output':'R'},
                  {'type':'reasoning',%1$s},{'role':'assistant','content':'A'},
                  {'type':'function_call','call_id':'2','name':'f','arguments':'{}'},
                  {'type':'function_call_output','call_id':'2','output':'R'}]
                """
                        .formatted(reasoning);
        Chat expected = chatOf("/v1/chat/completions", messages);

        assertThat(chatOf("/v1/responses", input)).isEqualTo(expected);
        send("/v1/responses/input_tokens", input);
        assertThat(head.tokenized.getLast().getChat()).isEqualTo(expected);
    }

    @ParameterizedTest
    @CsvSource({"false, true", "true, true", "false, false", "true, false"})
    void aResponsesReasoningReachesTheNextTurnInEveryWay(boolean stream, boolean shown) {
        String body =
                send(
                                "/v1/responses",
                                "'input':'Q','include':['reasoning.encrypted_content'],"
                                        + "'stream':%s,'include_reasoning':%s"
                                                .formatted(stream, shown))
                        .body();
        assertThat(body.contains("I add")).isEqualTo(shown);
        JsonNode response =
                stream
                        ? Caller.JSON
                                .readTree(body.substring(body.lastIndexOf("data:") + 5))
                                .get("response")
                        : Caller.JSON.readTree(body);
        JsonNode reasoning = response.at("/output/0");
        String input =
                "'input':[%s," + response.at("/output/1") + ",{'role':'user','content':'N'}]";

        for (String next :
                List.of(
                        "'input':'N','previous_response_id':" + response.get("id"),
                        input.formatted(reasoning),
                        input.formatted(
                                "{'type':'item_reference','id':%s}".formatted(reasoning.get("id"))),
                        input.formatted(
                                "{'type':'reasoning','summary':[],'encrypted_content':%s}"
                                        .formatted(reasoning.get("encrypted_content"))))) {
            assertThat(chatOf("/v1/responses", next).getMessagesList())
                    .as(next)
                    .filteredOn(message -> message.getRole().equals("assistant"))
                    .extracting(message -> message.getThought() + "|" + message.getContent())
                    .containsExactly("I add.|It is five.");
        }
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "'content':'A','reasoning':'Hm','reasoning_content':''",
                "'content':'A','reasoning_text':'Hm'",
                "'content':'A','thinking':'Hm'",
                "'content':'A','reasoning_details':[{'type':'reasoning.text','text':'Hm'}]",
                "'content':[{'type':'thinking','thinking':'Hm'},{'type':'text','text':'A'}]",
                "'content':[{'type':'thinking','thinking':[{'text':'Hm'}]},{'type':'text','text':'A'}]",
                "'content':[{'type':'reasoning','text':'Hm'},{'type':'text','text':'A'}]"
            })
    void everySpellingOfAMessagesReasoningIsRead(String fields) {
        String messages =
                "'messages':[{'role':'assistant'," + fields + "},{'role':'user','content':'Q'}]";
        Chat chat = chatOf("/v1/chat/completions", messages);

        assertThat(chat.getMessages(0).getThought()).isEqualTo("Hm");
        assertThat(chat.getMessages(0).getContent()).isEqualTo("A");
    }

    @ParameterizedTest
    @ValueSource(strings = {"/v1/chat/completions", "/v1/responses", "/v1/messages", "/api/chat"})
    void reasoningIsHiddenOnRequest(String path) {
        for (String hide :
                List.of(
                        "'include_reasoning':false,'thinking':{'type':'enabled'}",
                        "'reasoning':{'exclude':true},'thinking':{'type':'enabled'}",
                        "'thinking':{'type':'enabled','display':'omitted'}")) {
            for (boolean stream : List.of(false, true)) {
                String fields =
                        "'input':'Q','messages':[{'role':'user','content':'Q'}],'stream':" + stream;
                assertThat(send(path, fields + "," + hide).body())
                        .as(hide)
                        .contains("five.")
                        .doesNotContain("I add");
            }
        }
    }

    @Test
    void anOmittedThinkingBlockStillReachesTheNextTurn() {
        JsonNode blocks =
                post(
                                "/v1/messages",
                                ",\"thinking\":{\"type\":\"adaptive\",\"display\":\"omitted\"}")
                        .get("content");
        assertThat(blocks.at("/0/thinking").stringValue()).isEmpty();

        String next =
                "'messages':[{'role':'assistant','content':%s},{'role':'user','content':'N'}]"
                        .formatted(blocks);
        assertThat(chatOf("/v1/messages", next).getMessages(0).getThought()).isEqualTo("I add.");
    }

    @Test
    void aPlainCompletionIsNotParsed() {
        String body = "{\"model\":\"%s\",\"prompt\":\"x\"}".formatted(ScriptedPool.NAME);
        assertThat(caller.post("/v1/completions", body).json().at("/choices/0/text").stringValue())
                .isEqualTo(String.join("", WORDS));
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '\'',
            value = {
                "/v1/chat/completions|,\"chat_template_kwargs\":{\"enable_thinking\":false}|enable_thinking|false",
                "/v1/chat/completions|,\"enable_thinking\":true|thinking|true",
                "/v1/chat/completions|,\"reasoning_effort\":\"high\"|reasoning_effort|\"high\"",
                "/v1/chat/completions|,\"reasoning_effort\":\"none\"|enable_thinking|false",
                "/v1/chat/completions|,\"reasoning\":{\"effort\":\"low\"}|reasoning_effort|\"low\"",
                "/v1/chat/completions|,\"reasoning\":{\"enabled\":false}|enable_thinking|false",
                "/v1/chat/completions|,\"thinking\":{\"type\":\"disabled\"}|enable_thinking|false",
                "/v1/chat/completions|,\"thinking\":{\"type\":\"enabled\"}|enable_thinking|true",
                "/v1/chat/completions|,\"reasoning_effort\":\"high\"|enable_thinking|true",
                "/v1/chat/completions|,\"reasoning_effort\":\"high\",\"enable_thinking\":false|thinking|false",
                "/v1/chat/completions|,\"chat_template_kwargs\":{\"thinking\":false}|enable_thinking|false",
                "/v1/chat/completions|,\"chat_template_kwargs\":{\"enable_thinking\":true}|thinking|true",
                "/v1/chat/completions|,\"chat_template_kwargs\":{\"reasoning_effort\":\"low\"}|enable_thinking|true",
                "/v1/chat/completions|,\"chat_template_kwargs\":{\"enable_thinking\":null},\"enable_thinking\":false|enable_thinking|false",
                "/v1/chat/completions|,\"chat_template_kwargs\":{\"enable_thinking\":\"False\"}|enable_thinking|false",
                "/v1/responses|,\"reasoning\":{\"effort\":\"low\"}|enable_thinking|true",
                "/v1/responses|,\"reasoning\":{\"enabled\":false}|enable_thinking|false",
                "/v1/messages|,\"output_config\":{\"effort\":\"low\"}|enable_thinking|true",
                "/v1/messages|,\"enable_thinking\":true|enable_thinking|true",
                "/api/chat|,\"think\":\"low\"|enable_thinking|true",
                "/api/chat|,\"think\":false|enable_thinking|false",
                "/api/chat|,\"think\":\"low\"|reasoning_effort|\"low\"",
                "/v1/messages|,\"thinking\":{\"type\":\"enabled\"}|enable_thinking|true",
                "/v1/messages||enable_thinking|false",
                "/v1/messages|,\"output_config\":{\"effort\":\"low\"}|reasoning_effort|\"low\"",
                "/v1/responses|,\"reasoning\":{\"effort\":\"low\"}|reasoning_effort|\"low\"",
            })
    void reasoningEffortIsPassedToTheTemplate(String path, String more, String name, String value) {
        post(path, ",\"stream\":false" + (more == null ? "" : more));
        Chat sent = head.requests.getLast().getRequest().getChat();
        assertThat(sent.getTemplateValuesMap()).containsEntry(name, value);
    }

    @ParameterizedTest
    @EnumSource(DefaultParameter.class)
    void everyListedParameterIsAppliedInEveryApi(DefaultParameter parameter) {
        String value =
                switch (parameter) {
                    case SAMPLERS -> "[\"temperature\"]";
                    case ENABLE_THINKING -> "true";
                    default -> parameter.isInteger() ? "7" : "0.25";
                };
        // The threshold and the order need a sampler that is on.
        String common =
                "\"seed\":1"
                        + (parameter == DefaultParameter.XTC_PROBABILITY
                                ? ""
                                : ",\"xtc_probability\":0.5");
        for (String path :
                List.of("/v1/chat/completions", "/v1/responses", "/v1/messages", "/api/chat")) {
            String format =
                    ",\"stream\":false," + (path.equals("/api/chat") ? "\"options\":{%s}" : "%s");
            GenerateRequest without = sent(path, format.formatted(common));
            for (String name : List.of(parameter.wireName(), parameter.llamaName())) {
                assertThat(
                                sent(
                                        path,
                                        format.formatted(
                                                "%s,\"%s\":%s".formatted(common, name, value))))
                        .as("%s in %s", name, path)
                        .isNotEqualTo(without);
            }
        }
    }

    /** What the head receives of a request's parameters. */
    private GenerateRequest sent(String path, String more) {
        int before = head.requests.size();
        post(path, more);
        GenerateRequest request = head.requests.get(before).getRequest();
        return GenerateRequest.newBuilder()
                .setSampling(request.getSampling())
                .setChat(request.getChat())
                .setReasoningBudget(request.getReasoningBudget())
                .build();
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 2, 3, 7, 100})
    void chunkBoundariesDoNotAffectParsing(int length) {
        ThoughtMarks.Builder marks =
                ThoughtMarks.newBuilder().setBegin("<think>").setEnd("</think>");
        assertThat(read(marks, " <think>\n a </thin> b</think>\n\n <x>", length))
                .isEqualTo("a </thin> b|<x>");
        assertThat(read(marks, "No <think>x</think>", length)).isEqualTo("|No <think>x</think>");
        assertThat(read(marks, "<thin", length)).isEqualTo("|<thin");
        assertThat(read(marks, "<think>cut </th", length)).isEqualTo("cut </th|");
        assertThat(read(marks.setBegun(true), "a</think>b", length)).isEqualTo("a|b");
        assertThat(read(marks, "<think>\na</think>b", length)).isEqualTo("a|b");
        assertThat(read(marks, "<th", length)).isEqualTo("<th|");
        assertThat(read(marks.setBegun(false), "\n</think>\n\nb", length)).isEqualTo("|b");
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 2, 3, 7, 1000})
    void aCallInReasoningCountsOnlyIfTheResponseEndsWithIt(int length) {
        ThoughtMarks.Builder marks =
                ThoughtMarks.newBuilder().setBegin("<think>").setEnd("</think>").setBegun(true);
        String call = "<tool_call>\n{\"name\": \"add\", \"arguments\": {}}\n</tool_call>";
        assertThat(read(marks, "a" + call + "\n" + call, length)).isEqualTo("a|add {};add {};");
        assertThat(read(marks, "a" + call + "?</think>" + call, length))
                .isEqualTo("a" + call + "?|add {};");
        assertThat(read(marks, "a" + call + " or", length)).isEqualTo("a" + call + " or|");
        String cutOff = call.substring(0, call.indexOf('}'));
        assertThat(read(marks, "a" + cutOff, length)).isEqualTo("a" + cutOff + "|");
    }

    private static String read(ThoughtMarks.Builder marks, String text, int length) {
        Started started = Started.newBuilder().setThoughts(marks).build();
        OutputParser parser =
                Objects.requireNonNull(
                        OutputParser.of(started, new CallRules(Set.of("add"), true)));
        StringBuilder reasoning = new StringBuilder();
        StringBuilder content = new StringBuilder();
        for (int at = 0; at < text.length(); at += length) {
            String piece = text.substring(at, Math.min(text.length(), at + length));
            add(parser.parse(piece), reasoning, content);
        }
        add(parser.end(), reasoning, content);
        return reasoning + "|" + content;
    }

    private static void add(
            OutputParser.Chunk chunk, StringBuilder reasoning, StringBuilder content) {
        reasoning.append(chunk.reasoning());
        for (CallReader.Part part : chunk.parts()) {
            content.append(
                    switch (part) {
                        case CallReader.Part.Text(String text) -> text;
                        case CallReader.Part.Begun(_, String name) -> name + " ";
                        case CallReader.Part.Arguments(_, String json) -> json;
                        case CallReader.Part.Ended _ -> ";";
                    });
        }
    }
}
