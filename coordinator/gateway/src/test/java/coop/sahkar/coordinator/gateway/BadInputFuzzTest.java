package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import com.linecorp.armeria.common.HttpMethod;
import coop.sahkar.coordinator.gateway.access.AccessTable;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.testing.StricterInCampaign;
import coop.sahkar.testing.SystemStage;
import java.net.http.HttpRequest;
import java.nio.charset.StandardCharsets;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Mutates valid requests to every inference endpoint: replaces each JSON value with edge values,
 * and corrupts random bytes. The result must be a success or a well-formed client error, never a
 * 5xx.
 */
@StricterInCampaign
@SystemStage
class BadInputFuzzTest {
    private static final boolean CAMPAIGN = Boolean.getBoolean("sahkar.campaign");
    private static final int BYTE_ROUNDS = CAMPAIGN ? 6_000 : 150;
    private static final int NAME_ROUNDS = CAMPAIGN ? 3_000 : 100;

    /** Every n-th edge value is tried for each JSON value, at an offset that rotates. */
    private static final int STRIDE = CAMPAIGN ? 1 : 4;

    private static final Map<String, String> VALID_REQUESTS = new LinkedHashMap<>();

    static {
        VALID_REQUESTS.put(
                "/v1/chat/completions",
                """
                {"model":"tiny-Q8_0","messages":[{"role":"user","content":[{"type":"text","text":"x"}]},
                 {"role":"assistant","content":null,"tool_calls":[{"id":"c","type":"function",
                  "function":{"name":"f","arguments":"{}"}}]},
                 {"role":"tool","tool_call_id":"c","content":"y"}],
                 "temperature":0.5,"top_p":0.9,"top_k":40,"min_p":0.05,"seed":1,"n":2,"stop":["y"],
                 "max_tokens":5,"max_completion_tokens":5,"logprobs":true,"top_logprobs":2,
                 "logit_bias":{"5":1},"samplers":["temp","dry"],"dry_multiplier":1,"dry_sequence_breakers":[":"],
                 "xtc_probability":1,"dynatemp_range":1,"custom_token_bans":"7,8","stream":true,"stream_options":{"include_usage":true},
                 "user":"u","metadata":{"a":"b"},"store":false,
                 "tools":[{"type":"function","function":{"name":"f","description":"d","strict":true,"parameters":{"type":"object",
                  "properties":{"a":{"type":"integer"}},"required":["a"]}}}],
                 "tool_choice":"required","parallel_tool_calls":true,
                 "frequency_penalty":0,"presence_penalty":0,"service_tier":"auto",
                 "response_format":{"type":"json_schema","json_schema":{"name":"n","schema":
                  {"type":"object","properties":{"a":{"type":"integer","minimum":1},
                   "b":{"type":"array","items":{"$ref":"#/$defs/c"},"maxItems":3},
                   "d":{"type":["string","null"],"maxLength":5},"e":{"enum":[1,"x"]},
                   "f":{"anyOf":[{"type":"null"},{"const":5}]}},
                   "required":["a"],"additionalProperties":false,"$defs":{"c":{"type":"boolean"}}}}}}\
                """);
        VALID_REQUESTS.put(
                "/v1/responses",
                """
                {"model":"tiny-Q8_0","input":[{"type":"message","role":"user","content":[{"type":"input_text",
                 "text":"x"}]}],"instructions":"i","max_output_tokens":5,"temperature":1,"top_p":1,"store":true,
                 "stream":true,"text":{"format":{"type":"json_schema","name":"n","schema":{"enum":[1]}}},
                 "metadata":{"a":"b"},"tools":[],"tool_choice":"auto","include":[],"truncation":"disabled"}\
                """);
        VALID_REQUESTS.put(
                "/v1/responses?tools",
                """
                {"model":"tiny-Q8_0","input":[{"role":"user","content":"x"},
                 {"type":"function_call","id":"i","call_id":"c","name":"f","arguments":"{}","status":"completed"},
                 {"type":"function_call_output","call_id":"c","output":[{"type":"input_text","text":"1"}]}],
                 "tools":[{"type":"function","name":"f","description":"d","strict":true,"parameters":{"type":"object",
                  "properties":{"a":{"type":"integer"}},"required":["a"]}}],
                 "tool_choice":{"type":"function","name":"f"},"parallel_tool_calls":false}\
                """);
        VALID_REQUESTS.put(
                "/v1/embeddings",
                "{\"model\":\"tiny-Q8_0\",\"input\":[\"x\",\"y\"],\"encoding_format\":\"base64\",\"user\":\"u\",\"dimensions\":null}");
        VALID_REQUESTS.put(
                "/api/embed",
                "{\"model\":\"tiny-Q8_0\",\"input\":\"x\",\"truncate\":false,\"options\":{}}");
        VALID_REQUESTS.put(
                "/v1/completions",
                "{\"model\":\"tiny-Q8_0\",\"prompt\":[\"x\"],\"logprobs\":1,\"max_tokens\":3,\"echo\":false,\"suffix\":\"\"}");
        VALID_REQUESTS.put(
                "/tokenize",
                "{\"model\":\"tiny-Q8_0\",\"prompt\":\"x\",\"add_special_tokens\":true,\"with_pieces\":false}");
        VALID_REQUESTS.put("/detokenize", "{\"model\":\"tiny-Q8_0\",\"tokens\":[104,105]}");
        VALID_REQUESTS.put(
                "/api/chat",
                """
                {"model":"tiny-Q8_0","messages":[{"role":"user","content":"x","images":[]},
                 {"role":"assistant","content":"","tool_calls":[{"function":{"name":"f","arguments":{"a":1}}}]},
                 {"role":"tool","tool_name":"f","content":"y"}],"stream":false,
                 "format":{"type":"object","properties":{"a":{"type":"null"}}},"think":false,
                 "tools":[{"type":"function","function":{"name":"f","description":"d","strict":true,"parameters":{"type":"object",
                  "properties":{"a":{"type":"integer"}},"required":["a"]}}}],
                 "keep_alive":"5m","options":{"temperature":1,"num_predict":5,"repeat_last_n":64,"stop":["x"],
                 "top_k":4,"mirostat":0}}\
                """);
        VALID_REQUESTS.put(
                "/api/generate",
                "{\"model\":\"tiny-Q8_0\",\"prompt\":\"x\",\"system\":\"s\",\"raw\":false,\"format\":\"json\",\"options\":{\"seed\":1}}");
        VALID_REQUESTS.put("/api/show", "{\"model\":\"tiny-Q8_0\"}");
        VALID_REQUESTS.put(
                "/v1/messages",
                """
                {"model":"tiny-Q8_0","max_tokens":5,"system":[{"type":"text","text":"s"}],"messages":[
                 {"role":"user","content":"x"},
                 {"role":"assistant","content":[{"type":"tool_use","id":"c","name":"f","input":{"a":1}}]},
                 {"role":"user","content":[{"type":"tool_result","tool_use_id":"c","content":"y"}]}],
                 "tools":[{"name":"f","description":"d","input_schema":{"type":"object"}}],
                 "tool_choice":{"type":"auto"},"stop_sequences":["y"],"temperature":1,"top_k":4,
                 "thinking":{"type":"disabled"},"metadata":{"user_id":"u"},"stream":true}\
                """);
        VALID_REQUESTS.put(
                "/completion",
                """
                {"model":"tiny-Q8_0","prompt":"x","n_predict":5,"n_probs":1,"stop":["y"],"seed":1,
                 "logit_bias":[[5,1]],"json_schema":{"enum":[1]},"cache_prompt":true,"stream":false}\
                """);
        VALID_REQUESTS.put(
                "/infill",
                """
                {"model":"tiny-Q8_0","input_prefix":"a","input_suffix":"b","prompt":"c","n_predict":5,
                 "input_extra":[{"filename":"f","text":"t"}],"stream":true}\
                """);
        VALID_REQUESTS.put(
                "/rerank",
                """
                {"model":"tiny-Q8_0","query":"x","documents":[{"text":"a"},"b"],"top_n":1,
                 "return_documents":true}\
                """);
        VALID_REQUESTS.put(
                "/embedding",
                """
                {"model":"tiny-Q8_0","content":["x","y"]}\
                """);
        VALID_REQUESTS.put(
                "/api/embeddings",
                """
                {"model":"tiny-Q8_0","prompt":"x","options":{}}\
                """);
        VALID_REQUESTS.put(
                "/api/pull",
                """
                {"model":"tiny-Q8_0","stream":false}\
                """);
        VALID_REQUESTS.put(
                "/v1/responses/input_tokens",
                """
                {"model":"tiny-Q8_0","input":[{"role":"user","content":"x"}]}\
                """);
        for (String path : List.of("/reranking", "/v1/rerank", "/v1/reranking", "/v2/rerank")) {
            VALID_REQUESTS.put(
                    path,
                    """
                    {"model":"tiny-Q8_0","query":"x","documents":["a"]}\
                    """);
        }
        for (String path :
                List.of(
                        "/v1/chat/completions/input_tokens",
                        "/v1/messages/count_tokens",
                        "/apply-template")) {
            VALID_REQUESTS.put(
                    path,
                    """
                    {"model":"tiny-Q8_0","messages":[{"role":"user","content":"x"}]}\
                    """);
        }
    }

