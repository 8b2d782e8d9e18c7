package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.base.ModelNames;
import coop.sahkar.coordinator.gateway.completion.CompletionHeaders;
import coop.sahkar.coordinator.state.ModelTask;
import coop.sahkar.proto.v1.ModelStatus;
import java.util.List;
import java.util.Map;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** An alias of the models "first" and "second". */
class AliasSelectionTest {
    @RegisterExtension
    static final GatewayFixture.Shared SERVER =
            new GatewayFixture.Shared(
                    GatewayFixture.OPTIONS.withAliases(Map.of("claude-*", "default")));

    private static final String HI = "\"messages\":[{\"role\":\"user\",\"content\":\"Hi\"}]";

    private final GatewayFixture fixture = SERVER.get();

    private final ScriptedHead head = fixture.head("a", ScriptedHead.replying("A"));

    @BeforeEach
    void publish() {
        fixture.pool.names = List.of("first", "second");
        fixture.pool.aliases = Map.of("default", fixture.pool.names);
    }

    private void changeFirst(UnaryOperator<ModelStatus.Builder> change) {
        fixture.pool.modelStatus =
                model -> model.getName().equals("first") ? change.apply(model) : model;
    }

    private Caller.Reply post(String path, String model, String fields) {
        return fixture.caller.post(path, "{\"model\":\"%s\",%s}".formatted(model, fields));
    }

    private String selected(String path, String fields) {
        return ModelNames.of(post(path, "default", fields).header(CompletionHeaders.MODEL));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "/v1/chat/completions",
                "/v1/messages",
                "/v1/responses",
                "/api/chat",
                "/completion"
            })
    void generationSkipsAnEncoder(String path) {
        String fields =
                path.equals("/completion")
                        ? "\"prompt\":\"Hi\""
                        : HI + ",\"input\":\"Hi\",\"stream\":false";
        assertThat(selected(path, fields)).isEqualTo("first");
        fixture.pool.tasks = Map.of("first", ModelTask.EMBEDDING);
        for (String name : List.of("default", "claude-opus")) {
            Caller.Reply reply = post(path, name, fields);
            assertThat(reply.status()).as(reply.body()).isEqualTo(200);
            assertThat(reply.header(CompletionHeaders.MODEL)).startsWith("second@");
            assertThat(reply.json().get("model").asString()).isNotEqualTo(name);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"/v1/embeddings", "/embedding", "/api/embed", "/api/embeddings"})
    void embeddingsNeverComeFromAnotherModel(String path) {
        String fields = "\"input\":\"x\",\"prompt\":\"x\"";
        changeFirst(model -> model.setReady(false));
        assertThat(selected("/v1/chat/completions", HI)).isEqualTo("second");
        assertThat(selected(path, fields)).isEqualTo("first");
        fixture.pool.tasks = Map.of("first", ModelTask.EMBEDDING, "second", ModelTask.EMBEDDING);
        assertThat(selected(path, fields)).isEqualTo("first");
        fixture.pool.tasks = Map.of("first", ModelTask.RERANKING, "second", ModelTask.EMBEDDING);
        assertThat(selected(path, fields)).isEqualTo("second");

        fixture.pool.names = List.of("second");
        Caller.Reply reply = post(path, "default", fields);
        assertThat(reply.status()).isEqualTo(404);
        assertThat(reply.body()).contains("first, which this alias lists, is not published");
    }

    @Test
    void rerankingSkipsAnEmbeddingModelButNotAnUnavailableReranker() {
        String fields = "\"query\":\"q\",\"documents\":[\"d\"]";
        changeFirst(model -> model.setReady(false));
        fixture.pool.tasks = Map.of("first", ModelTask.RERANKING, "second", ModelTask.RERANKING);
        assertThat(selected("/v1/rerank", fields)).isEqualTo("first");
        fixture.pool.tasks = Map.of("first", ModelTask.EMBEDDING, "second", ModelTask.RERANKING);
        assertThat(selected("/v1/rerank", fields)).isEqualTo("second");
    }

    @Test
    void anImageInAnEarlierTurnKeepsTheChatWithTheModelThatReadsIt() {
        fixture.pool.modelStatus = model -> model.setVision(model.getName().equals("second"));
        String chat =
                """
                "messages":[{"role":"user","content":[
                 {"type":"image_url","image_url":{"url":"data:image/png;base64,AAAA"}}]},
                 {"role":"assistant","content":"Red."},{"role":"user","content":"Why?"}]
                """;
        assertThat(selected("/v1/chat/completions", chat)).isEqualTo("second");
        assertThat(selected("/v1/chat/completions", HI)).isEqualTo("first");
    }

    @Test
    void aSuffixSkipsAModelWithoutFillInTheMiddle() {
        String fields = "\"prompt\":\"a\",\"suffix\":\"c\"";
        // The gateway remembers this of the first model; the fake head has one vocabulary for both.
        assertThat(post("/v1/completions", "first", fields).status()).isEqualTo(400);
        head.controlTokens = List.of("<|fim_prefix|>", "<|fim_suffix|>", "<|fim_middle|>");

        assertThat(selected("/v1/completions", fields)).isEqualTo("second");
        assertThat(selected("/v1/completions", "\"prompt\":\"a\"")).isEqualTo("first");
    }
}
