package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.within;

import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceException;
import coop.sahkar.client.RankedDocument;
import coop.sahkar.client.RetrievalOptions;
import coop.sahkar.deploy.cli.support.Json;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import coop.sahkar.worker.ring.RingOptions;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** A pool serves two real MiniLM models, and agrees with the reference of make_encoders.py. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SystemStage
class EncoderIT {
    private static final JsonMapper JSON = new JsonMapper();
    private static final String TOO_LONG = "word ".repeat(600);
    private static final int CONTEXT = 512;

    private InProcessPool pool;
    private Http http;
    private JsonNode reference;
    private String embedder;
    private String reranker;

    @BeforeAll
    void start(@TempDir Path scratch) throws Exception {
        Path folder =
                ConfiguredPath.orSkip(
                        "sahkar.test.encoders", "the folder of make_encoders.py", "real encoders");
        reference = JSON.readTree(folder.resolve("reference.json"));
        pool = InProcessPool.start(scratch, Instant.now());
        pool.startWorkers(1, RingOptions.FAST_LINK_CODECS);
        pool.publish(folder.resolve("all-MiniLM-L6-v2-F16.gguf"), 1);
        embedder = pool.model();
        pool.publish(folder.resolve("ms-marco-MiniLM-L6-v2-F16.gguf"), 1);
        reranker = pool.model();
        http = new Http(pool.address());
    }

    @AfterAll
    void closePool() {
        if (pool != null) {
            pool.close();
        }
    }

    private JsonNode post(int status, String path, Object... fields) throws Exception {
        HttpResponse<String> response = http.post(path, Json.write(Json.object(fields)));
        assertThat(response.statusCode()).as(response.body()).isEqualTo(status);
        return JSON.readTree(response.body());
    }

    @Test
    void vectorsMatchTheReference() throws Exception {
        JsonNode data =
                post(200, "/v1/embeddings", "model", embedder, "input", reference.get("texts"))
                        .get("data");

        assertThat(data).hasSameSizeAs(reference.get("vectors"));
        for (int text = 0; text < data.size(); text++) {
            JsonNode actual = data.get(text).get("embedding");
            JsonNode expected = reference.get("vectors").get(text);
            double cosine =
                    IntStream.range(0, expected.size())
                            .mapToDouble(i -> actual.get(i).asDouble() * expected.get(i).asDouble())
                            .sum();
            assertThat(cosine).as("text %d", text).isCloseTo(1, within(1e-4));
        }
    }

    @Test
    void scoresAndRankingMatchTheReference() throws Exception {
        JsonNode logits = reference.get("logits");

        JsonNode results =
                post(
                                200,
                                "/v1/rerank",
                                "model",
                                reranker,
                                "query",
                                reference.get("query"),
                                "documents",
                                reference.get("texts"))
                        .get("results");

        assertThat(results.valueStream().map(result -> result.get("index").asInt()))
                .containsExactlyElementsOf(
                        IntStream.range(0, logits.size())
                                .boxed()
                                .sorted(Comparator.comparingDouble(i -> -logits.get(i).asDouble()))
                                .toList());
        for (JsonNode result : results) {
            double score = result.get("relevance_score").asDouble();
            assertThat(Math.log(score / (1 - score)))
                    .isCloseTo(logits.get(result.get("index").asInt()).asDouble(), within(0.05));
        }
    }

    @Test
    void aTextThatIsTooLongIsNamedOrTruncated() throws Exception {
        List<String> texts = new ArrayList<>(Collections.nCopies(40, ""));
        texts.set(35, TOO_LONG);

        JsonNode embedded = post(400, "/v1/embeddings", "model", embedder, "input", texts);
        JsonNode ranked = post(400, "/rerank", "model", reranker, "query", "q", "documents", texts);
        JsonNode truncated = post(200, "/api/embed", "model", embedder, "input", TOO_LONG);

        assertThat(embedded.at("/error/param").asString()).isEqualTo("input[35]");
        assertThat(embedded.at("/error/message").asString()).contains("602 tokens");
        assertThat(ranked.at("/error/param").asString()).isEqualTo("documents[35]");
        assertThat(truncated.get("prompt_eval_count").asInt()).isEqualTo(CONTEXT);
    }

