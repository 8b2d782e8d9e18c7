package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.coordinator.state.ModelTask;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.RunRequest;
import coop.sahkar.proto.v1.Started;
import io.grpc.Status;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Base64;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import tools.jackson.databind.JsonNode;

/** {@code /v1/embeddings} and {@code /api/embed}. */
public class EmbeddingsTest {
    private static final String PATH = "/v1/embeddings";

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final Caller caller = fixture.caller;

    private static String body(String more) {
        return "{\"model\":\"" + ScriptedPool.NAME + "\"," + more + "}";
    }

    /** A head whose embedding is the vector (text length, 1). */
    public static ScriptedHead.Script embeddingTextLength() {
        return (run, call) -> {
            call.started();
            call.out.onNext(
                    GenerationEvent.newBuilder()
                            .setDelta(
                                    Delta.newBuilder()
                                            .setPosition(ScriptedHead.PROMPT_TOKENS)
                                            .addTokens(5)
                                            .setText("ignored")
                                            .addEmbedding(run.getRequest().getPrompt().length())
                                            .addEmbedding(1))
                            .build());
            call.finished(FinishReason.FINISH_REASON_LENGTH, 1);
        };
    }

    @Test
    void eachTextGetsAUnitVector() {
        ScriptedHead head = fixture.head("a", embeddingTextLength());
        JsonNode json = caller.post(PATH, body("\"input\":[\"abc\",\"\\n\"]")).json();
        assertThat(json.get("object")).hasToString("\"list\"");
        assertThat(json.get("model").stringValue()).isEqualTo(ScriptedPool.MODEL);
        assertThat(json.at("/data/1/index").intValue()).isEqualTo(1);
        assertThat(json.at("/data/0/embedding/0").floatValue())
                .isCloseTo((float) (3 / Math.sqrt(10)), within(1e-6f));
        assertThat(json.at("/data/1/embedding/0").floatValue())
                .isCloseTo((float) Math.sqrt(0.5), within(1e-6f));
        assertThat(json.at("/usage/prompt_tokens").intValue())
                .isEqualTo(2 * ScriptedHead.PROMPT_TOKENS);
        assertThat(head.requests)
                .allSatisfy(run -> {
                    assertThat(run.getRequest().getMaxTokens()).isEqualTo(1);
                    assertThat(run.getRequest().getSampling().getEmbedding()).isTrue();
                });
    }

    @Test
    void batchKeepsItsOrder() {
        fixture.head("a", embeddingTextLength());

        assertInOrder(embedTextsOfLengthsUpTo(300), 300);
    }

    /** An encoder whose vectors are (text length, 1). */
    private static ScriptedHead.Script encodingTextLengths() {
        return (run, call) -> {
            call.started(Started.newBuilder());
            Delta.Builder delta = Delta.newBuilder();
            run.getRequest()
                    .getBatch()
                    .getTextsList()
                    .forEach(text -> delta.addEmbedding(text.length()).addEmbedding(1));
            call.out.onNext(GenerationEvent.newBuilder().setDelta(delta).build());
            call.finished(FinishReason.FINISH_REASON_STOP, 0);
        };
    }

    private Caller.Reply embedTextsOfLengthsUpTo(int count) {
        String texts =
                IntStream.rangeClosed(1, count)
                        .mapToObj(i -> "\"" + "x".repeat(i) + "\"")
                        .collect(Collectors.joining(","));
        return caller.post(PATH, body("\"input\":[" + texts + "]"));
    }

    private static void assertInOrder(Caller.Reply reply, int count) {
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        assertThat(reply.json().get("data").valueStream())
                .map(item ->
                        Math.round(
                                item.at("/embedding/0").floatValue()
                                        / item.at("/embedding/1").floatValue()))
                .containsExactlyElementsOf(IntStream.rangeClosed(1, count).boxed().toList());
    }

