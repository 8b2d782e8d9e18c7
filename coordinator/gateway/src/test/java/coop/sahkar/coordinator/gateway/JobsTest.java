package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.proto.v1.FinishReason;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** What an account's many requests meet: the queue for its limits per minute, and the flex tier. */
class JobsTest {
    private static final String CHAT = "/v1/chat/completions";
    private static final String PLAIN = GatewayFixture.chat("");
    private static final String FLEX = GatewayFixture.chat(",\"service_tier\":\"flex\"");

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final ScriptedHead head = fixture.head("a", ScriptedHead.replying("fine"));
    private final String key = key(fixture, "asha");

    @BeforeEach
    void limits() {
        fixture.pool.set("tiers.member.requests_per_minute", 1);
        fixture.pool.maxConcurrent = 8;
        fixture.pool.maxWaiting = 2;
    }

    @Test
    void requestsWithoutStreamingWaitForTheMinuteInABoundedQueue() {
        assertThat(status(send(key, PLAIN))).isEqualTo(200);
        CompletableFuture<HttpResponse<String>> second = send(key, PLAIN);
        awaitMetric("throttled", 1);
        CompletableFuture<HttpResponse<String>> third = send(key, PLAIN);
        awaitMetric("throttled", 2);

        assertThat(Caller.result(send(key, PLAIN)).body()).contains("per minute", "queue is full");
        assertThat(status(send(key, GatewayFixture.chat(",\"stream\":true")))).isEqualTo(429);
        fixture.advanceUntil(62_000, second::isDone);
        assertThat(Caller.result(second).body()).contains("fine");
        assertThat(third).isNotDone();
        fixture.advanceUntil(62_000, third::isDone);
        assertThat(Caller.result(third).body()).contains("fine");
    }

    @Test
    void aLongWaitIsKeptAlive() {
        try (GatewayFixture own = new GatewayFixture(GatewayFixture.OPTIONS, 1)) {
            own.head("a", ScriptedHead.replying("fine"));
            own.pool.maxWaiting = 2;
            own.pool.set("tiers.member.requests_per_minute", 1);
            HttpRequest request =
                    request(own, key(own, "asha"), GatewayFixture.chat(",\"verbosity\":\"low\""));
            assertThat(own.caller.send(request).status()).isEqualTo(200);
            Caller.Streaming waiting = own.caller.stream(request);
            await().until(() ->
                    own.caller.get("/metrics").body().contains("generations_throttled 1"));

            own.advanceUntil(
                    GatewayLimits.BUFFERED_HEADERS_MILLIS, () -> !waiting.lines().isEmpty());
            assertThat(waiting.lines()).containsOnly("");
            own.advanceUntil(20_000, waiting.response()::isDone);
            assertThat(waiting.allLines().getLast()).contains("fine");
            assertThat(Caller.result(waiting.response()).headers().map())
                    .containsEntry("x-sahkar-served-by", List.of("anyone"))
                    .containsEntry("x-sahkar-adjusted", List.of("verbosity"));
        }
    }

    @Test
    void aClientThatHangsUpLeavesTheQueue() {
        assertThat(status(send(key, PLAIN))).isEqualTo(200);
        CompletableFuture<HttpResponse<String>> waiting = send(key, PLAIN);
        awaitMetric("throttled", 1);

        waiting.cancel(true);

        awaitMetric("throttled", 0);
        assertThat(head.calls).hasSize(1);
    }

    @Test
    void aCallerWithoutAKeyIsRefusedAtOnceEvenWithFlex() {
        fixture.pool.set("tiers.anonymous.requests_per_minute", 1);

        assertThat(fixture.caller.chat(FLEX).status()).isEqualTo(200);
        assertThat(fixture.caller.chat(FLEX).status()).isEqualTo(429);
        assertThat(fixture.caller.chat(PLAIN).status()).isEqualTo(429);
    }

    @ParameterizedTest
    @CsvSource({"10, 1", "50, 4", "0, 0"})
    void flexIsOutsideTheMinuteAndCountsLessAgainstTheDay(int percent, int tokensEach) {
        fixture.pool.log.propose(
                new Command.AnnounceCoordinator(
                        new CoordinatorRecord("c1", "c1:1", FeatureLevel.SUPPORTED, "k1")));
        fixture.pool.log.propose(new Command.RaiseLevel(FeatureLevel.SUPPORTED));
        fixture.pool.set("flex.daily_percent", percent);

        for (int i = 0; i < 3; i++) {
            assertThat(Caller.result(send(key, FLEX)).body()).contains("\"service_tier\":\"flex\"");
        }

        assertThat(head.requests).allMatch(run -> run.getRequest().getFlex());
        await().untilAsserted(() ->
                assertThat(
                                fixture.caller
                                        .send("GET", "/v1/usage", key, Map.of())
                                        .json()
                                        .findValue("tokens_today")
                                        .asInt())
                        .isEqualTo(3 * tokensEach));
        assertThat(status(send(key, PLAIN))).isEqualTo(200);
    }

