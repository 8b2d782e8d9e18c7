package coop.sahkar.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;
import static org.awaitility.Awaitility.await;

import coop.sahkar.client.http.FakeService;
import coop.sahkar.client.http.OpenAiProvider;
import coop.sahkar.client.pool.PoolProvider;
import coop.sahkar.client.provider.AnswerThreads;
import coop.sahkar.client.provider.DataUse;
import coop.sahkar.client.routing.Policy;
import coop.sahkar.proto.v1.CountTokensReply;
import coop.sahkar.proto.v1.EmbedReply;
import coop.sahkar.proto.v1.EmbedRequest;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.ListModelsReply;
import coop.sahkar.proto.v1.ListModelsRequest;
import coop.sahkar.proto.v1.ModelsGrpc;
import coop.sahkar.proto.v1.ProblemCode;
import coop.sahkar.proto.v1.RestrictedGenerationGrpc;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.TestDefaults;
import io.grpc.Status;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Retries and partial results of embedding and reranking, and the end of other unary calls. */
class BulkCallTest {
    private static final int BATCH = 256;
    private static final List<String> TEXTS = texts(3 * BATCH);
    private static final Duration MINUTE = Duration.ofMinutes(1);

    private final ManualTime time = new ManualTime();
    private final List<Duration> waits = new CopyOnWriteArrayList<>();
    private final List<EmbedRequest> requests = new CopyOnWriteArrayList<>();
    private final AtomicInteger stalled = new AtomicInteger();
    private final AtomicInteger cancelled = new AtomicInteger();

    /** What the pool does instead of answering, by the number of the request. */
    private final Map<Integer, Consumer<StreamObserver<EmbedReply>>> faults =
            new ConcurrentHashMap<>();

    private final FakePool pool;
    private volatile boolean skipsBackoffs = true;

    BulkCallTest() throws IOException {
        pool = new FakePool(0, (request, out) -> {}, new Retrieval(), new SilentModels());
    }

    @AfterEach
    void close() {
        pool.close();
        time.close();
    }

    @Test
    void byDefaultAHundredThousandTextsOutlastAPerMinuteLimit() {
        IntStream.of(100, 200, 201, 300).forEach(n -> faults.put(n, rateLimited(MINUTE)));
        try (InferenceClient client = builder().build()) {
            assertInOrder(client.embed("e", texts(100_000)).vectors(), 100_000);
            assertThat(waits).containsExactly(MINUTE, MINUTE, MINUTE, MINUTE);
            assertThat(requests).hasSize(391 + 4);
        }
    }

    @Test
    void byDefaultASingleBatchWaitsToo() {
        faults.put(0, rateLimited(MINUTE));

        try (InferenceClient client = builder().build()) {
            assertInOrder(
                    client.embedAsync("e", texts(2), RetrievalOptions.DEFAULT).join().vectors(), 2);
            assertThat(waits).containsExactly(MINUTE);
        }
    }

    @Test
    void eachBatchHasThePolicysRetriesAndWaitingTime() {
        faults.put(0, rateLimited(Duration.ofSeconds(9)));
        faults.put(1, refused(ProblemCode.PROBLEM_CODE_OVERLOADED, "", Duration.ZERO));
        faults.put(3, rateLimited(Duration.ofSeconds(9)));
        faults.put(5, out -> out.onError(Status.UNAVAILABLE.asException()));
        faults.put(6, out -> out.onError(Status.CANCELLED.asException()));
        try (InferenceClient client = builder().policy(Policy.FALLBACK).build()) {
            Embeddings result = client.embed("e", TEXTS);

            assertInOrder(result.vectors(), TEXTS.size());
            assertThat(result.tokens()).isEqualTo(TEXTS.size());
            assertThat(requests)
                    .extracting(request -> request.getTexts(0))
                    .containsExactly("0", "0", "0", "256", "256", "512", "512", "512");
        }
    }

