package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.completion.CompletionHeaders;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.RunRequest;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** Each field in {@code request-fields.txt} works, is rejected or is reported, at each endpoint. */
class RequestFieldsTest {
    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private static final String CHAT_INPUT = "\"messages\":[{\"role\":\"user\",\"content\":\"x\"}]";

    /** In the order of the table's outcomes. */
    enum Endpoint {
        CHAT("/v1/chat/completions", CHAT_INPUT),
        RESPONSES("/v1/responses", "\"input\":\"x\""),
        MESSAGES("/v1/messages", CHAT_INPUT),
        OLLAMA("/api/chat", CHAT_INPUT + ",\"stream\":false"),
        COMPLETIONS("/v1/completions", "\"prompt\":\"x\""),
        LLAMA_COMPLETION("/completion", "\"prompt\":\"x\""),
        INFILL("/infill", "\"input_prefix\":\"x\",\"input_suffix\":\"x\""),
        EMBEDDINGS("/v1/embeddings", "\"input\":\"a long text\""),
        RERANK("/rerank", "\"query\":\"x\",\"documents\":[{\"text\":\"a long text\"},\"b\"]"),
        TOKENIZE("/tokenize", "\"prompt\":\"x\""),
        APPLY_TEMPLATE("/apply-template", CHAT_INPUT);

        private final String path;
        private final String input;

        Endpoint(String path, String input) {
            this.path = path;
            this.input = input;
        }
    }

    /** A field at one endpoint; {@code context} holds the other fields that it needs. */
    private record Field(
            String path, char outcome, String active, String neutral, String context) {}

    /** A response, and as {@code effect} its body with all that the head was asked to do. */
    private record Result(Caller.Reply reply, String effect) {}

    private final GatewayFixture fixture = SERVER.get();
    private final ScriptedHead head = fixture.head("a", RequestFieldsTest::respond);

    @BeforeEach
    void supportFillInMiddle() {
        head.controlTokens = List.of("<|fim_prefix|>", "<|fim_suffix|>", "<|fim_middle|>");
    }

    private static void respond(RunRequest run, ScriptedHead.Call call) {
        if (run.getRequest().getSampling().getEmbedding()) {
            EmbeddingsTest.embeddingTextLength().play(run, call);
            return;
        }
        call.started();
        call.prefilled(ScriptedHead.PROMPT_TOKENS);
        call.logprobs(List.of("yes", "yes"), List.of(-1f, -1f));
        call.finished(FinishReason.FINISH_REASON_LENGTH, 1);
    }

    @ParameterizedTest
    @EnumSource
    void noActiveFieldIsIgnoredInSilence(Endpoint endpoint) throws IOException {
        post(endpoint, request(endpoint, "")); // the first /infill also looks up the model's tokens
        Map<String, Result> baselines = new HashMap<>();
        List<String> wrong = new ArrayList<>();
        for (Field field : fields(endpoint)) {
            Result baseline =
                    baselines.computeIfAbsent(
                            field.context(), context -> post(endpoint, request(endpoint, context)));
            ObjectNode request = request(endpoint, field.context());
            set(endpoint, request, field.path(), field.active());
            Result result = post(endpoint, request);
            char outcome = outcome(field.path(), baseline, result);
            if (outcome != field.outcome()) {
                wrong.add("%s has outcome %s: %s".formatted(field, outcome, result.reply().body()));
            }
        }
        assertThat(wrong).isEmpty();
    }

    @ParameterizedTest
    @EnumSource
    void neutralValuesAreAcceptedWithoutAReport(Endpoint endpoint) throws IOException {
        Map<String, ObjectNode> requests = new TreeMap<>();
        for (Field field : fields(endpoint)) {
            ObjectNode request =
                    requests.computeIfAbsent(
                            field.context(), context -> request(endpoint, context));
            set(endpoint, request, field.path(), field.neutral());
        }
        requests.forEach((context, request) -> {
            Caller.Reply reply = post(endpoint, request).reply();
            assertThat(reply.status()).as(reply.body()).isEqualTo(200);
            String adjusted = reply.header(CompletionHeaders.ADJUSTED);
            assertThat(adjusted.isEmpty() || context.contains('"' + adjusted + '"'))
                    .as("%s with %s", adjusted, context)
                    .isTrue();
        });
    }

    @ParameterizedTest
    @EnumSource(names = {"RESPONSES", "MESSAGES"})
    void extraParamsAreCheckedToo(Endpoint endpoint) {
        String rejected = "\"extra_params\":{\"mirostat\":2}";
        assertThat(post(endpoint, request(endpoint, rejected)).reply().body())
                .contains("mirostat is not supported");
        String reported = "\"extra_params\":{\"priority\":1}";
        assertThat(
                        post(endpoint, request(endpoint, reported))
                                .reply()
                                .header(CompletionHeaders.ADJUSTED))
                .isEqualTo("priority");
    }

