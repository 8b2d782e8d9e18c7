package coop.sahkar.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import coop.sahkar.client.http.FakeService;
import coop.sahkar.client.http.OpenAiProvider;
import coop.sahkar.client.provider.Allowance;
import coop.sahkar.client.provider.Answer;
import coop.sahkar.client.provider.AnswerEvent;
import coop.sahkar.client.provider.AnswerThreads;
import coop.sahkar.client.provider.Call;
import coop.sahkar.client.provider.DataUse;
import coop.sahkar.client.provider.Failure;
import coop.sahkar.client.provider.FailureKind;
import coop.sahkar.client.provider.Feature;
import coop.sahkar.client.provider.Patience;
import coop.sahkar.client.provider.Profile;
import coop.sahkar.client.provider.Provider;
import coop.sahkar.client.routing.Policy;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.TestDefaults;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Flow;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Every way to generate ends exactly once, whatever ends it and whatever the callbacks do. */
class CallEndingTest {
    /** Too long to expire on real time, on which gRPC enforces it too. */
    private static final Duration TIMEOUT = TestDefaults.HANG.multipliedBy(10);

    private static final InferenceRequest REQUEST =
            InferenceRequest.ask("tiny", "Hi")
                    .with(GenerationOptions.builder().timeout(TIMEOUT).build());

    enum Style {
        ITERATOR,
        COMPLETE,
        LISTENER,
        PUBLISHER,
        PUBLISHER_WITHOUT_DEMAND
    }

    enum Wait {
        POOL,
        HTTP,
        BACKOFF
    }

    enum Ending {
        CANCEL,
        CLOSE,
        TIMEOUT
    }

    private final ManualTime time = new ManualTime();
    private final Local local = new Local("local");
    private final Local fallback = new Local("fallback");

    /** The callbacks so far, by name. */
    private final List<String> calls = new CopyOnWriteArrayList<>();

    /** Each completion or exception that ended the call. */
    private final List<Object> outcomes = new CopyOnWriteArrayList<>();

    private volatile Consumer<String> onCallback = name -> {};
    private volatile Runnable cancel = () -> {};
    private volatile @Nullable Thread reader;

    @AfterEach
    void closeClock() {
        time.close();
    }

    static List<Arguments> endings() {
        List<Arguments> all = new ArrayList<>();
        for (Style style : Style.values()) {
            for (Wait wait : Wait.values()) {
                Stream.of(Ending.values()).forEach(end -> all.add(Arguments.of(style, wait, end)));
            }
        }
        return all;
    }

    @ParameterizedTest
    @MethodSource("endings")
    void aWaitingCallEndsOnceAndStopsTheProvider(Style style, Wait wait, Ending ending)
            throws Exception {
        try (FakePool pool = new FakePool((request, out) -> stallAfterTwoPieces(out));
                FakeService service =
                        new FakeService(
                                wait == Wait.BACKOFF
                                        ? FakeService.failingWith(503, "{}", "retry-after: 1")
                                        : x -> x.stream().sendText("a", "b").stall())) {
            InferenceClient client =
                    client(
                            wait == Wait.POOL
                                    ? FakePool.provider(pool.address(), time)
                                    : http(service, ""),
                            fallback);
            start(style, client.under(Policy.FALLBACK.allowContinuing()));
            await().until(() -> pool.requests.size() + service.requests.size() == 1);
            String blockedAfter =
                    wait == Wait.BACKOFF ? "waiting" : style == Style.COMPLETE ? "asked" : "piece";
            await().until(() -> calls.contains(blockedAfter));

            switch (ending) {
                case CANCEL -> cancel.run();
                case CLOSE -> client.close();
                case TIMEOUT -> await().until(this::jumpPastTimeout);
            }

            assertThat(outcome())
                    .isInstanceOf(
                            ending == Ending.TIMEOUT
                                    ? InferenceException.DeadlineExceeded.class
                                    : InferenceException.Cancelled.class);
            int stopped = wait == Wait.BACKOFF ? 0 : 1;
            await().until(() -> pool.cancelled.get() + service.disconnects.get() == stopped);
            assertThat(calls).containsOnlyOnce("asked", "ended");
            client.close();
        }
    }

    /** A wait that begins just after a jump needs another one. */
    private boolean jumpPastTimeout() {
        time.jump(TIMEOUT);
        return !outcomes.isEmpty();
    }

    @ParameterizedTest
    @EnumSource
    void aCallAfterCloseReachesNoProvider(Style style) throws Exception {
        InferenceClient client = client(local, fallback);
        InferenceClient derived = client.under(Policy.FALLBACK);
        client.close();
        start(style, derived);

        assertThat(outcome())
                .isInstanceOfSatisfying(
                        InferenceException.Cancelled.class,
                        e -> assertThat(e).hasMessageContaining("client is closed"));
        assertThat(calls).doesNotContain("local.ask", "fallback.ask");
    }

