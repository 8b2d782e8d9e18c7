package coop.sahkar.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import coop.sahkar.client.routing.Policy;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.ProblemCode;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.TestDefaults;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** What the library's defaults do at a pool's limits, and in its outages. */
class PlainLoopTest {
    private static final InferenceRequest REQUEST = InferenceRequest.ask("tiny", "Hello");

    private final ManualTime time = new ManualTime();
    private final List<Duration> waits = new CopyOnWriteArrayList<>();
    private final AtomicInteger refusals = new AtomicInteger();
    private final FakePool pool = new FakePool(this::respond);
    private volatile @Nullable GenerationEvent refusal;

    PlainLoopTest() throws IOException {}

    @AfterEach
    void close() {
        pool.close();
        time.close();
    }

    @ParameterizedTest
    @CsvSource({
        "RATE_LIMITED, 50",
        "OVERLOADED, 50",
        "MODEL_INCOMPLETE, 8",
        "WORKER_LOST, 8",
        "NOT_LEADER, 8"
    })
    void aRequestOutlastsLimitsAndShortOutages(String code, int times) {
        try (InferenceClient client = builder().build()) {
            client.complete(REQUEST);
            refuse(code, times, 1_000);

            assertThat(client.complete(REQUEST).text()).isEqualTo("fine");
            assertThat(waits).hasSize(times);
        }
    }

    @Test
    void aPoolThatHasNeverAnsweredIsGivenUpQuickly() {
        refuse("MODEL_INCOMPLETE", 8, 1_000);
        try (InferenceClient client = builder().build()) {
            assertThatThrownBy(() -> client.complete(REQUEST))
                    .isInstanceOf(InferenceException.ModelIncomplete.class);
            assertThat(pool.requests).hasSize(3);
        }
    }

    @Test
    void theDailyLimitIsReportedAtOnce() {
        refuse("RATE_LIMITED", 1, 3_600_000);
        try (InferenceClient client = builder().build()) {
            assertThatThrownBy(() -> client.complete(REQUEST))
                    .isInstanceOf(InferenceException.Overloaded.class);
            assertThat(waits).isEmpty();
        }
    }

    @Test
    void aMessageThatIsTooLargeIsNotSentAgain() {
        InferenceRequest large = InferenceRequest.ask("tiny", "x".repeat(5 << 20));
        try (InferenceClient client = builder().build()) {
            assertThatThrownBy(() -> client.complete(large)).isInstanceOf(InferenceException.class);
            assertThat(waits).isEmpty();
        }
    }

    @Test
    void retriesAreNotCutShortByTheLimitOnAttempts() {
        refuse("OVERLOADED", 20, 0);
        try (InferenceClient client =
                builder()
                        .policy(Policy.FALLBACK.retries(100).waitAtMost(Duration.ofDays(1)))
                        .build()) {
            assertThat(client.complete(REQUEST).text()).isEqualTo("fine");
        }
    }

    @ParameterizedTest
    @CsvSource({"RATE_LIMITED", "MODEL_INCOMPLETE", "WORKER_LOST"})
    void aFallbackIsUsedWithoutAnyWait(String code) throws IOException {
        refuse(code, 1, 1_000);
        try (FakePool other = FakePool.streaming("elsewhere");
                InferenceClient client =
                        builder()
                                .fallback(FakePool.provider(other.address(), time).name("other"))
                                .build()) {
            assertThat(client.complete(REQUEST).text()).isEqualTo("elsewhere");
            assertThat(waits).isEmpty();
            assertThat(pool.requests.get(0).getHasFallback()).isTrue();
            assertThat(other.requests.get(0).getHasFallback()).isFalse();
        }
    }

    @Test
    void aFutureCanBeFlexAndCancelsItsGeneration() throws IOException {
        InferenceRequest flex =
                REQUEST.with(
                        GenerationOptions.builder().extended(ExtendedOptions.NONE.flex()).build());
        try (FakePool silent = new FakePool((request, out) -> {});
                InferenceClient client = builder().build();
                InferenceClient waiting = builder().pool(silent.address()).build()) {
            assertThat(client.completeAsync(flex).join().text()).isEqualTo("fine");
            assertThat(pool.requests.get(0).getFlex()).isTrue();

            CompletableFuture<Completion> future = waiting.completeAsync(REQUEST);
            await().until(() -> silent.requests.size() == 1);
            future.cancel(false);
            await().until(() -> silent.cancelled.get() == 1);
        }
    }

    private void refuse(String code, int times, int retryMillis) {
        refusal = FakePool.failed(ProblemCode.valueOf("PROBLEM_CODE_" + code), "", retryMillis);
        refusals.set(times);
    }

    private void respond(GenerateRequest request, StreamObserver<GenerationEvent> out) {
        GenerationEvent failed = refusal;
        if (failed != null && refusals.getAndDecrement() > 0) {
            out.onNext(failed);
        } else {
            List.of(FakePool.started(), FakePool.delta(4, "fine"), FakePool.finished(1))
                    .forEach(out::onNext);
        }
        out.onCompleted();
    }

    private InferenceClient.Builder builder() {
        return InferenceClient.builder()
                .pool(pool.address())
                .connectTimeout(TestDefaults.HANG)
                .time(time)
                .listener(
                        new ClientListener() {
                            @Override
                            public void waiting(Duration backoff) {
                                waits.add(backoff);
                                time.advance(backoff);
                            }
                        });
    }
}