    @Test
    void flexTakesNoPlaceOfOtherRequestsAndNeverTimesOut() {
        fixture.pool.maxConcurrent = 1;
        head.setScript((_, call) -> call.started());
        List<CompletableFuture<HttpResponse<String>>> first =
                new ArrayList<>(List.of(send(key, FLEX)));
        await().until(() -> head.calls.size() == 1);
        int selected = fixture.pool.selections.size();
        Stream.generate(() -> send(key, FLEX)).limit(3).forEach(first::add);
        await().until(() -> first.stream().anyMatch(CompletableFuture::isDone));
        assertThat(first)
                .filteredOn(CompletableFuture::isDone)
                .map(JobsTest::status)
                .containsExactly(429);
        assertThat(fixture.pool.selections).hasSize(selected);

        head.setScript(ScriptedHead.replying("fine"));
        assertThat(status(send(key(fixture, "bela"), PLAIN))).isEqualTo(200);
        fixture.jump(2L * fixture.pool.waitMillis);
        head.calls.getFirst().finished(FinishReason.FINISH_REASON_STOP, 0);

        assertThat(first).map(JobsTest::status).containsExactlyInAnyOrder(200, 200, 200, 429);
    }

    @Test
    void flexForAnUnknownModelIsRefusedWhileOthersWait() {
        fixture.pool.maxConcurrent = 1;
        head.setScript((_, call) -> call.started());
        try (var _ = fixture.caller.stream(fixture.caller.postRequest(CHAT, PLAIN));
                var _ = fixture.caller.stream(fixture.caller.postRequest(CHAT, PLAIN))) {
            await().until(() -> fixture.gateway.waiting() == 1);

            assertThat(status(send(key, FLEX.replace(ScriptedPool.NAME, "tin")))).isEqualTo(404);
        }
    }

    @ParameterizedTest
    @CsvSource({
        "/v1/completions",
        "/v1/responses",
        "/v1/messages",
        "/api/chat",
        "/completion",
        "/v1/embeddings"
    })
    void everyApiHasFlex(String path) {
        head.setScript(
                path.endsWith("embeddings")
                        ? EmbeddingsTest.embeddingTextLength()
                        : ScriptedHead.replying("fine"));
        String input =
                switch (path) {
                    case "/v1/responses", "/v1/embeddings" -> "\"input\":\"Hi\"";
                    case "/v1/messages", "/api/chat" ->
                            "\"max_tokens\":9,\"messages\":[{\"role\":\"user\",\"content\":\"Hi\"}]";
                    default -> "\"prompt\":\"Hi\"";
                };

        Caller.Reply reply =
                fixture.caller.post(
                        path,
                        "{\"model\":\"%s\",\"service_tier\":\"flex\",%s}"
                                .formatted(ScriptedPool.NAME, input));

        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        assertThat(head.requests).singleElement().matches(run -> run.getRequest().getFlex());
    }

    @Test
    void theBatchApiNamesTheCommand() {
        Caller.Reply reply = fixture.caller.post("/v1/batches", "{}");

        assertThat(reply.status()).isEqualTo(404);
        assertThat(reply.body()).contains("sahkar batch FILE");
    }

    private static String key(GatewayFixture fixture, String account) {
        return fixture.caller
                .send("POST", "/v1/keys", ScriptedPool.HOST_KEY, Map.of("account", account))
                .json()
                .get("secret")
                .asString();
    }

    private static HttpRequest request(GatewayFixture fixture, String apiKey, String body) {
        return HttpRequest.newBuilder(fixture.caller.postRequest(CHAT, body), (_, _) -> true)
                .header("authorization", "Bearer " + apiKey)
                .build();
    }

    private CompletableFuture<HttpResponse<String>> send(String apiKey, String body) {
        return fixture.caller
                .http()
                .sendAsync(request(fixture, apiKey, body), HttpResponse.BodyHandlers.ofString());
    }

    private static int status(CompletableFuture<HttpResponse<String>> response) {
        return Caller.result(response).statusCode();
    }

    private void awaitMetric(String name, int count) {
        String metric = "sahkar_generations_%s %d.0".formatted(name, count);
        await().until(() -> fixture.caller.get("/metrics").body().contains(metric));
    }
}
