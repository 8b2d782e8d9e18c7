package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.coordinator.gateway.core.GatewayTimeouts;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.ResumePlan;
import coop.sahkar.coordinator.routing.RouteOutlook;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.RunRequest;
import coop.sahkar.testing.ReservedPort;
import coop.sahkar.testing.TestDefaults;
import io.grpc.Status;
import java.io.IOException;
import java.io.InputStream;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** What a client sees when workers, clients or the pool misbehave. */
class FaultsTest {
    private static final String STREAM = GatewayFixture.chat(",\"stream\":true");

    private static final GatewayTimeouts TIMEOUTS = GatewayFixture.TIMEOUTS;

    private static final ScriptedHead.Script FAILS_AFTER_ONE_TOKEN =
            (_, call) -> {
                call.started();
                call.token(0, "one ");
                call.out.onError(Status.UNAVAILABLE.asRuntimeException());
            };

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final Caller caller = fixture.caller;

    @Test
    void aHeadThatDiesInTheMiddleIsReplacedWithoutARepeatedToken() {
        fixture.head(
                "a",
                (_, call) -> {
                    call.started();
                    call.token(0, "one ");
                    call.token(1, "two ");
                    call.out.onError(Status.UNAVAILABLE.asRuntimeException());
                });
        ScriptedHead second = fixture.head("b", ScriptedHead.replying("one ", "two ", "three"));
        Caller.Reply reply = caller.chat(STREAM);
        assertThat(text(reply)).isEqualTo("one two three");
        assertThat(reply.frames()).last().isEqualTo("[DONE]");
        RunRequest resumed = second.requests.getFirst();
        assertThat(resumed.getCommittedList()).containsExactly(100, 101);
        assertThat(resumed.getDeliveredBytes()).isEqualTo(8);
        ScriptedPool.Selection routeRequest = fixture.pool.selections.get(1);
        assertThat(routeRequest.avoid()).containsExactly("a");
        assertThat(routeRequest.epoch()).isEqualTo(ResumePlan.UNSEEN_REPAIRS);
        assertThat(routeRequest.session()).isNotNull();
        await().untilAsserted(() ->
                assertThat(fixture.pool.released)
                        .as("epochs")
                        .containsExactly(1, 1 + ResumePlan.UNSEEN_REPAIRS));
    }

    private static String text(Caller.Reply reply) {
        return text(reply.frames());
    }

    private static String text(List<String> frames) {
        StringBuilder text = new StringBuilder();
        for (String frame : frames) {
            if (frame.startsWith("{\"id\"")) {
                var delta = Caller.JSON.readTree(frame).get("choices").get(0).get("delta");
                text.append(delta.has("content") ? delta.get("content").stringValue() : "");
            }
        }
        return text.toString();
    }

    @Test
    void unreachableHeadIsSkipped() throws IOException {
        try (ReservedPort closed = new ReservedPort()) {
            fixture.pool.add("gone", closed.address());
            fixture.pool.add("nonsense", "no endpoint");
            fixture.head("b", ScriptedHead.replying("fine"));
            assertThat(caller.chat(GatewayFixture.chat("")).body()).contains("fine");
        }
    }

    @Test
    void fullHeadIsSkipped() {
        fixture.head(
                "full",
                (_, call) -> call.out.onError(Status.RESOURCE_EXHAUSTED.asRuntimeException()));
        fixture.head("b", ScriptedHead.replying("fine"));
        assertThat(caller.chat(GatewayFixture.chat("")).body()).contains("fine");
    }

    @Test
    void requestIsRejectedAtOnceWhenAllHeadsAreFull() {
        fixture.head(
                "full",
                (_, call) -> call.out.onError(Status.RESOURCE_EXHAUSTED.asRuntimeException()));
        Caller.Reply reply = caller.chat(STREAM);
        assertThat(reply.status()).isEqualTo(429);
        assertThat(reply.header("retry-after")).isEqualTo("1");
    }