    private static final List<String> EDGE_VALUES =
            List.of(
                    "null",
                    "true",
                    "false",
                    "0",
                    "-1",
                    "1e400",
                    "1.5",
                    "99999999999999999999",
                    "\"\"",
                    "\"x\"",
                    "\"\\ud800\"",
                    "\"\\u0000\"",
                    "[]",
                    "[[]]",
                    "[null]",
                    "{}",
                    "{\"a\":{\"b\":[1]}}",
                    "\"" + "y".repeat(3_000) + "\"");

    private static GatewayFixture fixture;

    @BeforeAll
    static void open() {
        fixture = new GatewayFixture();
        ScriptedHead head =
                fixture.head(
                        "a",
                        (run, call) -> {
                            call.started();
                            if (run.getRequest().getSampling().getChances() > 0) {
                                call.logprobs(List.of("yes", "yes"), List.of(-1f, -1f));
                            } else {
                                Delta.Builder delta =
                                        Delta.newBuilder()
                                                .setPosition(ScriptedHead.PROMPT_TOKENS)
                                                .addTokens(100)
                                                .setText("fine");
                                if (run.getRequest().getSampling().getEmbedding()) {
                                    delta.addEmbedding(1).addEmbedding(2);
                                }
                                call.out.onNext(
                                        GenerationEvent.newBuilder().setDelta(delta).build());
                            }
                            call.finished(FinishReason.FINISH_REASON_STOP, 1);
                        });
        head.controlTokens = List.of("<|fim_prefix|>", "<|fim_suffix|>", "<|fim_middle|>");
        fixture.pool.log.raiseFeatureLevel();
        Caller.Reply reported =
                post("/v1/completions", "{\"model\":\"tiny-Q8_0\",\"prompt\":\"x\"}");
        VALID_REQUESTS.put(
                "/v1/reports",
                "{\"response\":%s,\"category\":\"spam\"}".formatted(reported.json().get("id")));
    }

