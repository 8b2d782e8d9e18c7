package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.responses.ResponseStore;
import coop.sahkar.coordinator.gateway.responses.ResponseToolsTest;
import coop.sahkar.proto.v1.ChatMessage;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.GenerateRequest;
import java.net.http.HttpRequest;
import java.util.List;
import java.util.Objects;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;

/** {@code /v1/responses}: buffered, streamed, continued and stored responses. */
class ResponsesTest {
    private static final String PATH = "/v1/responses";

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final Caller caller = fixture.caller;

    private static String body(String more) {
        return "{\"model\":\"%s\",\"input\":\"What is a worker?\"%s}"
                .formatted(ScriptedPool.NAME, more);
    }

    private static List<String> transcript(ScriptedHead head, int request) {
        return head.requests.get(request).getRequest().getChat().getMessagesList().stream()
                .map((ChatMessage message) -> message.getRole() + ": " + message.getContent())
                .toList();
    }

    @Test
    void nonStreamingResponseIsComplete() {
        fixture.head("a", ScriptedHead.replying("A ", "worker"));
        JsonNode json = caller.post(PATH, body(",\"metadata\":{\"a\":\"b\"}")).json();
        assertThat(json.get("object")).hasToString("\"response\"");
        assertThat(json.get("status")).hasToString("\"completed\"");
        assertThat(json.get("model").stringValue()).isEqualTo(ScriptedPool.MODEL);
        assertThat(json.at("/output/0/type")).hasToString("\"message\"");
        assertThat(json.at("/output/0/content/0/text")).hasToString("\"A worker\"");
        assertThat(json.at("/usage/input_tokens").intValue()).isEqualTo(7);
        assertThat(json.at("/usage/output_tokens").intValue()).isEqualTo(2);
        assertThat(json.at("/metadata/a")).hasToString("\"b\"");
    }

    @Test
    void samplingAndStopParametersReachTheHead() {
        ScriptedHead head = fixture.head("a", ScriptedHead.replying("A"));
        String more =
                ",\"stop\":[\"y\"],\"logit_bias\":{\"5\":1},\"presence_penalty\":0.5,\"top_k\":3";
        assertThat(caller.post(PATH, body(more)).status()).isEqualTo(200);
        GenerateRequest sent = head.requests.getFirst().getRequest();
        assertThat(sent.getStopList()).containsExactly("y");
        assertThat(sent.getSampling().getLogitBiasMap()).containsEntry(5, 1f);
        assertThat(sent.getSampling().getPresencePenalty()).isEqualTo(0.5f);
        assertThat(sent.getSampling().getTopK()).isEqualTo(3);
    }

    @Test
    void responseAtTheTokenLimitIsIncomplete() {
        fixture.head(
                "a",
                (_, call) -> {
                    call.started();
                    call.token(0, "A");
                    call.finished(FinishReason.FINISH_REASON_LENGTH, 1);
                });
        JsonNode json = caller.post(PATH, body(",\"max_output_tokens\":1")).json();
        assertThat(json.get("status")).hasToString("\"incomplete\"");
        assertThat(json.at("/incomplete_details/reason")).hasToString("\"max_output_tokens\"");
    }

    @Test
    void aStreamIsEventsInOrder() {
        fixture.head("a", ScriptedHead.replying("A ", "worker"));
        String raw = caller.post(PATH, body(",\"stream\":true")).body();
        List<JsonNode> events =
                raw.lines()
                        .filter(line -> line.startsWith("data: "))
                        .map(line -> Caller.JSON.readTree(line.substring(6)))
                        .toList();
        assertThat(ResponseToolsTest.parseEvents(raw))
                .extracting(event -> event.get("type").stringValue())
                .containsExactly(
                        "response.created",
                        "response.output_item.added",
                        "response.content_part.added",
                        "response.output_text.delta",
                        "response.output_text.delta",
                        "response.output_text.done",
                        "response.content_part.done",
                        "response.output_item.done",
                        "response.completed");
        for (int i = 0; i < events.size(); i++) {
            assertThat(events.get(i).get("sequence_number").intValue()).isEqualTo(i);
            assertThat(raw).contains("event: " + events.get(i).get("type").stringValue() + "\n");
        }
        assertThat(events.getLast().at("/response/output/0/content/0/text"))
                .hasToString("\"A worker\"");
    }