    @Test
    void withoutASpareTheStreamEndsWithAnError() {
        fixture.head("a", FAILS_AFTER_ONE_TOKEN);
        CompletableFuture<Caller.Reply> reply = caller.chatAsync(STREAM);
        fixture.awaitRetry();
        fixture.pool.remove("a");
        fixture.jump(TIMEOUTS.rerouteMillis() - 1);
        fixture.awaitRetry();
        assertThat(reply).isNotDone();
        fixture.jump(ResumePlan.MAX_BACKOFF_MILLIS);
        assertLostAfterOneToken(Caller.result(reply));
    }

    @Test
    void failingHeadIsRetriedUntilTheRecoveryTimeout() {
        ScriptedHead head = fixture.head("a", FAILS_AFTER_ONE_TOKEN);
        CompletableFuture<Caller.Reply> reply = caller.chatAsync(STREAM);
        fixture.awaitRetry();
        fixture.jump(TIMEOUTS.avoidWorkerMillis());
        fixture.awaitRetry();
        fixture.jump(TIMEOUTS.recoveryMillis() - TIMEOUTS.avoidWorkerMillis() - 1);
        fixture.awaitRetry();
        assertThat(reply).isNotDone();
        fixture.jump(TIMEOUTS.avoidWorkerMillis());
        assertLostAfterOneToken(Caller.result(reply));
        assertThat(head.requests).hasSize(4);
    }

    private static void assertLostAfterOneToken(Caller.Reply reply) {
        assertThat(reply.status()).isEqualTo(200);
        assertThat(text(reply)).isEqualTo("one ");
        String last = reply.frames().getLast();
        assertThat(last).startsWith("{\"error\":{").contains("worker_lost");
        assertThat(reply.body()).doesNotContain("[DONE]");
    }

    @Test
    void clientWaitsBeyondTheRerouteTimeoutWhileThePoolRecovers() {
        fixture.pool.outlook = RouteOutlook.HEALING;
        fixture.head(
                "a",
                (_, call) -> {
                    call.started();
                    call.token(0, "one ");
                    call.out.onError(Status.UNAVAILABLE.asRuntimeException());
                });
        CompletableFuture<Caller.Reply> reply = caller.chatAsync(STREAM);
        fixture.awaitRetry();
        fixture.pool.remove("a");
        fixture.jump(TIMEOUTS.recoveryMillis() - 1);
        fixture.awaitRetry();
        assertThat(reply).isNotDone();
        fixture.head("b", ScriptedHead.replying("one ", "two"));
        fixture.jump(ResumePlan.MAX_BACKOFF_MILLIS);
        assertThat(text(Caller.result(reply))).isEqualTo("one two");
    }

    @Test
    void headWithoutASpareIsReplacedOrElseRetried() {
        ScriptedHead.Script alone =
                (_, call) -> {
                    call.started();
                    call.token(0, "one ");
                    call.failWithoutSpare("w9");
                };
        ScriptedHead first = fixture.head("a", alone);
        ScriptedHead second = fixture.head("b", ScriptedHead.replying("one ", "two"));
        assertThat(text(caller.chat(STREAM))).isEqualTo("one two");
        assertThat(second.requests).hasSize(1);
        fixture.pool.remove("b");
        first.setScript((request, call) -> {
            first.setScript(ScriptedHead.replying("one ", "two"));
            alone.play(request, call);
        });
        assertThat(text(caller.chat(STREAM))).isEqualTo("one two");
    }

    @Test
    void aWorkerThatComesBackInTimeIsUsedAgain() {
        ScriptedHead.Script good = ScriptedHead.replying("one ", "two");
        ScriptedHead head = fixture.head("a", good);
        head.setScript((_, call) -> {
            call.started();
            call.token(0, "one ");
            head.setScript(good);
            call.out.onError(Status.UNAVAILABLE.asRuntimeException());
        });
        CompletableFuture<Caller.Reply> reply = caller.chatAsync(STREAM);
        fixture.awaitRetry();
        fixture.jump(TIMEOUTS.avoidWorkerMillis() - 1);
        fixture.awaitRetry();
        assertThat(head.requests).hasSize(1);
        fixture.jump(ResumePlan.MAX_BACKOFF_MILLIS);
        assertThat(text(Caller.result(reply))).isEqualTo("one two");
    }

