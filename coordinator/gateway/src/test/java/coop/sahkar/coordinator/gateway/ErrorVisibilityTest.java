package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.proto.MarkedText;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.PoolStatus;
import java.net.http.HttpRequest;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** What callers with and without a key learn about a worker that fails, in every API. */
class ErrorVisibilityTest {
    private static final String WORKER = ScriptedPool.DONOR;
    private static final String CHAT =
            "\"messages\":[{\"role\":\"user\",\"content\":\"Hi\"}],\"max_tokens\":9";

    /** Request bodies by path, without the model. */
    private static final Map<String, String> REQUESTS =
            new TreeMap<>(
                    Map.of(
                            "/v1/chat/completions",
                            CHAT,
                            "/v1/messages",
                            CHAT,
                            "/api/chat",
                            CHAT,
                            "/v1/responses",
                            "\"input\":\"Hi\"",
                            "/v1/completions",
                            "\"prompt\":\"Hi\"",
                            "/completion",
                            "\"prompt\":\"Hi\""));

    private static final Map<String, String> WITHOUT_STREAM =
            new TreeMap<>(
                    Map.of(
                            "/v1/messages/count_tokens",
                                    "\"messages\":[{\"role\":\"user\",\"content\":\"Hi\"}]",
                            "/v1/embeddings", "\"input\":\"Hi\"",
                            "/tokenize", "\"content\":\"Hi\"",
                            "/detokenize", "\"tokens\":[72]"));

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();

    private String post(String path, String fields, boolean withKey) {
        String body = "{\"model\":\"%s\",%s}".formatted(ScriptedPool.NAME, fields);
        var request =
                HttpRequest.newBuilder(fixture.caller.postRequest(path, body), (_, _) -> true);
        if (withKey) {
            request.header("authorization", "Bearer " + ScriptedPool.HOST_KEY);
        }
        Caller.Reply reply = fixture.caller.send(request.build());
        return reply.raw().headers().map() + reply.body();
    }

    private void assertOnlyMembersSee(String path, String fields, String... secrets) {
        assertThat(post(path, fields, true)).as(path).contains(secrets);
        assertThat(post(path, fields, false))
                .as(path)
                .containsPattern("[Ww]orker [0-9a-f]{8} ")
                .doesNotContain(secrets);
    }

    @Test
    void aRefusalNamesWorkersOnlyToMembers() {
        fixture.pool.refusal =
                new Problem(
                        Problem.Kind.MODEL_INCOMPLETE,
                        MarkedText.format("Worker %s is offline.", MarkedText.worker(WORKER)),
                        "",
                        0);

        REQUESTS.forEach((path, fields) -> assertOnlyMembersSee(path, fields, WORKER));
        WITHOUT_STREAM.forEach((path, fields) -> assertOnlyMembersSee(path, fields, WORKER));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aWorkersOwnReportReachesOnlyMembers(boolean stream) {
        Problem report =
                Problem.of(Problem.Kind.INTERNAL, "ravis-mac at 10.0.0.8 lost /home/ravi/x");
        fixture.head(
                WORKER,
                (_, call) -> {
                    call.started();
                    call.token(0, "Hello");
                    call.out.onNext(Problems.failedEvent(report, WORKER));
                    call.out.onCompleted();
                });

        REQUESTS.forEach((path, fields) ->
                assertOnlyMembersSee(path, fields + ",\"stream\":" + stream, "ravi", "10.0.0.8"));
    }

    @Test
    void anUnreachableHeadIsNamedOnlyToMembers() {
        fixture.head(WORKER, ScriptedHead.replying()).close();

        assertOnlyMembersSee("/tokenize", "\"content\":\"Hi\"", WORKER);
        assertOnlyMembersSee("/detokenize", "\"tokens\":[72]", WORKER);
    }

    @ParameterizedTest
    @EnumSource(Problem.Kind.class)
    void noKindOfReportNamesItsWorker(Problem.Kind kind) {
        Problem report =
                Problem.of(
                        kind,
                        "The session needs 9 tokens of KV cache; worker %s has 8 in total."
                                .formatted(WORKER));

        MarkedText text = Problems.fromHead(report, WORKER).marked();

        assertThat(text.text()).contains(report.message());
        assertThat(text.anonymized(_ -> "label")).doesNotContain(WORKER).isNotBlank();
    }

    @Test
    void theStatusHidesWhatWorkersAndOperatorsWrote() {
        MarkedText explanation =
                MarkedText.format("Worker %s is offline.", MarkedText.worker(WORKER));
        fixture.pool.status =
                status -> {
                    PoolStatus.Builder failing = status.toBuilder();
                    failing.addModelsBuilder()
                            .setModelId(ScriptedPool.MODEL)
                            .setFault("NaN in /home/asha")
                            .setExplanation(explanation.text())
                            .addAllExplanationMentions(Wire.mentions(explanation));
                    failing.getWorkersBuilder(0).setExcluded("asha has left");
                    return failing.build();
                };

        assertThat(fixture.caller.get("/status").body())
                .containsPattern("Worker [0-9a-f]{8} is offline")
                .doesNotContain("asha");
        assertThat(fixture.caller.send("GET", "/status", ScriptedPool.HOST_KEY, Map.of()).body())
                .contains(explanation.text(), "NaN in /home/asha", "asha has left");
    }
}
