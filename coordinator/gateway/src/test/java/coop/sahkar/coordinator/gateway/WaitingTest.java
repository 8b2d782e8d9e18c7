package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.linecorp.armeria.client.WebClient;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.generation.AdmissionController;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.testing.TestDefaults;
import io.grpc.Status;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import tools.jackson.databind.JsonNode;

/** Tests what clients see while every chain is at capacity. */
class WaitingTest {
    private static final String STREAM = GatewayFixture.chat(",\"stream\":true");
    private static final Problem FULL =
            new Problem(Problem.Kind.OVERLOADED, "Every chain is full.", "", 1_000);

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    /** A stream without a head sends its headers first, and a keep-alive one interval later. */
    private static final int FIRST_PING_MILLIS =
            GatewayFixture.TIMEOUTS.headersMillis() + GatewayFixture.TIMEOUTS.pingMillis();

    private final GatewayFixture fixture = SERVER.get();
    private final Caller caller = fixture.caller;

    @Test
    void aRequestWaitsForCapacityAndItsClientGetsPings() {
        fixture.head("a", ScriptedHead.replying("fine"));
        fixture.pool.maxWaiting = 2;
        fixture.pool.refusal = FULL;
        fixture.pool.waitMillis = Integer.MAX_VALUE;
        Caller.Streaming stream = caller.stream(caller.postRequest("/v1/chat/completions", STREAM));
        await().until(() -> fixture.gateway.waiting() == 1);
        assertThat(fixture.gateway.running()).isZero();
        assertThat(caller.get("/metrics").body()).contains("sahkar_generations_waiting 1.0");
        fixture.advanceUntil(FIRST_PING_MILLIS, () -> stream.count(": ping") > 0);
        assertThat(fixture.pool.selections).hasSizeGreaterThan(3);
        fixture.pool.refusal = null;
        pollQueue();
        assertThat(stream.allLines())
                .anyMatch(line -> line.contains("fine"))
                .endsWith("data: [DONE]", "");
        assertThat(fixture.gateway.waiting()).isZero();
    }

    /** Ollama clients do not understand SSE comments, so an empty chunk prevents their timeouts. */
    @Test
    void ollamaClientsGetEmptyChunksAsKeepAlives() {
        fixture.head("a", ScriptedHead.replying("fine"));
        fixture.pool.maxWaiting = 2;
        fixture.pool.refusal = FULL;
        fixture.pool.waitMillis = Integer.MAX_VALUE;
        Caller.Streaming stream = caller.stream(caller.postRequest("/api/chat", STREAM));
        await().until(() -> fixture.gateway.waiting() == 1);
        fixture.advanceUntil(FIRST_PING_MILLIS, () -> !stream.lines().isEmpty());
        JsonNode first = Caller.JSON.readTree(stream.lines().getFirst());
        assertThat(first.at("/message/content").stringValue()).isEmpty();
        assertThat(first.get("done").booleanValue()).isFalse();
        fixture.pool.refusal = null;
        pollQueue();
        assertThat(stream.allLines())
                .map(line -> Caller.JSON.readTree(line))
                .anyMatch(line -> line.at("/message/content").asString("").equals("fine"));
    }

    /** Proxies disconnect after a minute without a byte, and Codex after five without an event. */
    @ParameterizedTest
    @CsvSource({
        "/v1/chat/completions, : ping, 1",
        "/v1/messages, event: ping, 1",
        "/v1/responses, event: response.in_progress, 2"
    })
    void aClientGetsKeepAlivesDuringALongPrefill(String path, String keepAlive, int times) {
        ScriptedHead head = fixture.head("a", (_, call) -> call.started());
        String body = STREAM.replace("messages", path.endsWith("responses") ? "input" : "messages");
        Caller.Streaming stream = caller.stream(caller.postRequest(path, body));
        await().until(() -> !stream.lines().isEmpty());
        ScriptedHead.Call call = head.calls.getFirst();
        for (int millis = 0; millis < GatewayFixture.TIMEOUTS.pingMillis(); millis += 500) {
            call.prefilled(1);
            fixture.jump(500);
        }
        fixture.advanceUntil(0, () -> stream.count(keepAlive) >= times);
        call.token(0, "fine");
        call.finished(FinishReason.FINISH_REASON_STOP, 1);
        assertThat(stream.allLines())
                .filteredOn(keepAlive::equals)
                .hasSizeGreaterThanOrEqualTo(times);
    }

