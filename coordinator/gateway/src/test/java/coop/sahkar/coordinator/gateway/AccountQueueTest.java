package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.limits.QuotaRequest;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Tier;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.GenerationGrpc;
import io.grpc.ManagedChannel;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import java.net.http.HttpRequest;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** What a caller without a key sees above its concurrency, with the limits of a public pool. */
class AccountQueueTest {
    private static final String CHAT = "/v1/chat/completions";
    private static final String BUFFERED = GatewayFixture.chat("");
    private static final String STREAM = GatewayFixture.chat(",\"stream\":true");
    private static final String CHUNK =
            "{\"model\":\"%s\",\"input\":\"a chunk\"}".formatted(ScriptedPool.NAME);
    private static final ScriptedHead.Script HOLD =
            (_, call) -> {
                call.started();
                call.sent.incrementAndGet();
            };

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final Caller caller = fixture.caller;
    private final ScriptedHead head = fixture.head("a", HOLD);

    @BeforeEach
    void publicLimits() {
        Tier tier = AccessPolicy.PUBLIC.tier(AccessPolicy.ANONYMOUS);
        set("requests_per_minute", tier.requestsPerMinute());
        set("tokens_per_day", tier.tokensPerDay());
        set("concurrent_sessions", tier.concurrentSessions());
        fixture.pool.maxConcurrent = 64;
        fixture.pool.maxWaiting = 3;
    }

    /** The wait is longer than a slot's lease and than the admission queue's timeout. */
    @ParameterizedTest
    @CsvSource({
        "/v1/chat/completions, : ping",
        "/v1/messages, event: ping",
        "/v1/responses, event: response.in_progress",
        "/api/chat, '\"done\":false'",
        "/completion, : ping"
    })
    void aStreamWaitsAndGetsKeepAlives(String path, String keepAlive) {
        Caller.Streaming first = hold(STREAM);
        String body =
                switch (path) {
                    case "/v1/responses" -> STREAM.replace("messages", "input");
                    case "/completion" -> "{\"prompt\":\"Hi\",\"stream\":true}";
                    default -> STREAM;
                };
        Caller.Streaming second = caller.stream(caller.postRequest(path, body));
        awaitQueued(1);
        fixture.advanceUntil(2 * QuotaRequest.SLOT_LEASE_MILLIS, () -> second.count(keepAlive) > 1);
        assertThat(head.calls).hasSize(1);
        finishFirstCall();
        first.allLines();
        assertThat(second.allLines()).anyMatch(line -> line.contains("fine"));
    }

    @Test
    void aGrpcCallWaits() {
        Caller.Streaming first = hold(STREAM);
        ManagedChannel channel =
                NettyChannelBuilder.forAddress("127.0.0.1", fixture.gateway.port())
                        .usePlaintext()
                        .build();
        try {
            GenerateRequest request =
                    GenerateRequest.newBuilder()
                            .setModel(ScriptedPool.NAME)
                            .setPrompt("Hi")
                            .build();
            List<GenerationEvent> events = new ArrayList<>();
            Iterator<GenerationEvent> call =
                    GenerationGrpc.newBlockingStub(channel).generate(request);
            CompletableFuture<Void> done =
                    CompletableFuture.runAsync(
                            () -> call.forEachRemaining(events::add), Thread::startVirtualThread);
            awaitQueued(1);
            finishFirstCall();
            first.allLines();
            Caller.result(done);
            assertThat(events.getLast().hasFinished()).isTrue();
        } finally {
            channel.shutdownNow();
        }
    }

    @Test
    void aBatchThatFillsTheQueueGets429AndDoesNotBlockTheChat() {
        Caller.Streaming running = hold(BUFFERED);
        List<CompletableFuture<Caller.Reply>> queued =
                Stream.generate(() -> caller.chatAsync(BUFFERED)).limit(3).toList();
        awaitQueued(3);
        Caller.Reply refused = caller.chat(BUFFERED);
        assertThat(refused.status()).isEqualTo(429);
        assertThat(refused.header("retry-after")).isNotEmpty();
        assertThat(refused.body()).contains("your account's queue is full");

        head.setScript(ScriptedHead.replying("fine"));
        assertThat(caller.chat(STREAM).body()).contains("fine");
        assertThat(head.calls).hasSize(2);
        finishFirstCall();
        running.allLines();
        assertThat(queued).map(reply -> Caller.result(reply).status()).containsOnly(200);
    }