    @ParameterizedTest
    @CsvSource({"ONCE, 1, 2", "FALLBACK, 4, 4", "FALLBACK, 11, 2", "default, 3600, 2"})
    void aFailedCallCanBeContinued(String policy, int retrySeconds, int sent) throws IOException {
        IntStream.range(1, sent)
                .forEach(n -> faults.put(n, rateLimited(Duration.ofSeconds(retrySeconds))));
        try (FakeService other = new FakeService(FakeService.streaming("x"));
                InferenceClient base =
                        builder()
                                .fallback(
                                        OpenAiProvider.at(other.url())
                                                .dataUse(DataUse.NO_TRAINING)
                                                .build())
                                .build()) {
            InferenceClient client =
                    policy.equals("default")
                            ? base
                            : base.under(policy.equals("ONCE") ? Policy.ONCE : Policy.FALLBACK);
            InferenceException failure = failure(() -> client.embed("e", TEXTS));

            assertThat(failure).isInstanceOf(InferenceException.Overloaded.class);
            assertThat(requests).hasSize(sent);
            assertThat(other.requests).isEmpty();
            Embeddings done = failure.partialEmbeddings().orElseThrow();
            assertInOrder(done.vectors(), BATCH);
            assertThat(done.modelId()).isEqualTo("e@00");
            assertThat(client.embed(done.modelId(), TEXTS.subList(BATCH, TEXTS.size())).vectors())
                    .hasSize(2 * BATCH);
        }
    }

    @Test
    void theTimeoutCoversAllBatchesAndBackoffs() {
        Duration timeout = TestDefaults.HANG.multipliedBy(10);
        IntStream.of(0, 2).forEach(n -> faults.put(n, rateLimited(timeout.dividedBy(2))));
        RetrievalOptions options = RetrievalOptions.DEFAULT.withTimeout(timeout);
        try (InferenceClient client =
                builder().policy(Policy.FALLBACK.waitAtMost(timeout)).build()) {
            InferenceException failure = failure(() -> client.embed("e", TEXTS, options));

            assertThat(failure).isInstanceOf(InferenceException.DeadlineExceeded.class);
            assertInOrder(failure.partialEmbeddings().orElseThrow().vectors(), BATCH);
        }
    }

    @Test
    void aRefusedDocumentIsNamedAndEarlierScoresAreKept() {
        faults.put(
                1,
                refused(ProblemCode.PROBLEM_CODE_INVALID_REQUEST, "documents[3]", Duration.ZERO));
        try (PoolProvider provider = FakePool.provider(pool.address(), time)) {
            InferenceException failure =
                    failure(() -> provider.rerank("r", "q", TEXTS, RetrievalOptions.DEFAULT));

            assertThat(failure.field()).isEqualTo("documents[259]");
            assertThat(failure.partialRanking())
                    .hasSize(BATCH)
                    .startsWith(new RankedDocument(255, "255", 255));
        }
    }

    @Test
    void aReplyWithoutVectorsIsAFailure() {
        faults.put(1, out -> reply(out, EmbedReply.newBuilder()));
        try (InferenceClient client = builder().build()) {
            InferenceException failure = failure(() -> client.embed("e", TEXTS));
            assertThat(failure).isInstanceOf(InferenceException.PoolFault.class);
            assertInOrder(failure.partialEmbeddings().orElseThrow().vectors(), BATCH);
        }
    }

    @ParameterizedTest
    @CsvSource({
        "embed, interrupt", "embed, close", "backoff, interrupt", "backoff, close",
        "rerank, interrupt", "rerank, close", "models, interrupt", "models, close",
        "countTokens, interrupt", "countTokens, close"
    })
    void aWaitingCallEndsAsCancelled(String call, String ending) throws Exception {
        skipsBackoffs = false;
        faults.put(1, call.equals("backoff") ? rateLimited(MINUTE) : this::stall);
        InferenceClient client = builder().build();
        FutureTask<InferenceException> task = new FutureTask<>(() -> failure(call(client, call)));
        Thread caller = AnswerThreads.thread("caller", task);
        caller.start();
        await().until(() -> stalled.get() + waits.size() == 1);

        if (ending.equals("close")) {
            client.close();
        } else {
            caller.interrupt();
        }

        InferenceException failure = ClientClock.result(task);
        assertThat(failure).isInstanceOf(InferenceException.Cancelled.class);
        assertThat(
                        failure.partialRanking().size()
                                + failure.partialEmbeddings().map(Embeddings::tokens).orElse(0))
                .isEqualTo(requests.isEmpty() ? 0 : BATCH);
        await().until(() -> cancelled.get() == stalled.get());
        client.close();
    }