    @AfterAll
    static void close() {
        fixture.close();
    }

    @Test
    void everyInferenceRouteWithABodyHasAValidRequest() {
        assertThat(
                        AccessTable.SECTIONS.stream()
                                .filter(section -> section.title().equals("Inference"))
                                .flatMap(section -> section.operations().stream())
                                .flatMap(operation -> operation.routes().stream())
                                .filter(route -> route.method() == HttpMethod.POST)
                                .map(route -> route.path()))
                .isNotEmpty()
                .isSubsetOf(VALID_REQUESTS.keySet());
    }

    @Test
    void everyValueReplacedByEdgeValues() {
        int refused = 0;
        for (Map.Entry<String, String> valid : VALID_REQUESTS.entrySet()) {
            JsonNode body = Caller.JSON.readTree(valid.getValue());
            assertThat(post(valid.getKey(), valid.getValue()).status())
                    .as(valid.getKey())
                    .isEqualTo(valid.getKey().equals("/api/pull") ? 400 : 200); // It never pulls.
            int valueCount = countValues(body);
            for (int index = 0; index < valueCount; index++) {
                for (int odd = index % STRIDE; odd < EDGE_VALUES.size(); odd += STRIDE) {
                    String mutated = mutate(body, index, EDGE_VALUES.get(odd));
                    refused += isRejected(valid.getKey(), mutated) ? 1 : 0;
                }
            }
        }
        assertThat(refused).as("requests refused").isGreaterThan(500 / STRIDE);
    }