    @Test
    void aDocumentUploadGetsNo429AndDoesNotBlockTheChat() {
        List<Caller.Streaming> chunks =
                Stream.generate(() -> caller.stream(caller.postRequest("/v1/embeddings", CHUNK)))
                        .limit(40)
                        .toList();
        await().until(() -> head.calls.size() == GatewayLimits.MAX_RUNNING_EMBEDDINGS);
        awaitQueued(40 - GatewayLimits.MAX_RUNNING_EMBEDDINGS);
        List<ScriptedHead.Call> running = List.copyOf(head.calls);
        await().until(() -> running.stream().allMatch(call -> call.sent.get() > 0));

        head.setScript(ScriptedHead.replying("fine"));
        assertThat(caller.chat(BUFFERED).body()).contains("fine");

        head.setScript(EmbeddingsTest.embeddingTextLength());
        running.forEach(call -> {
            Delta vector =
                    Delta.newBuilder()
                            .setPosition(ScriptedHead.PROMPT_TOKENS)
                            .addTokens(5)
                            .addEmbedding(1)
                            .build();
            call.out.onNext(GenerationEvent.newBuilder().setDelta(vector).build());
            call.finished(FinishReason.FINISH_REASON_LENGTH, 1);
        });
        assertThat(chunks)
                .map(chunk -> Caller.result(chunk.response()).statusCode())
                .containsOnly(200);
    }

    @Test
    void aClientThatHangsUpLeavesTheQueueAndTheNextMovesUp() {
        Caller.Streaming first = hold(STREAM);
        Caller.Streaming buffered = caller.stream(caller.postRequest(CHAT, BUFFERED));
        awaitQueued(1);
        Caller.Streaming second = caller.stream(caller.postRequest(CHAT, STREAM));
        awaitQueued(2);
        buffered.close();
        awaitQueued(1);
        Caller.Streaming third =
                caller.stream(
                        HttpRequest.newBuilder(caller.postRequest(CHAT, STREAM), (_, _) -> true)
                                .header("x-sahkar-progress", "true")
                                .build());
        awaitQueued(2);
        fixture.advanceUntil(1_300, () -> third.count("\"place\":2,\"queue\":\"account\"") > 0);
        second.close();
        fixture.advanceUntil(1_000, () -> third.count("\"place\":1,\"queue\":\"account\"") > 0);
        finishFirstCall();
        first.allLines();
        assertThat(third.allLines()).anyMatch(line -> line.contains("fine"));
        assertThat(head.calls).hasSize(2);
    }

    @Test
    void aLargeMaxTokensIsNotRefusedButQueuedRequestsStopAtTheDailyLimit() {
        int dailyLimit = 4 * ScriptedPool.DEFAULT_MAX_TOKENS;
        fixture.pool.contextLength = 2 * dailyLimit;
        set("tokens_per_day", dailyLimit);
        String agent = GatewayFixture.chat(",\"max_tokens\":32000");
        Caller.Streaming first = hold(agent);
        Caller.Streaming second = caller.stream(caller.postRequest(CHAT, agent));
        awaitQueued(1);
        CompletableFuture<Caller.Reply> third = caller.chatAsync(agent);
        awaitQueued(2);
        IntStream.range(0, dailyLimit).forEach(i -> head.calls.getFirst().token(i, "x"));
        head.calls.getFirst().finished(FinishReason.FINISH_REASON_STOP, dailyLimit);
        first.allLines();
        fixture.advanceUntil(0, third::isDone);
        assertThat(Caller.result(third).status()).isEqualTo(429);
        assertThat(Caller.result(third).body()).contains("tokens per day");
        second.close();
    }

    /** Starts the test's first generation, which runs until {@link #finishFirstCall}. */
    private Caller.Streaming hold(String body) {
        Caller.Streaming stream = caller.stream(caller.postRequest(CHAT, body));
        await().until(() -> head.calls.size() == 1 && head.calls.getFirst().sent.get() > 0);
        return stream;
    }

    private void finishFirstCall() {
        head.setScript(ScriptedHead.replying("fine"));
        head.calls.getFirst().finished(FinishReason.FINISH_REASON_STOP, 0);
    }

    private void awaitQueued(int count) {
        String metric = "sahkar_generations_throttled %d.0".formatted(count);
        await().until(() -> caller.get("/metrics").body().contains(metric));
    }

    private void set(String limit, long value) {
        fixture.pool.set("tiers.anonymous." + limit, value);
    }
}