    @ParameterizedTest
    @ValueSource(strings = {"n_predict", "max_tokens"})
    void zeroTokensOnlyEvaluatesThePrompt(String limit) {
        Endpoint endpoint = Endpoint.LLAMA_COMPLETION;
        Caller.Reply reply = post(endpoint, request(endpoint, "\"" + limit + "\":0")).reply();
        assertThat(reply.json().get("content").stringValue()).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(strings = {"add_special_tokens", "add_bos_token"})
    void aPlainPromptCanLeaveOutTheBosToken(String name) {
        String fields = "\"%s\":false".formatted(name);
        post(Endpoint.LLAMA_COMPLETION, request(Endpoint.LLAMA_COMPLETION, fields));
        assertThat(promptTokens()).containsExactly(List.of((int) 'x'));

        post(
                Endpoint.COMPLETIONS,
                request(Endpoint.COMPLETIONS, fields + ",\"prompt\":[\"a\",[7]]"));
        assertThat(promptTokens()).containsExactlyInAnyOrder(List.of((int) 'a'), List.of(7));

        String scoring = fields + ",\"echo\":true,\"logprobs\":1";
        assertThat(
                        post(Endpoint.COMPLETIONS, request(Endpoint.COMPLETIONS, scoring))
                                .reply()
                                .body())
                .contains(name + " cannot be false");
    }

    private List<List<Integer>> promptTokens() {
        return head.requests.stream()
                .map(run -> run.getRequest().getTokens().getTokensList())
                .toList();
    }

    @Test
    void theWebUiOfLlamaServerContinuesAMessage() {
        String fields =
                """
                "messages":[{"role":"user","content":"x"},{"role":"assistant","content":"y"}],
                "stream":true,"return_progress":true,"reasoning_format":"auto","reasoning_control":true,
                "continue_final_message":true,"add_generation_prompt":false,"max_tokens":-1,
                "backend_sampling":false,"timings_per_token":true
                """;
        Caller.Reply reply = post(Endpoint.CHAT, request(Endpoint.CHAT, fields)).reply();
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        assertThat(reply.header(CompletionHeaders.ADJUSTED)).isEqualTo("timings_per_token");
    }

    /** Returns the table's letter for what happened, or '?' for an error that names no field. */
    private static char outcome(String path, Result baseline, Result result) {
        Caller.Reply reply = result.reply();
        if (reply.status() != 200) {
            return reply.status() == 400 && reply.body().contains(path) ? 'R' : '?';
        }
        List<String> adjusted = List.of(reply.header(CompletionHeaders.ADJUSTED).split(", ", -1));
        if (adjusted.contains(path) || adjusted.contains(path.split("\\.", -1)[0])) {
            return 'A';
        }
        return result.effect().equals(baseline.effect()) ? 'N' : 'W';
    }

    private Result post(Endpoint endpoint, ObjectNode request) {
        head.requests.clear();
        head.tokenized.clear();
        Caller.Reply reply = fixture.caller.post(endpoint.path, request.toString());
        List<String> runs =
                head.requests.stream()
                        .map(run -> run.getRequest().toBuilder().clearRequestId().toString())
                        .sorted()
                        .toList();
        List<String> tokenized = head.tokenized.stream().map(Object::toString).sorted().toList();
        String withoutIds = reply.body().replaceAll("[0-9a-f-]{12,}|\"id\":\"[^\"]*\"", "");
        return new Result(reply, withoutIds + runs + tokenized);
    }

    private static ObjectNode request(Endpoint endpoint, String context) {
        ObjectNode request = object(endpoint.input).put("model", ScriptedPool.NAME);
        set(endpoint, request, "seed", "1");
        object(context)
                .forEachEntry((name, value) -> set(endpoint, request, name, value.toString()));
        return request;
    }

    private static ObjectNode object(String fields) {
        return (ObjectNode) Caller.JSON.readTree("{" + fields + "}");
    }

    /** Sets a field, in an array's first object if its parent is one. Null replaces nothing. */
    private static void set(Endpoint endpoint, ObjectNode request, String path, String json) {
        boolean isOption = endpoint == Endpoint.OLLAMA && !path.startsWith("messages");
        ObjectNode parent = isOption ? request.withObjectProperty("options") : request;
        String[] names = path.split("\\.", 2);
        if (names.length > 1) {
            parent =
                    parent.path(names[0]).path(0) instanceof ObjectNode first
                            ? first
                            : parent.withObjectProperty(names[0]);
        }
        JsonNode value = Caller.JSON.readTree(json);
        String name = names[names.length - 1];
        if (!value.isNull() || !parent.has(name)) {
            parent.set(name, value);
        }
    }

    private static List<Field> fields(Endpoint endpoint) throws IOException {
        String table;
        try (InputStream in = RequestFieldsTest.class.getResourceAsStream("request-fields.txt")) {
            table = new String(Objects.requireNonNull(in).readAllBytes(), StandardCharsets.UTF_8);
        }
        int column = List.of(Endpoint.values()).indexOf(endpoint);
        List<Field> fields = new ArrayList<>();
        for (String line : table.lines().filter(row -> row.matches("[^#].*")).toList()) {
            String[] cells = line.split(" \\| ", -1);
            char outcome = cells[0].replace(" ", "").charAt(column);
            for (String path : cells[1].split(" ", -1)) {
                if (outcome != '-') {
                    fields.add(
                            new Field(
                                    path,
                                    outcome,
                                    cells[2],
                                    cells[3],
                                    cells.length > 4 ? cells[4] : ""));
                }
            }
        }
        assertThat(fields).isNotEmpty();
        return fields;
    }
}
