package coop.sahkar.client;

import static coop.sahkar.client.FakePool.heartbeat;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.params.provider.Arguments.argumentSet;

import coop.sahkar.client.http.FakeService;
import coop.sahkar.client.http.OpenAiProvider;
import coop.sahkar.client.provider.Answer;
import coop.sahkar.client.provider.Call;
import coop.sahkar.client.provider.DataUse;
import coop.sahkar.client.provider.Provider;
import coop.sahkar.client.routing.Policy;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.Heartbeat;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.ReservedPort;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;

/** A pool that does not start a request, and one that returns. */
class SleepingPoolTest {
    private static final InferenceRequest REQUEST = InferenceRequest.ask("m", "Anybody there?");
    private static final Duration LIMIT = Duration.ofSeconds(10);
    private static final Duration STEP = Duration.ofSeconds(4);

    /** The tests' timeout factor, which keeps connections from timing out on a busy machine. */
    @AutoClose
    private final ManualTime time = new ManualTime(ManualTime.START, TestDefaults.TIMEOUT_FACTOR);

    private static GenerationEvent queued(int position) {
        return heartbeat(Heartbeat.newBuilder().setQueuePosition(position));
    }

    private static GenerationEvent loading(int percent, int position) {
        return heartbeat(Heartbeat.newBuilder().setLoadPercent(percent).setQueuePosition(position));
    }

    private static Duration stretched(Duration duration) {
        return duration.multipliedBy(TestDefaults.TIMEOUT_FACTOR);
    }

    static Stream<Arguments> reports() {
        GenerationEvent started = FakePool.started();
        GenerationEvent alive = heartbeat(Heartbeat.newBuilder());
        GenerationEvent recovering = heartbeat(Heartbeat.newBuilder().setReason("no worker"));
        return Stream.of(
                argumentSet("keep-alives", List.of(alive, alive), 2),
                argumentSet("a queue that stands", List.of(queued(3), queued(3)), 2),
                argumentSet("overtaken", List.of(queued(3), queued(4)), 2),
                argumentSet("a queue that moves", List.of(queued(3), queued(2)), 10),
                argumentSet("others leave the queue", List.of(loading(0, 3), loading(0, 2)), 2),
                argumentSet("a load that advances", List.of(loading(0, 1), loading(5, 1)), 10),
                argumentSet("a load that stands", List.of(loading(5, 1), loading(5, 1)), 6),
                argumentSet(
                        "a load that starts again",
                        List.of(loading(5, 1), loading(0, 1), loading(5, 1)),
                        2),
                argumentSet("a slow batch", List.of(started, alive, alive, alive), 15),
                argumentSet("a lost worker", List.of(started, recovering, recovering), 2),
                argumentSet("preempted", List.of(started, queued(1), queued(1)), 2));
    }

    @ParameterizedTest
    @MethodSource("reports")
    void onlyProgressPostponesTheFallback(List<GenerationEvent> events, int secondsLeft)
            throws Exception {
        try (FakePool pool = new FakePool((request, out) -> events.forEach(out::onNext));
                Provider provider = FakePool.provider(pool.address(), time)) {
            Answer answer = provider.ask(new Call(REQUEST, "m", "", 0, 1, Optional.empty()));
            for (int i = 0; i < events.size(); i++) {
                time.advance(stretched(STEP));
                answer.take(TestDefaults.HANG);
            }

            assertThat(answer.timeUntilStalled(LIMIT))
                    .isEqualTo(stretched(Duration.ofSeconds(secondsLeft)));
        }
    }

    @ParameterizedTest
    @CsvSource({"8, 7", "20, 10", "60, 15"})
    void aComputingRequestWaitsForTheNextHeartbeatWhateverItsTimeout(
            int timeoutSeconds, int silenceSeconds) throws Exception {
        Duration timeout = stretched(Duration.ofSeconds(timeoutSeconds));
        try (FakePool pool = new FakePool((request, out) -> out.onNext(FakePool.started()));
                Provider provider = FakePool.provider(pool.address(), time)) {
            Answer answer = provider.ask(new Call(REQUEST, "m", "", 0, 1, Optional.of(timeout)));
            answer.take(TestDefaults.HANG);

            assertThat(answer.timeUntilStalled(LIMIT))
                    .isEqualTo(stretched(Duration.ofSeconds(silenceSeconds)));
        }
    }

    @Test
    void aRequestFallsBackAtTheLimitAndIsCancelledAtThePool() throws Exception {
        assertFallsBackAfter(stretched(LIMIT), REQUEST);
    }

    @Test
    void aRequestWithATimeoutLeavesHalfOfItToTheFallback() throws Exception {
        Duration timeout = stretched(LIMIT);
        assertFallsBackAfter(
                timeout.dividedBy(2),
                REQUEST.with(GenerationOptions.builder().timeout(timeout).build()));
    }