    @Test
    void conversationContinuesWithoutTheOldInstructions() {
        ScriptedHead head = fixture.head("a", ScriptedHead.replying("A ", "worker"));
        String first =
                caller.post(PATH, body(",\"instructions\":\"Be brief.\""))
                        .json()
                        .get("id")
                        .stringValue();
        assertThat(caller.post(PATH, body(",\"previous_response_id\":\"" + first + "\"")).status())
                .isEqualTo(200);
        assertThat(transcript(head, 0))
                .containsExactly("system: Be brief.", "user: What is a worker?");
        assertThat(transcript(head, 1))
                .containsExactly(
                        "user: What is a worker?",
                        "assistant: A worker",
                        "user: What is a worker?");
    }

    @Test
    void inputItemsBecomeMessages() {
        ScriptedHead head = fixture.head("a", ScriptedHead.replying("x"));
        String items =
                "[{\"role\":\"developer\",\"content\":\"d\"},{\"type\":\"message\",\"role\":\"user\",\"content\":"
                        + "[{\"type\":\"input_text\",\"text\":\"u\"}]},{\"type\":\"message\",\"role\":\"assistant\","
                        + "\"content\":[{\"type\":\"output_text\",\"text\":\"a\"}]}]";
        String body =
                "{\"model\":\"tiny-Q8_0\",\"text\":{\"format\":{\"type\":\"json_schema\",\"name\":\"n\",\"schema\":{\"enum\":[5]}}},"
                        + "\"input\":";
        assertThat(caller.post(PATH, body + items + "}").status()).isEqualTo(200);
        assertThat(transcript(head, 0)).containsExactly("system: d", "user: u", "assistant: a");
        assertThat(head.requests.getFirst().getRequest().getSampling().getGrammar())
                .contains("\"5\"");
    }

    @Test
    void storedResponseCanBeReadAndDeleted() {
        fixture.head("a", ScriptedHead.replying("A"));
        JsonNode response = caller.post(PATH, body("")).json();
        String path = PATH + "/" + response.get("id").stringValue();
        assertThat(caller.get(path).json()).isEqualTo(response);
        HttpRequest delete = caller.request(path).DELETE().build();
        assertThat(caller.send(delete).json().get("deleted").booleanValue()).isTrue();
        assertThat(caller.get(path).status()).isEqualTo(404);
        assertThat(caller.send(delete).status()).isEqualTo(404);
        assertThat(caller.post(path, "{}").status()).isEqualTo(405);
        JsonNode unstored = caller.post(PATH, body(",\"store\":false")).json();
        assertThat(caller.get(PATH + "/" + unstored.get("id").stringValue()).status())
                .isEqualTo(404);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '\'',
            value = {
                "\"input\":null                                  | input",
                "\"input\":[]                                    | input",
                "\"input\":5                                     | input",
                "\"input\":[{\"role\":\"king\"}]                 | input[0].role",
                "\"input\":[{\"role\":\"user\"}]                 | input[0].content",
                "\"input\":[{\"role\":\"user\",\"content\":[{\"type\":\"input_image\"}]}]|input[0].content[0].image_url",
                "\"input\":\"x\",\"instructions\":1               | instructions",
                "\"input\":\"x\",\"tools\":{\"a\":1}|tools",
                "\"input\":\"x\",\"tools\":[5]|tools[0].type",
                "\"input\":\"x\",\"tools\":[{\"type\":\"function\",\"name\":\"a b\"}]|tools[0].name",
                "\"input\":\"x\",\"tool_choice\":\"required\"|tool_choice",
                "\"input\":\"x\",\"tool_choice\":{\"type\":\"function\",\"name\":\"a\"}|tool_choice",
                "\"input\":\"x\",\"parallel_tool_calls\":1|parallel_tool_calls",
                "\"input\":\"x\",\"background\":true              | background",
                "\"input\":\"x\",\"include\":[\"message.output_text.logprobs\"]|include",
                "\"input\":\"x\",\"top_logprobs\":3              | top_logprobs",
                "\"input\":\"x\",\"logprobs\":true               | logprobs",
                "\"input\":\"x\",\"n\":2                         | n",
                "\"input\":\"x\",\"max_tokens\":5                | max_tokens",
                "\"input\":\"x\",\"max_completion_tokens\":5     | max_completion_tokens",
                "\"input\":\"x\",\"response_format\":{\"type\":\"text\"}|response_format",
                "\"input\":\"x\",\"logit_bias\":{\"a\":true}     | logit_bias",
                "\"input\":\"x\",\"frequency_penalty\":3         | frequency_penalty",
                "\"input\":\"x\",\"max_output_tokens\":-5          | max_output_tokens",
                "\"input\":\"x\",\"temperature\":9                | temperature",
                "\"input\":\"x\",\"store\":\"yes\"                | store",
                "\"input\":\"x\",\"previous_response_id\":\"resp_0\"|previous_response_id",
                "\"input\":\"x\",\"text\":{\"format\":{\"type\":\"json_schema\",\"schema\":{\"pattern\":\"x\"}}}|text.format.schema.pattern",
                "\"input\":\"x\",\"text\":{\"format\":{\"type\":\"xml\"}}|text.format.type",
            })
    void oneBadFieldIsNamed(String fields, String param) {
        Caller.Reply reply =
                caller.post(PATH, "{\"model\":\"" + ScriptedPool.NAME + "\"," + fields + "}");
        assertThat(reply.status()).as(reply.body()).isEqualTo(400);
        assertThat(reply.json().at("/error/param").asString("")).isEqualTo(param);
    }