    @Test
    void aWaitingResponsesStreamGetsEventsAndIsCreatedOnce() {
        fixture.head("a", ScriptedHead.replying("fine"));
        fixture.pool.maxWaiting = 2;
        fixture.pool.refusal = FULL;
        fixture.pool.waitMillis = Integer.MAX_VALUE;
        Caller.Streaming stream =
                caller.stream(
                        caller.postRequest("/v1/responses", STREAM.replace("messages", "input")));
        await().until(() -> fixture.gateway.waiting() == 1);
        fixture.advanceUntil(
                FIRST_PING_MILLIS + GatewayFixture.TIMEOUTS.pingMillis(),
                () -> stream.count("event: response.in_progress") > 0);
        fixture.pool.refusal = null;
        pollQueue();
        assertThat(stream.allLines())
                .startsWith("event: response.created")
                .containsOnlyOnce("event: response.created", "event: response.completed");
    }

    @Test
    void aQueuedRequestWithoutStreamingGetsWhitespace() {
        fixture.head("a", ScriptedHead.replying("fine"));
        fixture.pool.maxWaiting = 2;
        fixture.pool.refusal = FULL;
        fixture.pool.waitMillis = Integer.MAX_VALUE;
        Caller.Streaming reply =
                caller.stream(caller.postRequest("/v1/chat/completions", GatewayFixture.chat("")));
        await().until(() -> fixture.gateway.waiting() == 1);
        fixture.jump(fixture.time.stretch(GatewayLimits.BUFFERED_HEADERS_MILLIS));
        fixture.advanceUntil(0, () -> !reply.lines().isEmpty());
        fixture.pool.refusal = null;
        pollQueue();
        JsonNode body = Caller.JSON.readTree(String.join("\n", reply.allLines()));
        assertThat(body.at("/choices/0/message/content").stringValue()).isEqualTo("fine");
    }

    @ParameterizedTest
    @CsvSource({
        "h1c, /v1/chat/completions, messages",
        "h2c, /v1/chat/completions, messages",
        "h2c, /v1/completions, prompt",
        "h1c, /v1/responses, input",
        "h2c, /v1/messages, messages",
        "h1c, /api/chat, messages",
        "h1c, /completion, prompt"
    })
    void aLateErrorWithoutStreamingAbortsTheResponse(String protocol, String path, String field) {
        fixture.head("a", ScriptedHead.replying("fine"));
        fixture.pool.maxWaiting = 2;
        fixture.pool.refusal = FULL;
        fixture.pool.waitMillis = Integer.MAX_VALUE;
        Object input =
                field.equals("prompt") ? "Hi" : List.of(Map.of("role", "user", "content", "Hi"));
        Map<String, ?> request = Map.of("model", ScriptedPool.NAME, field, input, "stream", false);
        List<String> parts = new CopyOnWriteArrayList<>();
        var response =
                WebClient.builder(protocol + "://127.0.0.1:" + fixture.gateway.port())
                        .responseTimeoutMillis(0)
                        .build()
                        .post(path, Caller.JSON.writeValueAsString(request))
                        .peekData(data -> parts.add(data.toStringUtf8()))
                        .subscribe();
        await().until(() -> fixture.gateway.waiting() == 1);
        fixture.jump(fixture.time.stretch(GatewayLimits.BUFFERED_HEADERS_MILLIS));
        fixture.advanceUntil(0, () -> !parts.isEmpty());
        fixture.pool.refusal = Problem.of(Problem.Kind.INTERNAL, "The last worker has left.");
        fixture.advanceUntil(0, response::isDone);

        assertThat(response).isCompletedExceptionally();
        String body = String.join("", parts);
        assertThat(body).contains("The last worker has left.");
        assertThatThrownBy(() -> Caller.JSON.readTree(body)).hasMessageContaining("end-of-input");
    }

    @Test
    void pingsReportThePositionOfAReplay() {
        ScriptedHead head = fixture.head("a", (_, call) -> call.started());
        Caller.Streaming stream = caller.stream(caller.postRequest("/v1/chat/completions", STREAM));
        await().until(() -> !stream.lines().isEmpty());
        ScriptedHead.Call call = head.calls.getFirst();
        call.token(0, "fine");
        call.heartbeat(2, 8);
        call.heartbeat(5, 8);
        fixture.advanceUntil(
                GatewayFixture.TIMEOUTS.pingMillis(),
                () -> stream.count(": computed 5 of 8 tokens") > 0);
        call.finished(FinishReason.FINISH_REASON_STOP, 1);
        assertThat(stream.allLines()).containsSequence(": ping", ": computed 5 of 8 tokens", "");
    }