    @Test
    void theLimitsOfCohereAndVllmTruncateATextBeforeItIsComputed() throws Exception {
        List<String> documents = List.of("boil an egg", "boil an egg " + TOO_LONG);
        JsonNode cohere =
                post(
                        200,
                        "/v2/rerank",
                        "model",
                        reranker,
                        "query",
                        "egg",
                        "documents",
                        documents,
                        "max_tokens_per_doc",
                        3);
        JsonNode vllm =
                post(
                        200,
                        "/v1/embeddings",
                        "model",
                        embedder,
                        "input",
                        documents,
                        "truncate_prompt_tokens",
                        5);

        assertThat(cohere.at("/results/0/relevance_score").asDouble())
                .isCloseTo(cohere.at("/results/1/relevance_score").asDouble(), within(1e-4));
        assertThat(vllm.at("/usage/prompt_tokens").asInt()).isEqualTo(10);
        assertThat(
                        post(
                                        400,
                                        "/v1/embeddings",
                                        "model",
                                        embedder,
                                        "input",
                                        "a",
                                        "truncate_prompt_tokens",
                                        0)
                                .at("/error/param")
                                .asString())
                .isEqualTo("truncate_prompt_tokens");
    }

    @Test
    void theLibraryEmbedsAndReranksLikeTheHttpApi() throws Exception {
        List<String> texts = new ArrayList<>(Collections.nCopies(300, "egg"));
        texts.set(280, TOO_LONG);
        JsonNode vector =
                post(200, "/v1/embeddings", "model", embedder, "input", "egg")
                        .at("/data/0/embedding");
        JsonNode score =
                post(
                                200,
                                "/v1/rerank",
                                "model",
                                reranker,
                                "query",
                                "eggs",
                                "documents",
                                List.of("egg"))
                        .at("/results/0/relevance_score");

        try (InferenceClient client =
                InferenceClient.builder().pool(pool.address()).time(TestDefaults.TIME).build()) {
            assertThatThrownBy(() -> client.embed(embedder, texts))
                    .isInstanceOf(InferenceException.class)
                    .hasMessageContaining("[280]");
            List<float[]> vectors =
                    client.embed(embedder, texts, RetrievalOptions.DEFAULT.truncating()).vectors();
            assertThat(vectors).hasSize(300);
            assertThat((double) vectors.getLast()[7])
                    .isCloseTo(vector.get(7).asDouble(), within(1e-3));
            assertThat(
                            client.embed(
                                            embedder,
                                            List.of("egg"),
                                            RetrievalOptions.DEFAULT.withDimensions(8))
                                    .vectors()
                                    .getFirst())
                    .hasSize(8);

            RankedDocument best =
                    client.rerank(reranker, "eggs", List.of("train", "egg")).getFirst();
            assertThat(best.index()).isEqualTo(1);
            assertThat(best.score()).isCloseTo(score.asDouble(), within(1e-2));
            assertThatThrownBy(() -> client.embed(reranker, "egg"))
                    .hasMessageContaining("is a reranker");
        }
    }

    @Test
    void aChatIsRefusedWithTheEndpointToUse() throws Exception {
        Object messages = List.of(Json.object("role", "user", "content", "Hi"));
        for (String path : List.of("/v1/chat/completions", "/api/chat")) {
            assertThat(
                            post(400, path, "model", embedder, "messages", messages, "stream", true)
                                    .toString())
                    .contains("is an embedding model", "/v1/embeddings");
        }
        assertThat(post(400, "/v1/embeddings", "model", reranker, "input", "Hi").toString())
                .contains("is a reranker", "/v1/rerank");
    }
}