    @Test
    void everyTurnOfALongConversationStaysStored() {
        ResponseStore store = new ResponseStore();
        ArrayNode messages = Json.array().add("x".repeat(600_000));
        for (int turn = 0; turn < 50; turn++) {
            messages.add("turn " + turn);
            store.put(
                    "id" + turn,
                    new ResponseStore.StoredResponse(
                            "me", messages.deepCopy(), Json.object(), List.of()),
                    0);
        }
        assertThat(Objects.requireNonNull(store.find("id0", "me", 0)).messages()).hasSize(2);
        assertThat(Objects.requireNonNull(store.find("id49", "me", 0)).messages())
                .isEqualTo(messages);
    }

    @Test
    void storeIsBoundedAndEntriesExpire() {
        ResponseStore store = new ResponseStore();
        int fits = (int) (GatewayLimits.MAX_RESPONSE_STORE_BYTES / 100_010);
        for (int i = 0; i <= fits; i++) {
            ArrayNode messages = Json.array().add(i + "x".repeat(100_000));
            store.put(
                    "id" + i,
                    new ResponseStore.StoredResponse("me", messages, Json.object(), List.of()),
                    0);
        }
        assertThat(store.find("id0", "me", 0)).isNull();
        assertThat(store.find("id" + fits, "me", 0)).isNotNull();
        assertThat(store.find("id" + fits, "you", 0)).isNull();
        assertThat(store.find("id" + fits, "me", GatewayLimits.STORED_RESPONSE_TTL_MILLIS))
                .isNull();
        ArrayNode huge =
                Json.object()
                        .putArray("a")
                        .add("x".repeat(GatewayLimits.MAX_STORED_RESPONSE_BYTES));
        assertThat(
                        store.put(
                                "huge",
                                new ResponseStore.StoredResponse(
                                        "me", huge, Json.object(), List.of()),
                                0))
                .isFalse();
        assertThat(store.find("huge", "me", 0)).isNull();
        for (int i = 0; i <= GatewayLimits.MAX_STORED_RESPONSES; i++) {
            store.put(
                    "small" + i,
                    new ResponseStore.StoredResponse(
                            "me", Json.object().putArray("a"), Json.object(), List.of()),
                    0);
        }
        assertThat(store.find("small0", "me", 0)).isNull();
        assertThat(store.find("small1", "me", 0)).isNotNull();
    }
}