    @Test
    void aFullQueueRefusesImmediatelyWithRetryAfter() {
        // Not shared: Retry-After depends on earlier admissions.
        try (GatewayFixture fresh = new GatewayFixture()) {
            fresh.pool.maxWaiting = 2;
            fresh.pool.refusal = FULL;
            CompletableFuture<Caller.Reply> queued = fresh.caller.chatAsync(STREAM);
            await().until(() -> fresh.gateway.waiting() == 1);
            Caller.Reply refused = fresh.caller.chat(STREAM);
            assertThat(refused.status()).isEqualTo(429);
            assertThat(refused.header("retry-after")).isEqualTo("1");
            assertThat(refused.json().get("error").get("message").stringValue())
                    .startsWith("All workers are busy, and the queue");
            fresh.head("a", ScriptedHead.replying("fine"));
            fresh.pool.refusal = null;
            fresh.time.advance(Duration.ofMillis(AdmissionController.POLL_MILLIS));
            assertThat(Caller.result(queued).body()).as("the queued request").contains("fine");
        }
    }

    @Test
    void waitingIsBounded() {
        fixture.pool.maxWaiting = 2;

        fixture.pool.refusal = FULL;
        CompletableFuture<Caller.Reply> pending = caller.chatAsync(GatewayFixture.chat(""));
        await().until(() -> fixture.gateway.waiting() == 1);
        fixture.time.advance(Duration.ofMillis(fixture.pool.waitMillis - 1));
        assertThat(fixture.gateway.waiting()).isEqualTo(1);
        fixture.time.advance(Duration.ofMillis(1));
        Caller.Reply reply = Caller.result(pending);
        assertThat(reply.status()).isEqualTo(429);
        assertThat(reply.body()).contains("All workers were busy for 10 s");
        assertThat(fixture.gateway.waiting()).isZero();
    }

    @Test
    void aDisconnectedClientLeavesTheQueue() throws Exception {
        fixture.pool.maxWaiting = 2;
        fixture.pool.refusal = FULL;
        fixture.pool.waitMillis = Integer.MAX_VALUE;
        var pending =
                caller.http()
                        .sendAsync(
                                caller.postRequest("/v1/chat/completions", STREAM),
                                java.net.http.HttpResponse.BodyHandlers.ofInputStream());
        await().until(() -> fixture.gateway.waiting() == 1);
        fixture.advanceUntil(GatewayFixture.TIMEOUTS.headersMillis(), pending::isDone);
        Caller.result(pending).body().close();
        await().until(() -> fixture.gateway.waiting() == 0);
        assertThat(fixture.gateway.running()).isZero();
    }

    @Test
    void aRequestRejectedByAFullHeadKeepsWaiting() {
        ScriptedHead head =
                fixture.head(
                        "a",
                        (_, call) ->
                                call.out.onError(Status.RESOURCE_EXHAUSTED.asRuntimeException()));
        fixture.pool.maxWaiting = 2;
        CompletableFuture<Caller.Reply> pending = caller.chatAsync(STREAM);
        for (int attempt = 1; attempt <= 4; attempt++) {
            int calls = attempt;
            await().until(() -> head.calls.size() == calls && fixture.gateway.waiting() == 1);
            if (attempt == 4) {
                head.setScript(ScriptedHead.replying("fine"));
            }
            pollQueue();
        }
        assertThat(Caller.result(pending).body()).contains("fine").contains("[DONE]");
    }

    @Test
    void requestsBeyondTheConcurrencyLimitAreQueued() {
        CountDownLatch go = new CountDownLatch(1);
        fixture.head(
                "a",
                (request, call) -> {
                    awaitQuietly(go);
                    ScriptedHead.replying("fine").play(request, call);
                });
        fixture.pool.maxConcurrent = 1;
        fixture.pool.maxWaiting = 10;
        List<CompletableFuture<Caller.Reply>> all = new ArrayList<>();
        for (int i = 0; i < 4; i++) {
            all.add(caller.chatAsync(STREAM));
        }
        await().until(() -> fixture.gateway.waiting() == 3);
        assertThat(fixture.gateway.running()).isEqualTo(1);
        go.countDown();
        assertThat(all)
                .allSatisfy(pending -> assertThat(Caller.result(pending).body()).contains("fine"));
    }

    private static void awaitQuietly(CountDownLatch latch) {
        try {
            assertThat(latch.await(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS)).isTrue();
        } catch (InterruptedException stopped) {
            Thread.currentThread().interrupt();
        }
    }

    /** Advances the clock to the next search for free capacity. */
    private void pollQueue() {
        fixture.time.advance(Duration.ofMillis(AdmissionController.POLL_MILLIS));
    }
}