    static Stream<Arguments> throwingCallbacks() {
        return withThrowables(
                "ITERATOR progress",
                "ITERATOR reasoning",
                "ITERATOR answer",
                "LISTENER progress",
                "LISTENER reasoning",
                "LISTENER answer",
                "LISTENER piece",
                "PUBLISHER subscribe",
                "PUBLISHER piece");
    }

    @ParameterizedTest
    @MethodSource("throwingCallbacks")
    void aThrowingCallbackCancelsTheGeneration(Style style, String callback, Throwable thrown)
            throws Exception {
        throwIn(callback, thrown);
        try (InferenceClient client = client(local)) {
            start(style, client);

            Object outcome = outcome();
            if (style == Style.LISTENER) {
                assertThat(outcome).isInstanceOf(InferenceException.Cancelled.class);
                outcome = ((Throwable) outcome).getCause();
            }
            assertThat(outcome).isSameAs(thrown);
            assertThat(calls).containsOnlyOnce("local.cancel", "ended");
            assertQuotaIsFree(client);
        }
    }

    static Stream<Arguments> harmlessCallbacks() {
        return withThrowables(
                "LISTENER outcome",
                "PUBLISHER outcome",
                "COMPLETE asked",
                "COMPLETE ended",
                "LISTENER ended",
                "COMPLETE local.ask",
                "LISTENER local.take",
                "PUBLISHER local.ask");
    }

    /** A provider that throws has failed, so the fallback answers. */
    @ParameterizedTest
    @MethodSource("harmlessCallbacks")
    void otherExceptionsLeaveOneCompletion(Style style, String callback, Throwable thrown)
            throws Exception {
        throwIn(callback, thrown);
        try (InferenceClient client = client(local, fallback)) {
            start(style, client);

            assertThat(outcome()).isInstanceOf(Completion.class);
            assertThat(calls.contains("fallback.ask")).isEqualTo(callback.startsWith("local"));
            assertThat(calls.contains("local.cancel")).isEqualTo(callback.equals("local.take"));
            assertQuotaIsFree(client);
        }
    }

    @ParameterizedTest
    @EnumSource(names = {"ITERATOR", "LISTENER", "PUBLISHER"})
    void cancellingFreesTheProviderWhileACallbackBlocks(Style style) throws Exception {
        CompletableFuture<Boolean> unblock = new CompletableFuture<>();
        on("piece", unblock::join);
        try (InferenceClient client = client(local)) {
            start(style, client);
            await().until(() -> calls.contains("piece"));
            cancel.run();

            assertThat(calls).containsOnlyOnce("local.cancel", "ended");
            assertQuotaIsFree(client);
            unblock.complete(true);
            assertThat(outcome()).isInstanceOf(InferenceException.Cancelled.class);
            assertThat(calls).containsOnlyOnce("piece");
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"asked", "local.ask", "answer", "piece"})
    void aCallbackMayCloseTheClient(String callback) throws Exception {
        InferenceClient client = client(local, fallback);
        on(callback, client::close);
        start(Style.LISTENER, client);

        assertThat(outcome()).isInstanceOf(InferenceException.Cancelled.class);
        assertThat(calls).containsOnlyOnce("asked", "ended");
        assertThat(calls.contains("local.cancel")).isEqualTo(calls.contains("local.ask"));
    }

    @Test
    void aTerminalCallbackMayUseTheQuotaAgain() throws Exception {
        try (InferenceClient client = client(local)) {
            throwIn("piece", new IllegalStateException());
            onCallback =
                    onCallback.andThen(name -> {
                        if (name.equals("outcome")) {
                            calls.add(client.under(Policy.ONCE).complete(REQUEST).text());
                        }
                    });
            start(Style.LISTENER, client);

            assertThat(outcome()).isInstanceOf(InferenceException.Cancelled.class);
            assertThat(calls).contains("ab");
        }
    }

    @Test
    void aListenerMustNotReadItsOwnStream() {
        try (InferenceClient client = client(local);
                TokenStream stream = client.stream(REQUEST)) {
            stream.onAnswer(text -> calls.add(stream.completion().text()));
            assertThatThrownBy(stream::completion).isInstanceOf(IllegalStateException.class);
            assertThatThrownBy(stream::hasNext).isInstanceOf(InferenceException.Cancelled.class);
        }
    }

    @Test
    void theTimeoutHoldsWhilePiecesKeepComing() throws Exception {
        on("piece", () -> time.jump(TIMEOUT));
        try (InferenceClient client = client(local)) {
            start(Style.LISTENER, client);
            assertThat(outcome()).isInstanceOf(InferenceException.DeadlineExceeded.class);
        }
    }