    @Test
    void randomByteCorruption() {
        Random random = new Random(4);
        List<String> paths = List.copyOf(VALID_REQUESTS.keySet());
        for (int round = 0; round < BYTE_ROUNDS; round++) {
            String path = paths.get(random.nextInt(paths.size()));
            byte[] body = VALID_REQUESTS.getOrDefault(path, "").getBytes(StandardCharsets.UTF_8);
            for (int i = 1 + random.nextInt(4); i > 0; i--) {
                body[random.nextInt(body.length)] = (byte) random.nextInt(256);
            }
            int length = random.nextInt(3) == 0 ? random.nextInt(body.length) : body.length;
            HttpRequest request =
                    fixture.caller
                            .request(path)
                            .header("content-type", "application/json")
                            .POST(HttpRequest.BodyPublishers.ofByteArray(body, 0, length))
                            .build();
            check(path, fixture.caller.send(request), "round " + round);
        }
    }

    /** Random model names and response ids, with supported and unsupported HTTP methods. */
    @Test
    void randomPathsAndMethods() {
        Random random = new Random(9);
        List<String> paths =
                List.of("/v1/models/", "/v1/responses/", "/v1/", "/api/", "/v1/chat/", "/status/");
        List<String> methods = List.of("GET", "POST", "DELETE", "PUT", "PATCH", "HEAD", "OPTIONS");
        for (int round = 0; round < NAME_ROUNDS; round++) {
            StringBuilder path = new StringBuilder(paths.get(random.nextInt(paths.size())));
            for (int i = 1 + random.nextInt(12); i > 0; i--) {
                path.append("%%%02x".formatted(random.nextInt(1, 256)));
            }
            String method = methods.get(random.nextInt(methods.size()));
            HttpRequest request =
                    fixture.caller
                            .request(path.toString())
                            .method(method, HttpRequest.BodyPublishers.noBody())
                            .build();
            Caller.Reply reply = fixture.caller.send(request);
            assertThat(reply.status()).as("%s %s", method, path).isBetween(200, 499);
            assertThat(reply.body()).doesNotContain("Exception").doesNotContain("\tat ");
            if (reply.status() >= 400 && !method.equals("HEAD")) {
                JsonNode error = reply.json().get("error");
                JsonNode message = error.isString() ? error : error.path("message");
                assertThat(message.asString("")).as(reply.body()).isNotBlank();
            }
        }
    }

    private static Caller.Reply post(String path, String body) {
        return fixture.caller.post(path, body);
    }

    private static boolean isRejected(String path, String body) {
        Caller.Reply reply = post(path, body);
        check(path, reply, body);
        return reply.status() != 200;
    }

    private static void check(String path, Caller.Reply reply, String description) {
        assertThat(reply.status()).as("%s %s: %s", path, description, reply.body()).isLessThan(500);
        assertThat(reply.body()).doesNotContain("Exception").doesNotContain("\tat ");
        if (reply.status() == 200) {
            return;
        }
        JsonNode error = reply.json().get("error");
        if (path.startsWith("/api/")) {
            assertThat(error.isString()).as(reply.body()).isTrue();
        } else if (path.startsWith("/v1/messages")) {
            assertThat(reply.json().get("type").stringValue()).isEqualTo("error");
            assertThat(error.get("type").stringValue()).isNotBlank();
            assertThat(error.get("message").stringValue()).isNotBlank();
        } else {
            assertThat(error.propertyNames()).containsExactly("message", "type", "param", "code");
            assertThat(error.get("message").stringValue()).isNotBlank();
        }
    }

    /** The number of values in a document, excluding the root. */
    private static int countValues(JsonNode node) {
        int count = 0;
        for (JsonNode child : node.values()) {
            count += 1 + countValues(child);
        }
        return count;
    }

    private static String mutate(JsonNode valid, int index, String odd) {
        JsonNode copy = valid.deepCopy();
        replace(copy, new int[] {index});
        return copy.toString().replace("\"@odd@\"", odd);
    }

    /** Counts down depth first and replaces the value reached at zero with a placeholder. */
    private static void replace(JsonNode node, int[] remaining) {
        if (node instanceof ObjectNode object) {
            for (String name : List.copyOf(object.propertyNames())) {
                if (remaining[0]-- == 0) {
                    object.put(name, "@odd@");
                    return;
                }
                replace(object.get(name), remaining);
            }
        } else if (node instanceof ArrayNode array) {
            for (int i = 0; i < array.size(); i++) {
                if (remaining[0]-- == 0) {
                    array.set(i, Json.stringNode("@odd@"));
                    return;
                }
                replace(array.get(i), remaining);
            }
        }
    }
}