    @Test
    void anEncoderGetsBatchesOfWhichOnlyALostOneIsRepeated() {
        fixture.pool.task = ModelTask.EMBEDDING;
        AtomicBoolean dropped = new AtomicBoolean();
        List<RunRequest> runs = new CopyOnWriteArrayList<>();
        ScriptedHead.Script droppingOnce =
                (run, call) -> {
                    runs.add(run);
                    if (dropped.compareAndSet(false, true)) {
                        call.started(Started.newBuilder());
                        call.out.onError(Status.ABORTED.asRuntimeException());
                    } else {
                        encodingTextLengths().play(run, call);
                    }
                };
        fixture.head("a", droppingOnce);
        fixture.head("b", droppingOnce);

        assertInOrder(
                embedTextsOfLengthsUpTo(3 * Limits.MAX_BATCH_TEXTS), 3 * Limits.MAX_BATCH_TEXTS);

        assertThat(runs).hasSize(4).allMatch(run -> run.getRestMillis() == 0);
    }

    @Test
    void aTextWhoseEmbeddingWasLostInARepairIsRepeated() {
        AtomicBoolean lost = new AtomicBoolean();
        ScriptedHead head =
                fixture.head(
                        "a",
                        (run, call) ->
                                (lost.compareAndSet(false, true)
                                                ? ScriptedHead.replying("x")
                                                : embeddingTextLength())
                                        .play(run, call));

        assertInOrder(embedTextsOfLengthsUpTo(3), 3);

        assertThat(head.requests).hasSize(4);
    }

    @ParameterizedTest
    @CsvSource({"GENERATION,''", "EMBEDDING,texts[3]"})
    void aTextBeyondTheContextIsNamedByItsIndex(ModelTask task, String reportedField) {
        fixture.pool.task = task;
        String text = "x".repeat(36);
        Problem tooLong =
                new Problem(Problem.Kind.CONTEXT_LENGTH_EXCEEDED, "Shorten it.", reportedField, 0);
        fixture.head(
                "a",
                (run, call) -> {
                    if (run.getRequest().getPrompt().equals(text)
                            || run.getRequest().getBatch().getTextsList().contains(text)) {
                        call.out.onNext(Problems.failedEvent(tooLong, ""));
                        call.out.onCompleted();
                    } else {
                        (run.getRequest().hasBatch()
                                        ? encodingTextLengths()
                                        : embeddingTextLength())
                                .play(run, call);
                    }
                });

        Caller.Reply reply = embedTextsOfLengthsUpTo(40);

        assertThat(reply.status()).as(reply.body()).isEqualTo(400);
        assertThat(reply.json().at("/error/param").stringValue()).isEqualTo("input[35]");
        assertThat(reply.json().at("/error/message").stringValue())
                .startsWith("input[35] is too long.");
    }

    @Test
    void anEncoderRefusesAChatBeforeAnyWorkerSeesIt() {
        fixture.pool.task = ModelTask.EMBEDDING;
        ScriptedHead head = fixture.head("a", ScriptedHead.replying("x"));

        Caller.Reply reply = caller.post("/v1/chat/completions", GatewayFixture.chat(""));

        assertThat(reply.status()).isEqualTo(400);
        assertThat(reply.body()).contains("is an embedding model");
        assertThat(head.requests).isEmpty();
    }

    @Test
    void base64EncodesTheSameFloats() {
        fixture.head("a", embeddingTextLength());
        String input = "\"input\":\"abc\"";
        JsonNode floats = caller.post(PATH, body(input)).json().at("/data/0/embedding");
        String bytes =
                caller.post(PATH, body(input + ",\"encoding_format\":\"base64\""))
                        .json()
                        .at("/data/0/embedding")
                        .stringValue();
        ByteBuffer read =
                ByteBuffer.wrap(Base64.getDecoder().decode(bytes)).order(ByteOrder.LITTLE_ENDIAN);
        assertThat(read.getFloat()).isEqualTo(floats.get(0).floatValue());
        assertThat(read.getFloat()).isEqualTo(floats.get(1).floatValue());
        assertThat(read.hasRemaining()).isFalse();
    }

    @Test
    void ollamaFormatIsSupported() {
        fixture.head("a", embeddingTextLength());
        JsonNode json = caller.post("/api/embed", body("\"input\":[\"a\",\"b\"]")).json();
        assertThat(json.get("embeddings").size()).isEqualTo(2);
        assertThat(json.at("/embeddings/0/1").floatValue())
                .isCloseTo((float) Math.sqrt(0.5), within(1e-6f));
        assertThat(json.get("prompt_eval_count").intValue())
                .isEqualTo(2 * ScriptedHead.PROMPT_TOKENS);
        assertThat(caller.post("/api/embed", body("\"input\":[],\"truncate\":true")).json())
                .as("an empty list only loads the model")
                .hasToString(
                        "{\"model\":\"%s\",\"embeddings\":[],\"prompt_eval_count\":0}"
                                .formatted(ScriptedPool.NAME));
        Caller.Reply refused = caller.post("/api/embed", body("\"input\":5"));
        assertThat(refused.status()).isEqualTo(400);
        assertThat(refused.json().get("error").isString()).isTrue();
    }

