package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.GenerationFailed;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** A pool that tries its workers in the order of their ids. */
class ExternalEngineTest {
    @RegisterExtension static final GatewayFixture.Shared SHARED = new GatewayFixture.Shared();

    private static final String CHAT = "/v1/chat/completions";
    private static final String OWN_COPY =
            "\"sahkar_engine\":{\"product\":\"Ollama\",\"own_weights\":true}}";

    private static final ScriptedHead.Script DIES =
            (_, call) -> {
                call.started();
                call.token(0, "one ");
                call.out.onCompleted();
            };

    private static final ScriptedHead.Script DECLINES =
            (_, call) -> {
                Problem problem = Problem.inField("min_p", "Ollama lacks min_p.");
                call.out.onNext(
                        GenerationEvent.newBuilder()
                                .setFailed(
                                        GenerationFailed.newBuilder()
                                                .setProblem(Wire.toWire(problem))
                                                .setDeclined(true))
                                .build());
                call.out.onCompleted();
            };

    private final GatewayFixture fixture = SHARED.get();

    private ScriptedHead engine(String worker, ScriptedHead.Script script) {
        fixture.pool.engines.put(worker, new ShardStatus.Engine("Ollama", true, 1));
        return fixture.head(worker, script);
    }

    private Caller.Reply post(String path, String model, boolean stream, String more) {
        String input =
                path.equals("/v1/responses")
                        ? "\"input\":\"Hi\""
                        : "\"max_tokens\":9,\"messages\":[{\"role\":\"user\",\"content\":\"Hi\"}]";
        return fixture.caller.post(
                path,
                "{\"model\":\"%s\",\"stream\":%b,%s%s}".formatted(model, stream, input, more));
    }

    private static GenerateRequest.Builder request(String model) {
        return GenerateRequest.newBuilder().setModel(model).setPrompt("Hi");
    }

    @ParameterizedTest
    @ValueSource(strings = {CHAT, "/v1/messages", "/v1/responses", "/api/chat"})
    void anOwnCopyServesTheNameButNotTheId(String path) {
        engine("a", ScriptedHead.replying("mine"));
        fixture.head("b", ScriptedHead.replying("ring"));
        for (boolean stream : List.of(false, true)) {
            Caller.Reply byName = post(path, ScriptedPool.NAME, stream, "");
            assertThat(byName.body()).contains("mine", OWN_COPY).doesNotContain(ScriptedPool.MODEL);
            assertThat(byName.header("x-sahkar-weights")).isEqualTo("own");
            assertThat(byName.header("x-sahkar-engine")).isEqualTo("Ollama");

            Caller.Reply byId = post(path, ScriptedPool.MODEL, stream, "");
            assertThat(byId.body()).contains("ring").doesNotContain("sahkar_engine");
            assertThat(byId.header("x-sahkar-weights")).isEqualTo("published");
        }
    }

    @ParameterizedTest
    @CsvSource({
        CHAT + ",true",
        CHAT + ",false",
        "/v1/messages,true",
        "/v1/responses,true",
        "/api/chat,true"
    })
    void aFailoverToAnEngineIsReported(String path, boolean stream) {
        fixture.head("a", DIES);
        engine("b", ScriptedHead.replying("one ", "two"));
        assertThat(post(path, ScriptedPool.NAME, stream, "").body())
                .contains("one ", "two", OWN_COPY);
    }

    @Test
    void grpcReportsEachRouteOfAFailoverToShards() {
        engine("a", DIES);
        fixture.head("b", ScriptedHead.replying("one ", "two"));
        List<GenerationEvent> events = fixture.generate(request(ScriptedPool.NAME));
        assertThat(events.getFirst().getStarted().getEngine()).isEqualTo("Ollama");
        assertThat(events.getFirst().getStarted().getOwnWeights()).isTrue();
        assertThat(events)
                .filteredOn(GenerationEvent::hasRerouted)
                .singleElement()
                .matches(event -> !event.getRerouted().getOwnWeights());
        assertThat(events.getLast().hasFinished()).isTrue();
    }

    @Test
    void aFailoverByIdSkipsOwnCopies() {
        fixture.head("a", DIES);
        ScriptedHead engine = engine("b", ScriptedHead.replying("one ", "mine"));
        fixture.head("c", ScriptedHead.replying("one ", "two"));
        assertThat(
                        fixture.generate(request(ScriptedPool.MODEL).setByName(true))
                                .getLast()
                                .hasFinished())
                .isTrue();
        assertThat(engine.requests).isEmpty();
    }

    @Test
    void declinesUseUpNoAttemptsAndNameTheParameterIfNoRouteIsLeft() {
        List.of("a", "b", "c", "d").forEach(worker -> engine(worker, DECLINES));
        Caller.Reply refused = post(CHAT, ScriptedPool.NAME, false, "");
        assertThat(refused.status()).isEqualTo(400);
        assertThat(refused.json().at("/error/param").asString()).isEqualTo("min_p");

        fixture.head("e", ScriptedHead.replying("ring"));
        assertThat(post(CHAT, ScriptedPool.NAME, false, "").body())
                .contains("ring")
                .doesNotContain("sahkar_engine");
        assertThat(fixture.pool.selections).allMatch(selection -> selection.avoid().isEmpty());
    }

    @Test
    void aFailoverContinuesAfterADecline() {
        fixture.head("a", DIES);
        engine("b", DECLINES);
        fixture.head("c", ScriptedHead.replying("one ", "two"));
        assertThat(post(CHAT, ScriptedPool.NAME, false, "").body())
                .contains("one two")
                .doesNotContain("sahkar_engine");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
                    "response_format":{"type":"json_object"} | {"type":"object"}
                    "response_format":{"type":"json_schema","json_schema":{"schema":{"type":"null"}}} | {"type":"null"}
                    "json_schema":{"type":"null"} | {"type":"null"}
                    "guided_json":"{\\"type\\":\\"null\\"}" | {"type":"null"}
                    "regex":"a" | ''
                    "json_schema":{"type":"null"},"tools":[{"type":"function","function":{"name":"f"}}] | ''
                    """)
    void aHeadGetsTheSchemaOnlyIfItIsTheWholeGrammar(String fields, String schema) {
        ScriptedHead head = engine("a", ScriptedHead.replying("null"));
        post(CHAT, ScriptedPool.NAME, false, "," + fields);
        assertThat(head.requests.getFirst().getRequest().getGrammarSchema()).isEqualTo(schema);
    }

    @Test
    void aGrpcCallerCannotSetTheSchemaOfAGrammar() {
        ScriptedHead head = engine("a", ScriptedHead.replying("{}"));
        fixture.generate(request(ScriptedPool.NAME).setGrammarSchema("{}"));
        fixture.generate(request(ScriptedPool.NAME).setJsonSchema("{\"type\":\"null\"}"));
        assertThat(head.requests)
                .extracting(run -> run.getRequest().getGrammarSchema())
                .containsExactly("", "{\"type\":\"null\"}");
    }
}
