package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import coop.sahkar.proto.v1.FinishReason;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import tools.jackson.databind.JsonNode;

/** Documents in the order in which they answer a query. */
class RerankTest {
    private static final double MOST_OFF = 1e-5;

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final Caller caller = fixture.caller;

    private Caller.Reply ranked(String path, String more) {
        return caller.post(path, "{\"model\":\"%s\",%s}".formatted(ScriptedPool.NAME, more));
    }

    /** Says yes to rain, more surely than no; of anything else it is the other way round. */
    private static ScriptedHead.Script judging() {
        return (run, call) -> {
            String asked = run.getRequest().getChat().getMessages(1).getContent();
            boolean fits = asked.substring(asked.indexOf("<Document>")).contains("rain");
            call.started();
            call.chances(
                    List.of("Yes", "Yes", " no", "yes"),
                    fits ? List.of(-1f, -1f, -2f, -3f) : List.of(-2f, -4f, -0.5f, -5f));
            call.finished(FinishReason.FINISH_REASON_LENGTH, 1);
        };
    }

    @Test
    void theBestDocumentComesFirst() {
        ScriptedHead head = fixture.head("a", judging());
        String body = "\"query\":\"Wet?\",\"documents\":[\"sun\",{\"text\":\"rain\"},\"wind\"]";
        for (String path : ApiPaths.RERANK) {
            JsonNode json = ranked(path, body + ",\"return_documents\":true,\"top_n\":2").json();
            assertThat(json.get("results")).hasSize(2);
            JsonNode best = json.at("/results/0");
            assertThat(best.get("index").intValue()).isEqualTo(1);
            assertThat(best.at("/document/text").stringValue()).isEqualTo("rain");
            double yes = Math.exp(-1) + Math.exp(-3);
            assertThat(best.get("relevance_score").doubleValue())
                    .isCloseTo(yes / (yes + Math.exp(-2)), within(MOST_OFF));
            assertThat(json.at("/results/1/relevance_score").doubleValue()).isLessThan(0.5);
        }
        assertThat(head.requests.getFirst().getRequest().getMaxTokens()).isEqualTo(1);
    }

    @Test
    void textsAreRankedInAPlainArray() {
        fixture.head("a", judging());
        String body = "\"query\":\"Wet?\",\"texts\":[\"sun\",\"rain\"],\"return_text\":true";
        JsonNode json = ranked("/rerank", body).json();
        assertThat(json).hasSize(2);
        assertThat(json.at("/0/index").intValue()).isEqualTo(1);
        assertThat(json.at("/0/text").stringValue()).isEqualTo("rain");
        assertThat(json.at("/0/score").doubleValue())
                .isGreaterThan(json.at("/1/score").doubleValue());
    }

    @Test
    void aModelThatSaysNeitherIsNamed() {
        fixture.head("a", ScriptedHead.saying("Perhaps"));
        Caller.Reply reply = ranked("/rerank", "\"query\":\"Wet?\",\"documents\":[\"rain\"]");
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
                "\"query\":\"a\",\"documents\":[\"b\"],\"top_n\":0 | top_n",
            })
    void oneBadFieldIsNamed(String fields, String param) {
        Caller.Reply reply = ranked("/v1/rerank", fields);
        assertThat(reply.status()).as(reply.body()).isEqualTo(400);
        assertThat(reply.json().at("/error/param").asString("")).isEqualTo(param);
    }
}