    @ParameterizedTest
    @ValueSource(strings = {"embed", "rerank", "models", "countTokens"})
    void aCallAfterCloseFailsWithoutRetries(String call) {
        InferenceClient client = builder().build();
        client.close();
        assertThatThrownBy(call(client, call))
                .isInstanceOf(InferenceException.Cancelled.class)
                .hasMessageContaining("client is closed");
        assertThat(waits).isEmpty();
    }

    private static ThrowingCallable call(InferenceClient client, String name) {
        InferenceRequest restricted =
                InferenceRequest.ask("tiny", "Hi")
                        .with(GenerationOptions.builder().servedBy("asha").build());
        return switch (name) {
            case "rerank" -> () -> client.rerank("r", "q", TEXTS);
            case "models" -> client::models;
            case "countTokens" -> () -> client.countTokens(restricted);
            default -> () -> client.embed("e", TEXTS);
        };
    }

    private static InferenceException failure(ThrowingCallable call) {
        return catchThrowableOfType(InferenceException.class, call);
    }

    private static List<String> texts(int count) {
        return IntStream.range(0, count).mapToObj(Integer::toString).toList();
    }

    private static void assertInOrder(List<float[]> vectors, int count) {
        assertThat(vectors.stream().mapToInt(vector -> (int) vector[0]).toArray())
                .isEqualTo(IntStream.range(0, count).toArray());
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
                                if (skipsBackoffs) {
                                    time.advance(backoff);
                                }
                            }
                        });
    }

    private static Consumer<StreamObserver<EmbedReply>> rateLimited(Duration retryAfter) {
        return refused(ProblemCode.PROBLEM_CODE_RATE_LIMITED, "", retryAfter);
    }

    private static Consumer<StreamObserver<EmbedReply>> refused(
            ProblemCode code, String field, Duration retryAfter) {
        var problem =
                FakePool.failed(code, field, (int) retryAfter.toMillis()).getFailed().getProblem();
        return out -> reply(out, EmbedReply.newBuilder().setProblem(problem));
    }

    private static void reply(StreamObserver<EmbedReply> out, EmbedReply.Builder reply) {
        out.onNext(reply.build());
        out.onCompleted();
    }

    private void stall(StreamObserver<?> out) {
        ((ServerCallStreamObserver<?>) out).setOnCancelHandler(cancelled::incrementAndGet);
        stalled.incrementAndGet();
    }

    /** Each text is a number, which is also its vector and its score. */
    private final class Retrieval extends RestrictedGenerationGrpc.RestrictedGenerationImplBase {
        @Override
        public void embed(EmbedRequest request, StreamObserver<EmbedReply> out) {
            var fault = faults.get(requests.size());
            requests.add(request);
            if (fault != null) {
                fault.accept(out);
                return;
            }
            EmbedReply.Builder reply =
                    EmbedReply.newBuilder().setModelId("e@00").setTokens(request.getTextsCount());
            request.getTextsList().forEach(text -> reply.addValues(Float.parseFloat(text)));
            reply(out, reply);
        }

        @Override
        public void rerank(EmbedRequest request, StreamObserver<EmbedReply> out) {
            embed(request, out);
        }

        @Override
        public void countTokens(GenerateRequest request, StreamObserver<CountTokensReply> out) {
            stall(out);
        }
    }

    private final class SilentModels extends ModelsGrpc.ModelsImplBase {
        @Override
        public void list(ListModelsRequest request, StreamObserver<ListModelsReply> out) {
            stall(out);
        }
    }
}
