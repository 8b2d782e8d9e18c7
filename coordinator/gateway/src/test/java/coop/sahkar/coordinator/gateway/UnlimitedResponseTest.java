package coop.sahkar.coordinator.gateway;

import static coop.sahkar.coordinator.gateway.core.GatewayLimits.TIME_SLICE_TOKENS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.RunRequest;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Requests without a token limit, in a pool whose operator has set no default. */
class UnlimitedResponseTest {
    private static final int CONTEXT = 6000;
    private static final String UNLIMITED = GatewayFixture.chat("");
    private static final String STREAM = GatewayFixture.chat(",\"stream\":true");

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final Caller caller = fixture.caller;
    private final ScriptedHead head = fixture.head("a", this::loop);

    @BeforeEach
    void noDefaultLimit() {
        fixture.pool.defaultMaxTokens = 0;
        fixture.pool.contextLength = CONTEXT;
        fixture.pool.exactTickets = true;
        fixture.pool.maxWaiting = 4;
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
                    /v1/chat/completions | "messages":[{"role":"user","content":"Hi"}] | completion_tokens
                    /v1/completions      | "prompt":"Hi","max_tokens":-1               | completion_tokens
                    /v1/responses        | "input":"Hi"                                | output_tokens
                    /v1/messages         | "messages":[{"role":"user","content":"Hi"}] | output_tokens
                    /api/generate        | "prompt":"Hi","options":{"num_predict":-1}  | eval_count
                    /completion          | "prompt":"Hi","n_predict":-1                | tokens_predicted
                    """)
    void aResponseFillsTheContextWithoutReservingItAtFirst(
            String path, String fields, String count) {
        String body = "{\"model\":\"%s\",\"stream\":false,%s}".formatted(ScriptedPool.NAME, fields);
        Caller.Reply reply = complete(CompletableFuture.supplyAsync(() -> caller.post(path, body)));

        int tokens = CONTEXT - ScriptedHead.PROMPT_TOKENS;
        assertThat(reply.json().findValue(count).intValue()).isEqualTo(tokens);
        assertThat(reply.body()).contains("\"" + "x".repeat(tokens) + "\"");
        assertThat(fixture.pool.selections.getFirst().positions()).isLessThan(CONTEXT / 2);
    }

    @Test
    void aResponseEndsWhereTheWorkersGrantNoLongerTicket() {
        fixture.pool.exactTickets = false;
        fixture.pool.maxTicket = 1000;
        assertThat(caller.chat(UNLIMITED).json().at("/usage/completion_tokens").intValue())
                .isEqualTo(1000 - ScriptedHead.PROMPT_TOKENS);
        assertThat(head.requests).hasSize(1);
    }

    @ParameterizedTest
    @ValueSource(strings = {"tiers.anonymous.tokens_per_day", "guests.tokens_per_day"})
    void aResponseEndsAtTheDailyQuotaAndLeavesTheRestToOthersMeanwhile(String setting) {
        int quota = 1000;
        fixture.pool.open();
        fixture.pool.set("tiers.anonymous.concurrent_sessions", 0);
        fixture.pool.set(setting, quota);
        Caller.Streaming first = hold(100);
        head.setScript(ScriptedHead.replying("fine"));
        int other = caller.chat(UNLIMITED).json().at("/usage/total_tokens").intValue();
        assertThat(other).isPositive();

        IntStream.range(100, quota).forEach(i -> head.calls.getFirst().token(i, "x"));
        assertThat(first.allLines())
                .anyMatch(line -> line.contains("\"finish_reason\":\"length\""));
        assertThat(first.count("\"x\"")).isEqualTo(quota - other - ScriptedHead.PROMPT_TOKENS);
        assertThat(caller.chat(UNLIMITED).status()).isEqualTo(429);
    }

    @Test
    void aLoopingResponseGivesWayAfterItsTimeSliceAndTheWaitingRequestDoesNotTimeOut() {
        fixture.pool.maxConcurrent = 1;
        fixture.pool.exactTickets = false;
        int waits = 4;
        Caller.Streaming looping = hold(TIME_SLICE_TOKENS - waits);
        head.setScript(this::loopOnlyIfResumed);
        CompletableFuture<Caller.Reply> waiting = caller.chatAsync(STREAM);
        await().until(() -> fixture.gateway.waiting() == 1);
        for (int token = TIME_SLICE_TOKENS - waits; token < TIME_SLICE_TOKENS; token++) {
            fixture.time.advance(Duration.ofMillis(fixture.pool.waitMillis / 2));
            assertThat(head.requests).hasSize(1);
            head.calls.getFirst().token(token, "x");
            long delivered = token + 1L;
            await().until(() -> looping.count("\"x\"") == delivered);
        }

        assertThat(complete(waiting).body()).contains("fine");
        fixture.advanceUntil(0, () -> head.requests.size() > 2);
        looping.allLines();
        assertThat(looping.count("\"x\"")).isEqualTo(CONTEXT - ScriptedHead.PROMPT_TOKENS);
        assertThat(head.requests)
                .extracting(RunRequest::getCommittedCount)
                .containsExactly(0, 0, TIME_SLICE_TOKENS);
    }

    @Test
    void aLoopingResponseGivesWayToItsOwnAccountAndTakesNoPlaceInItsQueue() {
        fixture.pool.set("tiers.anonymous.concurrent_sessions", 1);
        fixture.pool.maxWaiting = 1;
        fixture.pool.exactTickets = false;
        Caller.Streaming looping = hold(TIME_SLICE_TOKENS);
        head.setScript((_, _) -> {});
        CompletableFuture<Caller.Reply> second = caller.chatAsync(STREAM);
        fixture.advanceUntil(0, () -> head.calls.size() == 2);
        CompletableFuture<Caller.Reply> third = caller.chatAsync(STREAM);
        await().until(() ->
                caller.get("/metrics").body().contains("sahkar_generations_throttled 2.0"));

        head.setScript(this::loopOnlyIfResumed);
        loopOnlyIfResumed(head.requests.getLast(), head.calls.getLast());

        assertThat(Caller.result(second).body()).contains("fine");
        assertThat(complete(third).body()).contains("fine");
        looping.allLines();
        assertThat(looping.count("\"x\"")).isEqualTo(CONTEXT - ScriptedHead.PROMPT_TOKENS);
    }

    private void loopOnlyIfResumed(RunRequest request, ScriptedHead.Call call) {
        if (request.getCommittedCount() == 0) {
            ScriptedHead.replying("fine").play(request, call);
        } else {
            loop(request, call);
        }
    }

    /** Generates until the ticket ends, as a model that never stops does. */
    private void loop(RunRequest request, ScriptedHead.Call call) {
        int tokens = fixture.pool.lastTicketPositions - ScriptedHead.PROMPT_TOKENS;
        call.started();
        IntStream.range(request.getCommittedCount(), tokens).forEach(i -> call.token(i, "x"));
        call.finished(FinishReason.FINISH_REASON_LENGTH, tokens);
    }

    /** Starts a stream that stalls after some tokens. */
    private Caller.Streaming hold(int tokens) {
        head.setScript((_, call) -> {
            call.started();
            IntStream.range(0, tokens).forEach(i -> call.token(i, "x"));
        });
        Caller.Streaming stream = caller.stream(caller.postRequest("/v1/chat/completions", STREAM));
        await().until(() -> stream.count("\"x\"") == tokens);
        return stream;
    }

    /** Advances the clock only while a request is queued, so that no keep-alive is sent. */
    private Caller.Reply complete(CompletableFuture<Caller.Reply> reply) {
        await().until(() -> {
            if (fixture.gateway.waiting() > 0) {
                fixture.time.advance(GatewayFixture.TICK);
            }
            return reply.isDone();
        });
        return Caller.result(reply);
    }
}