    @Test
    void closeReachesEveryProviderOnceThoughTheyThrow() {
        InferenceClient client = client(local, fallback);
        TokenStream unread = client.stream(REQUEST);
        onCallback = name -> rethrow(new IllegalStateException(name));
        client.close();
        client.close();

        assertThat(calls)
                .containsOnlyOnce("local.cancel", "ended", "local.close", "fallback.close");
        assertThatThrownBy(unread::hasNext).isInstanceOf(InferenceException.Cancelled.class);
    }

    @Test
    void aSubscriberIsToldOfAnInvalidRequest() throws Exception {
        GenerationOptions noSuchTool =
                GenerationOptions.builder().toolChoice(ToolChoice.REQUIRED).build();
        try (InferenceClient client = client(local)) {
            subscribe(client.publish(REQUEST.with(noSuchTool)), 1);
            assertThat(outcome()).isInstanceOf(InferenceException.InvalidRequest.class);
        }
    }

    @Test
    void invalidDemandIsSignalledWhileTheProviderIsSilent() throws Exception {
        try (FakeService silent = new FakeService(FakeService.Exchange::stall);
                InferenceClient client = client(http(silent, ""))) {
            subscribe(client.publish(REQUEST), 0);
            assertThat(outcome()).isInstanceOf(IllegalArgumentException.class);
        }
    }

    @Test
    void aMalformedKeyFallsBackAndIsNotQuoted() throws IOException {
        try (FakeService service = new FakeService(FakeService.streaming("x"));
                InferenceClient client = client(http(service, "sec\nret"), fallback)) {
            Failure failure = client.complete(REQUEST).tried().get(0).failure();
            assertThat(failure.kind()).isEqualTo(FailureKind.AUTH);
            assertThat(failure.toString()).doesNotContain("sec\n");
        }
    }

    @Test
    void closingAProviderEndsItsListOfModels() throws Exception {
        try (FakeService silent = new FakeService(FakeService.Exchange::stall)) {
            Provider provider = http(silent, "");
            Future<InferenceException> call = ClientClock.failing(provider::modelNames);
            await().until(() -> silent.requests.size() == 1);
            provider.close();
            assertThat(ClientClock.result(call)).isInstanceOf(InferenceException.Cancelled.class);
        }
    }

    private static Stream<Arguments> withThrowables(String... stylesAndCallbacks) {
        return Stream.of(stylesAndCallbacks)
                .map(row -> row.split(" ", 2))
                .flatMap(row ->
                        Stream.of(
                                        new IllegalStateException("a bug"),
                                        new NoClassDefFoundError("a missing library"),
                                        InferenceException.of(Failure.of(FailureKind.AUTH, "no")))
                                .map(thrown -> Arguments.of(row[0], row[1], thrown)));
    }

    private void on(String callback, Runnable action) {
        onCallback =
                name -> {
                    if (name.equals(callback)) {
                        action.run();
                    }
                };
    }

    private void throwIn(String callback, Throwable thrown) {
        on(callback, () -> rethrow(thrown));
    }

    private static void rethrow(Throwable thrown) {
        if (thrown instanceof Error error) {
            throw error;
        }
        throw (RuntimeException) thrown;
    }

    private void callback(String name) {
        calls.add(name);
        onCallback.accept(name);
    }

    private void end(Object outcome) {
        reader = Thread.currentThread();
        outcomes.add(outcome);
        callback("outcome");
    }

    /** Waits until the call and its thread have ended, and returns the only outcome. */
    private Object outcome() {
        await().until(() -> !outcomes.isEmpty());
        Thread thread = Objects.requireNonNull(reader);
        if (!thread.equals(Thread.currentThread())) {
            await().until(() -> !thread.isAlive());
        }
        assertThat(outcomes).hasSize(1);
        return outcomes.get(0);
    }

    /** The local provider allows one request at a time, and this policy does not wait. */
    private void assertQuotaIsFree(InferenceClient client) {
        onCallback = name -> {};
        assertThat(client.under(Policy.ONCE).complete(REQUEST).parts().get(0).provider())
                .isEqualTo("local");
    }

    private void start(Style style, InferenceClient client) {
        switch (style) {
            case ITERATOR -> {
                TokenStream stream =
                        client.stream(REQUEST)
                                .onProgress(progress -> callback("progress"))
                                .onReasoning(text -> callback("reasoning"))
                                .onAnswer(text -> callback("answer"));
                cancel = stream::cancel;
                startThread(() -> {
                    stream.forEachRemaining(piece -> callback("piece"));
                    return stream.completion();
                });
            }
            case COMPLETE -> cancel = startThread(() -> client.complete(REQUEST))::interrupt;
            case LISTENER -> cancel = client.stream(REQUEST, new Listener());
            case PUBLISHER -> subscribe(client.publish(REQUEST), Long.MAX_VALUE);
            case PUBLISHER_WITHOUT_DEMAND -> subscribe(client.publish(REQUEST), 1);
        }
    }