    @Test
    void aSilentHeadIsAnErrorNotAHang() {
        ScriptedHead head = fixture.head("a", (_, _) -> {});
        CompletableFuture<Caller.Reply> pending = caller.chatAsync(GatewayFixture.chat(""));
        await().until(() -> head.calls.size() == 1);
        fixture.pool.remove("a");
        fixture.jump(fixture.time.stretch(TIMEOUTS.firstTokenMillis()));
        assertThat(fixture.pool.selections).hasSize(1);
        fixture.time.advance(GatewayFixture.TICK);
        fixture.advanceUntil(
                TIMEOUTS.rerouteMillis() + ResumePlan.MAX_BACKOFF_MILLIS, pending::isDone);
        Caller.Reply reply = Caller.result(pending);
        assertThat(reply.status()).isEqualTo(503);
        assertThat(reply.json().get("error").get("message").stringValue())
                .containsPattern("^Worker [0-9a-f]{8} sent nothing");
        assertCancelled(head);
    }

    private static void assertCancelled(ScriptedHead head) {
        await().until(() -> head.calls.getFirst().cancelled.getCount() == 0);
    }

    @Test
    void headThatRepeatsATokenIsCancelled() {
        ScriptedHead faulty =
                fixture.head(
                        "a",
                        (_, call) -> {
                            call.started();
                            call.token(0, "one ");
                            call.token(0, "one ");
                        });
        fixture.head("b", ScriptedHead.replying("one ", "two"));
        assertThat(text(caller.chat(STREAM))).isEqualTo("one two");
        assertCancelled(faulty);
    }

    @Test
    void streamingClientDisconnectCancelsTheHead() throws Exception {
        CountDownLatch first = new CountDownLatch(1);
        ScriptedHead head =
                fixture.head(
                        "a",
                        (_, call) -> {
                            call.started();
                            call.token(0, "one ");
                            first.countDown();
                        });
        HttpResponse<InputStream> response =
                caller.http()
                        .send(
                                caller.postRequest("/v1/chat/completions", STREAM),
                                HttpResponse.BodyHandlers.ofInputStream());
        assertThat(first.await(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS)).isTrue();
        response.body().close();
        assertCancelled(head);
        await().until(() -> fixture.gateway.running() == 0);
    }

    @Test
    void nonStreamingClientDisconnectCancelsTheHead() {
        ScriptedHead head = fixture.head("a", (_, call) -> call.started());
        CompletableFuture<HttpResponse<String>> pending =
                caller.http()
                        .sendAsync(
                                caller.postRequest("/v1/chat/completions", GatewayFixture.chat("")),
                                HttpResponse.BodyHandlers.ofString());
        await().until(() -> !head.calls.isEmpty());
        pending.cancel(true);
        assertCancelled(head);
    }

    @Test
    void slowClientAppliesBackpressureAndTimesOut() throws Exception {
        String word = "x".repeat(50_000);
        CountDownLatch full = new CountDownLatch(1);
        ScriptedHead head =
                fixture.head(
                        "a",
                        (_, call) -> {
                            call.started();
                            call.out.setOnReadyHandler(() -> flood(call, word, full));
                            flood(call, word, full);
                        });
        HttpResponse<InputStream> unread =
                caller.http()
                        .send(
                                caller.postRequest("/v1/chat/completions", STREAM),
                                HttpResponse.BodyHandlers.ofInputStream());
        assertThat(full.await(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS)).isTrue();
        fixture.timeOutSlowClient(head);
        assertThat(head.calls.getFirst().sent.get()).isLessThan(2_000);
        unread.body().close();
    }

