package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import coop.sahkar.coordinator.gateway.http.ApiPaths;
import coop.sahkar.coordinator.state.ModelTask;
import coop.sahkar.proto.v1.FinishReason;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import tools.jackson.databind.JsonNode;

/** Reranking of documents by their relevance to a query. */
class RerankTest {
    private static final double TOLERANCE = 1e-5;

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final Caller caller = fixture.caller;

    private Caller.Reply rerank(String path, String more) {
        return caller.post(path, "{\"model\":\"%s\",%s}".formatted(ScriptedPool.NAME, more));
    }

    /** A head that favors "yes" for documents that contain "rain", and "no" for all others. */
    private static ScriptedHead.Script judging() {
        return (run, call) -> {
            String prompt = run.getRequest().getChat().getMessages(1).getContent();
            boolean relevant = prompt.substring(prompt.indexOf("<Document>")).contains("rain");
            call.started();
            call.logprobs(
                    List.of("Yes", "Yes", " no", "yes"),
                    relevant ? List.of(-1f, -1f, -2f, -3f) : List.of(-2f, -4f, -0.5f, -5f));
            call.finished(FinishReason.FINISH_REASON_LENGTH, 1);
        };
    }

    @Test
    void theBestDocumentComesFirst() {
        ScriptedHead head = fixture.head("a", judging());
        String body = "\"query\":\"Wet?\",\"documents\":[\"sun\",{\"text\":\"rain\"},\"wind\"]";
        for (String path : ApiPaths.RERANK) {
            JsonNode json = rerank(path, body + ",\"return_documents\":true,\"top_n\":2").json();
            assertThat(json.get("results")).hasSize(2);
            JsonNode best = json.at("/results/0");
            assertThat(best.get("index").intValue()).isEqualTo(1);
            assertThat(best.at("/document/text").stringValue()).isEqualTo("rain");
            double yes = Math.exp(-1) + Math.exp(-3);
            assertThat(best.get("relevance_score").doubleValue())
                    .isCloseTo(yes / (yes + Math.exp(-2)), within(TOLERANCE));
            assertThat(json.at("/results/1/relevance_score").doubleValue()).isLessThan(0.5);
        }
        assertThat(head.requests.getFirst().getRequest().getMaxTokens()).isEqualTo(1);
    }

    @Test
    void aModelWithAFixedPromptRejectsAnInstruction() {
        fixture.pool.task = ModelTask.RERANKING;
        fixture.head("a", judging());

        Caller.Reply reply =
                rerank(
                        "/rerank",
                        "\"query\":\"Wet?\",\"documents\":[\"sun\"],\"instruction\":\"Find poems\"");

        assertThat(reply.status()).isEqualTo(400);
        assertThat(reply.json().at("/error/param").asString()).isEqualTo("instruction");
    }

    @Test
    void textsAreRankedInAPlainArray() {
        fixture.head("a", judging());
        String body = "\"query\":\"Wet?\",\"texts\":[\"sun\",\"rain\"],\"return_text\":true";
        JsonNode json = rerank("/rerank", body).json();
        assertThat(json).hasSize(2);
        assertThat(json.at("/0/index").intValue()).isEqualTo(1);
        assertThat(json.at("/0/text").stringValue()).isEqualTo("rain");
        assertThat(json.at("/0/score").doubleValue())
                .isGreaterThan(json.at("/1/score").doubleValue());
    }

    @Test
    void modelThatAnswersNeitherYesNorNoIsRejected() {
        fixture.head("a", ScriptedHead.replying("Perhaps"));
        Caller.Reply reply = rerank("/rerank", "\"query\":\"Wet?\",\"documents\":[\"rain\"]");
        assertThat(reply.status()).isEqualTo(400);
        assertThat(reply.body()).contains("neither yes nor no");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "\"documents\":[\"a\"]                        | query",
                "\"query\":\"a\"                              | documents",
                "\"query\":\"a\",\"documents\":[]             | documents",
                "\"query\":\"a\",\"documents\":[1]            | documents[0]",
                "\"query\":\"a\",\"documents\":[{\"b\":1}]    | documents[0]",
                "\"query\":\"a\",\"documents\":[\"b\"],\"top_n\":-1 | top_n",
            })
    void oneBadFieldIsNamed(String fields, String param) {
        Caller.Reply reply = rerank("/v1/rerank", fields);
        assertThat(reply.status()).as(reply.body()).isEqualTo(400);
        assertThat(reply.json().at("/error/param").asString("")).isEqualTo(param);
    }
}