    private Thread startThread(Supplier<Completion> call) {
        Thread thread =
                AnswerThreads.thread(
                        "caller",
                        () -> {
                            try {
                                end(call.get());
                            } catch (RuntimeException | Error e) {
                                end(e);
                            }
                        });
        thread.start();
        return thread;
    }

    /** A subscriber that has cancelled gets no signal, so only the stage reports that outcome. */
    private void subscribe(AnswerPublisher publisher, long demand) {
        publisher.subscribe(
                new Flow.Subscriber<>() {
                    @Override
                    public void onSubscribe(Flow.Subscription given) {
                        cancel =
                                () -> {
                                    assertThat(
                                                    publisher
                                                            .completion()
                                                            .whenComplete((c, e) ->
                                                                    end(
                                                                            Objects.requireNonNull(
                                                                                    e.getCause()))))
                                            .isNotDone();
                                    given.cancel();
                                };
                        callback("subscribe");
                        given.request(demand);
                    }

                    @Override
                    public void onNext(TextPiece piece) {
                        callback("piece");
                    }

                    @Override
                    public void onError(Throwable failure) {
                        assertThat(publisher.completion()).isCompletedExceptionally();
                        end(failure);
                    }

                    @Override
                    public void onComplete() {
                        end(publisher.completion().toCompletableFuture().join());
                    }
                });
    }

    private static void stallAfterTwoPieces(StreamObserver<GenerationEvent> out) {
        out.onNext(FakePool.started());
        out.onNext(FakePool.delta(4, "a"));
        out.onNext(FakePool.delta(5, "b"));
    }

    private Provider http(FakeService service, String key) {
        return OpenAiProvider.at(service.url())
                .key(key)
                .patience(new Patience(TestDefaults.HANG, Patience.FOREVER, Patience.FOREVER))
                .dataUse(DataUse.NO_TRAINING)
                .time(time)
                .build();
    }

    private InferenceClient client(Provider... providers) {
        ClientListener listener =
                new ClientListener() {
                    @Override
                    public void asked(String provider, String model) {
                        callback("asked");
                    }

                    @Override
                    public void ended(ClientListener.Attempt attempt) {
                        callback("ended");
                    }

                    @Override
                    public void waiting(Duration backoff) {
                        callback("waiting");
                    }
                };
        return InferenceClient.builder().providers(providers).listener(listener).time(time).build();
    }

    private final class Listener implements GenerationListener {
        @Override
        public void piece(TextPiece piece) {
            callback("piece");
        }

        @Override
        public void reasoning(String text) {
            callback("reasoning");
        }

        @Override
        public void answer(String text) {
            callback("answer");
        }

        @Override
        public void progress(Progress progress) {
            callback("progress");
        }

        @Override
        public void completed(Completion completion) {
            end(completion);
        }

        @Override
        public void failed(InferenceException failure) {
            end(failure);
        }
    }

    /** An application's own provider, which answers "ab" at once and ignores cancellation. */
    private final class Local implements Provider {
        private final String name;

        Local(String name) {
            this.name = name;
        }

        @Override
        public Profile profile() {
            return new Profile(
                    name,
                    List.of(),
                    Set.of(Feature.CHAT, Feature.CONTINUATION),
                    Set.of(),
                    DataUse.NO_TRAINING,
                    Allowance.UNBOUNDED.concurrent(1),
                    Patience.DEFAULT);
        }

        @Override
        public Answer ask(Call call) {
            callback(name + ".ask");
            AtomicInteger taken = new AtomicInteger();
            List<AnswerEvent> events =
                    List.of(
                            new AnswerEvent.Piece(new TextPiece("a", 0, 1)),
                            new AnswerEvent.Piece(new TextPiece("b", 1, 1)),
                            new AnswerEvent.Finished(
                                    Completion.FinishReason.STOP,
                                    Optional.empty(),
                                    Optional.empty(),
                                    List.of()));
            return new Answer() {
                @Override
                public AnswerEvent take(Duration timeout) {
                    callback(name + ".take");
                    return events.get(taken.getAndIncrement());
                }

                @Override
                public String takeReasoning() {
                    return "hm";
                }

                @Override
                public Optional<Progress> progress() {
                    return Optional.of(new Progress(Progress.Phase.PREFILL, 0, 1));
                }

                @Override
                public void cancel() {
                    callback(name + ".cancel");
                }
            };
        }

        @Override
        public List<String> modelNames() {
            return List.of();
        }

        @Override
        public void close() {
            callback(name + ".close");
        }
    }
}