    @Test
    void aHundredClientsGetEveryTokenOnceBesideAStalledClient() throws Exception {
        int clients = 100;
        try (GatewayFixture fresh = new GatewayFixture()) {
            fresh.pool.maxConcurrent = clients + 1;
            String word = "x".repeat(50_000);
            CountDownLatch full = new CountDownLatch(1);
            ScriptedHead head =
                    fresh.head(
                            "a",
                            (_, call) -> {
                                call.started();
                                call.out.setOnReadyHandler(() -> flood(call, word, full));
                                flood(call, word, full);
                            });
            HttpRequest request = fresh.caller.postRequest("/v1/chat/completions", STREAM);
            HttpResponse<InputStream> unread =
                    fresh.caller.http().send(request, HttpResponse.BodyHandlers.ofInputStream());
            assertThat(full.await(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS)).isTrue();

            CountDownLatch allStarted = new CountDownLatch(clients);
            ScriptedHead.Script reply = ScriptedHead.replying("one ", "two ", "three");
            head.setScript((run, call) -> {
                allStarted.countDown();
                awaitQuietly(allStarted);
                reply.play(run, call);
            });
            try (var threads = Executors.newVirtualThreadPerTaskExecutor()) {
                Callable<String> chat = () -> text(fresh.caller.chat(STREAM));
                assertThat(threads.invokeAll(Collections.nCopies(clients, chat)))
                        .extracting(Future::resultNow)
                        .containsOnly("one two three");
            }

            ScriptedHead.Call stalled = head.calls.getFirst();
            assertThat(stalled.cancelled.getCount()).as("the stalled call is open").isOne();
            assertThat(stalled.sent.get()).isLessThan(2_000);
            unread.body().close();
            await().until(() -> fresh.pool.released.size() == clients + 1);
        }
    }

    /** Sends tokens for as long as gRPC flow control allows, up to 5,000. */
    private static void flood(ScriptedHead.Call call, String word, CountDownLatch full) {
        synchronized (call) {
            while (call.out.isReady() && call.sent.get() < 5_000) {
                call.token(call.sent.get(), word);
            }
        }
        full.countDown();
    }

    @Test
    void overTheLimitIsRefusedAtOnce() {
        // Not shared: Retry-After depends on earlier admissions.
        try (GatewayFixture fresh = new GatewayFixture()) {
            fresh.pool.maxConcurrent = 1;
            CountDownLatch go = new CountDownLatch(1);
            ScriptedHead head =
                    fresh.head(
                            "a",
                            (_, call) -> {
                                call.started();
                                awaitQuietly(go);
                                call.finished(FinishReason.FINISH_REASON_STOP, 0);
                            });
            CompletableFuture<HttpResponse<String>> first =
                    fresh.caller
                            .http()
                            .sendAsync(
                                    fresh.caller.postRequest("/v1/chat/completions", STREAM),
                                    HttpResponse.BodyHandlers.ofString());
            await().until(() -> !head.calls.isEmpty());
            Caller.Reply refused = fresh.caller.chat(STREAM);
            assertThat(refused.status()).isEqualTo(429);
            assertThat(refused.header("retry-after")).isEqualTo("1");
            go.countDown();
            assertThat(Caller.result(first).body()).endsWith("data: [DONE]\n\n");
            await().until(() -> fresh.gateway.running() == 0);
            assertThat(fresh.caller.chat(STREAM).status()).isEqualTo(200);
        }
    }

    private static void awaitQuietly(CountDownLatch latch) {
        try {
            assertThat(latch.await(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS)).isTrue();
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
        }
    }

    @Test
    void keepAliveCommentsAreSentDuringPrefill() {
        ScriptedHead head = fixture.head("a", (_, call) -> call.started());
        Caller.Streaming stream = caller.stream(caller.postRequest("/v1/chat/completions", STREAM));
        await().until(() -> !stream.lines().isEmpty());
        fixture.advanceUntil(TIMEOUTS.pingMillis(), () -> stream.count(": ping") > 0);
        head.calls.getFirst().token(0, "late");
        head.calls.getFirst().finished(FinishReason.FINISH_REASON_STOP, 1);
        assertThat(stream.allLines()).containsSequence(": ping", "");
        assertThat(
                        text(
                                stream.lines().stream()
                                        .map(line -> line.replaceFirst("^data: ", ""))
                                        .toList()))
                .isEqualTo("late");
    }

    @Test
    void closingSendsAnErrorToActiveStreams() {
        try (GatewayFixture closing = new GatewayFixture()) {
            ScriptedHead head =
                    closing.head(
                            "a",
                            (_, call) -> {
                                call.started();
                                call.token(0, "one ");
                            });
            Caller.Streaming stream =
                    closing.caller.stream(
                            closing.caller.postRequest("/v1/chat/completions", STREAM));
            await().until(() -> stream.count("one ") == 1);
            closing.gateway.close();
            assertThat(String.join("\n", stream.allLines()))
                    .contains("\"error\"")
                    .contains("stopped");
            assertCancelled(head);
        }
    }
}