    @ParameterizedTest
    @CsvSource({"/embedding,input", "/embeddings,content"})
    void llamaServerFormatIsAnArray(String path, String field) {
        fixture.head("a", embeddingTextLength());
        JsonNode json = caller.post(path, body("\"%s\":[\"a\",\"b\"]".formatted(field))).json();
        assertThat(json).hasSize(2);
        assertThat(json.at("/1/index").intValue()).isEqualTo(1);
        assertThat(json.at("/1/embedding/0/1").floatValue())
                .isCloseTo((float) Math.sqrt(0.5), within(1e-6f));
    }

    @ParameterizedTest
    @ValueSource(strings = {PATH, "/api/embed"})
    void emptyTextDoesNotFailTheBatch(String path) {
        ScriptedHead head = fixture.head("a", embeddingTextLength());
        Caller.Reply reply = caller.post(path, body("\"input\":[\"abc\",\"\"]"));
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        assertThat(head.requests)
                .extracting(run -> run.getRequest().getPrompt())
                .containsExactlyInAnyOrder("abc", " ");
    }

    @Test
    void dimensionsTruncatesAndRenormalizes() {
        fixture.head("a", embeddingTextLength());
        JsonNode json = caller.post(PATH, body("\"input\":\"abc\",\"dimensions\":1")).json();
        assertThat(json.at("/data/0/embedding")).hasSize(1);
        assertThat(json.at("/data/0/embedding/0").doubleValue()).isEqualTo(1);
        Caller.Reply more = caller.post(PATH, body("\"input\":\"abc\",\"dimensions\":3"));
        assertThat(more.status()).isEqualTo(400);
        assertThat(more.body()).contains("dimensions");
    }

    @Test
    void aModelWithoutEmbeddingsIsRefusedByName() {
        fixture.head("a", ScriptedHead.replying("x"));
        Caller.Reply reply = caller.post(PATH, body("\"input\":[\"a\",\"b\",\"c\"]"));
        assertThat(reply.status()).isEqualTo(400);
        assertThat(reply.json().at("/error/param")).hasToString("\"model\"");
        assertThat(reply.json().at("/error/message").stringValue()).contains(ScriptedPool.MODEL);
    }

    @Test
    void aTextThatIsTooLongIsRefused() {
        fixture.head("a", embeddingTextLength());
        String tooLong = "\"" + "x".repeat(Limits.MAX_PROMPT_BYTES + 1) + "\"";
        Caller.Reply reply = caller.post(PATH, body("\"input\":" + tooLong));
        assertThat(reply.status()).as(reply.body()).isEqualTo(400);
        assertThat(reply.json().at("/error/param")).hasToString("\"input\"");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '\'',
            value = {
                "\"x\":1                                        | input",
                "\"input\":null                                 | input",
                "\"input\":[]                                   | input",
                "\"input\":5                                    | input",
                "\"input\":{\"a\":1}                            | input",
                "\"input\":[1,2]                                | input[0]",
                "\"input\":[\"a\",[1]]                          | input[1]",
                "\"input\":\"a\",\"encoding_format\":\"int8\"   | encoding_format",
                "\"input\":\"a\",\"encoding_format\":1          | encoding_format",
                "\"input\":\"a\",\"dimensions\":0               | dimensions",
                "\"input\":\"a\",\"user\":8                     | user",
            })
    void oneBadFieldIsNamed(String fields, String param) {
        Caller.Reply reply = caller.post(PATH, body(fields));
        assertThat(reply.status()).as(reply.body()).isEqualTo(400);
        assertThat(reply.json().at("/error/param").asString("")).isEqualTo(param);
    }

    @Test
    void anUnknownModelIsNotFound() {
        String body = "{\"model\":\"gpt-9\",\"input\":\"a\"}";
        assertThat(caller.post(PATH, body).status()).isEqualTo(404);
        assertThat(caller.post("/api/embed", body).status()).isEqualTo(404);
    }
}