    private void assertFallsBackAfter(Duration expected, InferenceRequest request)
            throws Exception {
        try (FakePool pool = new FakePool((sent, out) -> {});
                FakeService other = new FakeService(FakeService.streaming("elsewhere"));
                InferenceClient client = client(pool, other, DataUse.NO_TRAINING)) {
            Future<Completion> call = ClientClock.start(() -> client.complete(request));
            await().until(() -> pool.requests.size() == 1);
            time.awaitScheduled(1);
            time.advance(expected.minusNanos(1));
            time.awaitScheduled(1);
            assertThat(other.requests).isEmpty();
            time.advance(Duration.ofNanos(1));

            assertThat(ClientClock.result(call).text()).isEqualTo("elsewhere");
            await().until(() -> pool.cancelled.get() == 1);
            time.advance(Duration.ofSeconds(15));
            assertThat(client.complete(request).tried()).as("the pool's cooldown").isEmpty();
        }
    }

    @Test
    void aRequestStaysIfThePolicyRulesTheFallbackOut() throws Exception {
        CompletableFuture<StreamObserver<GenerationEvent>> waiting = new CompletableFuture<>();
        try (FakePool pool = new FakePool((sent, out) -> waiting.complete(out));
                FakeService other = new FakeService(FakeService.streaming("elsewhere"));
                InferenceClient client = client(pool, other, DataUse.UNKNOWN)) {
            Future<Completion> call = ClientClock.start(() -> client.complete(REQUEST));
            StreamObserver<GenerationEvent> out = ClientClock.result(waiting);
            time.awaitScheduled(1);
            time.advance(stretched(LIMIT));
            time.awaitScheduled(1);
            answer(out);

            assertThat(ClientClock.result(call).text()).isEqualTo("awake");
            assertThat(pool.requests).hasSize(1);
            assertThat(other.requests).isEmpty();
        }
    }

    @Test
    void aRequestReturnsToThePoolIfTheFallbackFails() throws Exception {
        AtomicInteger calls = new AtomicInteger();
        FakePool.Script wakesUp =
                (sent, out) -> {
                    if (calls.incrementAndGet() > 1) {
                        answer(out);
                    }
                };
        try (FakePool pool = new FakePool(wakesUp);
                FakeService other = new FakeService(FakeService.failingWith(401, "{}"));
                InferenceClient client = client(pool, other, DataUse.NO_TRAINING)) {
            Future<Completion> call = ClientClock.start(() -> client.complete(REQUEST));
            await().until(() -> calls.get() == 1);
            time.awaitScheduled(1);
            time.advance(stretched(LIMIT));
            await().until(() -> other.requests.size() == 1);
            time.resume();

            assertThat(ClientClock.result(call).text()).isEqualTo("awake");
        }
    }

    @Test
    void theFirstRequestAfterAPoolHasReturnedSucceeds() throws IOException {
        try (ReservedPort port = new ReservedPort();
                InferenceClient client =
                        InferenceClient.builder()
                                .pool(port.url())
                                .policy(Policy.ONCE)
                                .time(time)
                                .build()) {
            assertThatThrownBy(client::models).isInstanceOf(InferenceException.Unreachable.class);
            assertThatThrownBy(() -> client.complete(REQUEST))
                    .isInstanceOf(InferenceException.Unreachable.class);
            try (FakePool pool = new FakePool(port.port(), (sent, out) -> answer(out))) {
                assertThat(client.complete(REQUEST).text()).isEqualTo("awake");
                assertThat(pool.requests).hasSize(1);
            }
        }
    }

    @Test
    @SystemStage
    void aCoordinatorThatAcceptsAConnectionAndStaysSilentIsUnreachable() throws IOException {
        try (ServerSocket silent = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
                InferenceClient client =
                        InferenceClient.builder()
                                .pool("127.0.0.1:" + silent.getLocalPort())
                                .connectTimeout(Duration.ofMillis(100))
                                .time(Time.system(1))
                                .build()) {
            assertThatThrownBy(() -> client.complete(REQUEST))
                    .isInstanceOf(InferenceException.Unreachable.class);
        }
    }

    private static void answer(StreamObserver<GenerationEvent> out) {
        out.onNext(FakePool.started());
        out.onNext(FakePool.delta(4, "awake"));
        out.onNext(FakePool.finished(1));
        out.onCompleted();
    }

    private InferenceClient client(FakePool pool, FakeService other, DataUse dataUse) {
        return InferenceClient.builder()
                .pool(pool.address())
                .fallback(OpenAiProvider.at(other.url()).dataUse(dataUse).time(time).build())
                .fallbackAfter(LIMIT)
                .time(time)
                .build();
    }
}
