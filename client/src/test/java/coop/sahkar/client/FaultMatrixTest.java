package coop.sahkar.client;

import static coop.sahkar.client.ClientClock.failing;
import static coop.sahkar.client.ClientClock.result;
import static coop.sahkar.client.ClientClock.start;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.client.http.AnthropicProvider;
import coop.sahkar.client.http.FakeService;
import coop.sahkar.client.http.OpenAiProvider;
import coop.sahkar.client.provider.FailureKind;
import coop.sahkar.client.provider.Offer;
import coop.sahkar.client.provider.Patience;
import coop.sahkar.client.provider.Provider;
import coop.sahkar.client.routing.Policy;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.ProblemCode;
import coop.sahkar.testing.ReservedPort;
import coop.sahkar.testing.TestDefaults;
import io.grpc.Status;
import java.io.Closeable;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalInt;
import java.util.concurrent.Future;
import java.util.function.BiFunction;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * What goes wrong at a first provider of each kind, and what the caller sees who has a second one:
 * Anthropic's API and the pool here, OpenAI's in {@code FaultTest}. Never a token twice.
 */
class FaultMatrixTest {
    private static final InferenceRequest QUESTION = InferenceRequest.ask("m", "Who are you?");
    private static final Duration SILENCE = Duration.ofMillis(400);

    private static final Duration BACKOFF = Duration.ofMillis(20);
    private static final Policy QUICK =
            Policy.FALLBACK.retries(1).backoff(BACKOFF).waitAtMost(Duration.ofSeconds(5));

    /** Timeouts that the clock's factor stretches to {@link #SILENCE}. */
    private static final Patience TIMEOUTS =
            new Patience(
                    Patience.DEFAULT.connect(),
                    SILENCE.dividedBy(TestDefaults.TIMEOUT_FACTOR),
                    SILENCE.dividedBy(TestDefaults.TIMEOUT_FACTOR));

    private final ClientClock clock = new ClientClock(TestDefaults.TIMEOUT_FACTOR);

    /**
     * A first provider, and what belongs to it.
     *
     * @param stallsAfter after how many events it falls silent; empty if it fails at once
     */
    record First(Provider provider, Closeable service, OptionalInt stallsAfter)
            implements Closeable {
        First(Provider provider, Closeable service) {
            this(provider, service, OptionalInt.empty());
        }

        void passSilence(ClientClock clock) {
            stallsAfter.ifPresent(events -> {
                clock.awaitBlocked(events);
                clock.expire(SILENCE);
            });
        }

        Duration silence() {
            return stallsAfter.isPresent() ? SILENCE : Duration.ZERO;
        }

        @Override
        public void close() throws IOException {
            service.close();
        }
    }

    /** Makes one. */
    interface Maker {
        First make(Time time) throws IOException;
    }

    @AfterEach
    void closeClock() {
        clock.close();
    }

    private static Maker anthropic(FakeService.Script script) {
        return anthropic(script, OptionalInt.empty());
    }

    private static Maker anthropic(FakeService.Script script, OptionalInt stallsAfter) {
        return time -> {
            FakeService service = new FakeService(script);
            return new First(anthropicAt(service.url(), time), service::close, stallsAfter);
        };
    }

    private static Provider anthropicAt(String url, Time time) {
        return AnthropicProvider.at(url)
                .name("first")
                .key("secret")
                .patience(TIMEOUTS)
                .time(time)
                .build();
    }

    private static Maker pool(FakePool.Script script) {
        return time -> {
            FakePool pool = new FakePool(script);
            return new First(poolAt(pool.address(), time), pool::close);
        };
    }

    private static Provider poolAt(String address, Time time) {
        return FakePool.provider(address, time).offering(Offer.of("m"));
    }

    private static Maker refused(BiFunction<String, Time, Provider> provider) {
        return time -> {
            ReservedPort closed = new ReservedPort();
            return new First(provider.apply(closed.url(), time), closed);
        };
    }

    private static String begun(String... texts) {
        StringBuilder said =
                new StringBuilder(
                        "event: message_start\ndata: {\"type\":\"message_start\",\"message\":"
                                + "{\"id\":\"m1\",\"model\":\"m\",\"usage\":{\"input_tokens\":3}}}\n\n");
        for (String text : texts) {
            said.append("event: content_block_delta\ndata: {\"type\":\"content_block_delta\",")
                    .append("\"delta\":{\"type\":\"text_delta\",\"text\":\"")
                    .append(text)
                    .append("\"}}\n\n");
        }
        return said.toString();
    }

    private static String error(String type) {
        return "{\"type\":\"error\",\"error\":{\"type\":\"%s\",\"message\":\"x\"}}".formatted(type);
    }

    static Stream<Arguments> beforeText() {
        return Stream.concat(ofAnthropic(), ofThePool());
    }

    private static Stream<Arguments> ofAnthropic() {
        String limit = error("rate_limit_error");
        return Stream.of(
                fault(
                        "anthropic: connection refused",
                        refused(FaultMatrixTest::anthropicAt),
                        FailureKind.NETWORK),
                fault(
                        "anthropic: 401",
                        anthropic(FakeService.refusing(401, error("authentication_error"))),
                        FailureKind.AUTH),
                fault(
                        "anthropic: 429",
                        anthropic(FakeService.refusing(429, limit, "retry-after: 30")),
                        FailureKind.RATE),
                fault(
                        "anthropic: 529",
                        anthropic(FakeService.refusing(529, error("overloaded_error"))),
                        FailureKind.OVERLOAD),
                fault(
                        "anthropic: 500",
                        anthropic(FakeService.refusing(500, "<html>")),
                        FailureKind.OVERLOAD),
                fault(
                        "anthropic: stalls before headers",
                        anthropic(FakeService.Exchange::stall, OptionalInt.of(0)),
                        FailureKind.TIMEOUT),
                fault(
                        "anthropic: stalls before text",
                        anthropic(x -> x.stream().send(begun()).stall(), OptionalInt.of(2)),
                        FailureKind.TIMEOUT),
                fault(
                        "anthropic: hangs up",
                        anthropic(FakeService.Exchange::hangUp),
                        FailureKind.NETWORK),
                fault(
                        "anthropic: garbage",
                        anthropic(x -> x.stream().send("data: {{{\n\n")),
                        FailureKind.BROKEN));
    }

    private static Stream<Arguments> ofThePool() {
        return Stream.of(
                fault(
                        "pool: connection refused",
                        refused(FaultMatrixTest::poolAt),
                        FailureKind.NETWORK),
                fault(
                        "pool: full",
                        pool((request, out) ->
                                fail(out, ProblemCode.PROBLEM_CODE_OVERLOADED, 30_000)),
                        FailureKind.OVERLOAD),
                fault(
                        "pool: lacks an option",
                        pool((request, out) -> {
                            out.onNext(
                                    FakePool.failed(
                                            ProblemCode.PROBLEM_CODE_INVALID_REQUEST, "top_k", 0));
                            out.onCompleted();
                        }),
                        FailureKind.BAD_REQUEST),
                fault(
                        "pool: incomplete",
                        pool((request, out) ->
                                fail(out, ProblemCode.PROBLEM_CODE_MODEL_INCOMPLETE, 0)),
                        FailureKind.OVERLOAD),
                fault(
                        "pool: ends without a final event",
                        pool((request, out) -> out.onCompleted()),
                        FailureKind.BROKEN),
                fault(
                        "pool: hangs up",
                        pool((request, out) ->
                                out.onError(Status.UNAVAILABLE.asRuntimeException())),
                        FailureKind.NETWORK));
    }

    private static void fail(
            io.grpc.stub.StreamObserver<coop.sahkar.proto.v1.GenerationEvent> out,
            ProblemCode code,
            int retryAfterMillis) {
        out.onNext(FakePool.failed(code, "", retryAfterMillis));
        out.onCompleted();
    }

    private static Arguments fault(String what, Maker first, FailureKind kind) {
        return Arguments.of(what, first, kind);
    }

    @ParameterizedTest(name = "{0}")
    @MethodSource("beforeText")
    void theSecondAnswers(String what, Maker maker, FailureKind kind) throws Exception {
        try (First first = maker.make(clock.time());
                FakeService second = new FakeService(FakeService.saying("I", " am", " second."));
                InferenceClient client = client(QUICK, first, second)) {
            Future<Completion> call = start(() -> client.complete(QUESTION));
            first.passSilence(clock);
            Completion answer = result(call);
            assertThat(answer.text()).isEqualTo("I am second.");
            assertThat(answer.continued()).isFalse();
            assertThat(answer.tried()).isNotEmpty();
            assertThat(answer.tried())
                    .extracting(tried -> tried.failure().kind())
                    .containsOnly(kind);
            assertThat(second.asked).hasSize(1);
            // A retry follows one backoff, with a jitter of a half.
            Duration backoff = BACKOFF.multipliedBy(answer.tried().size() - 1);
            Duration jitter = backoff.dividedBy(2);
            assertThat(clock.elapsed().minus(first.silence()))
                    .isBetween(backoff.minus(jitter), backoff.plus(jitter));
        }
    }

    static Stream<Arguments> inMidStream() {
        String half = begun("one", " two");
        return Stream.of(
                Arguments.of("anthropic: ends", anthropic(x -> x.stream().send(half))),
                Arguments.of(
                        "anthropic: hangs up", anthropic(x -> x.streamOfKnownLength().send(half))),
                Arguments.of(
                        "anthropic: stalls",
                        anthropic(x -> x.stream().send(half).stall(), OptionalInt.of(4))),
                Arguments.of(
                        "anthropic: garbage",
                        anthropic(x -> x.stream().send(half).send("data: {{{\n\n"))),
                Arguments.of(
                        "anthropic: fails",
                        anthropic(x ->
                                x.stream()
                                        .send(half)
                                        .send("data: " + error("overloaded_error") + "\n\n"))),
                Arguments.of(
                        "pool: loses a worker",
                        pool((request, out) -> {
                            half(out);
                            fail(out, ProblemCode.PROBLEM_CODE_WORKER_LOST, 0);
                        })),
                Arguments.of(
                        "pool: ends",
                        pool((request, out) -> {
                            half(out);
                            out.onCompleted();
                        })),
                Arguments.of(
                        "pool: hangs up",
                        pool((request, out) -> {
                            half(out);
                            out.onError(Status.UNAVAILABLE.asRuntimeException());
                        })));
    }

    private static void half(
            io.grpc.stub.StreamObserver<coop.sahkar.proto.v1.GenerationEvent> out) {
        out.onNext(FakePool.started());
        out.onNext(FakePool.delta(4, "one"));
        out.onNext(FakePool.delta(5, " two"));
    }

    @ParameterizedTest(name = "{0}")
    @MethodSource("inMidStream")
    void withoutConsentTheHalfIsAllThereIs(String what, Maker maker) throws Exception {
        try (First first = maker.make(clock.time());
                FakeService second = new FakeService(FakeService.saying("no"));
                InferenceClient client = client(QUICK, first, second);
                TokenStream stream = client.stream(QUESTION)) {
            Future<InferenceException> call = failing(() -> texts(stream));
            first.passSilence(clock);
            assertThat(result(call).failureKind()).isEqualTo(FailureKind.MID_STREAM);
            assertThat(stream.textSoFar()).isEqualTo("one two");
            assertThat(second.asked).isEmpty();
            assertThat(clock.elapsed()).isEqualTo(first.silence());
        }
    }

    @ParameterizedTest(name = "{0}")
    @MethodSource("inMidStream")
    void withConsentTheSecondGoesOnBehindIt(String what, Maker maker) throws Exception {
        try (First first = maker.make(clock.time());
                FakeService second = new FakeService(FakeService.saying(" three", " four"));
                InferenceClient client = client(QUICK.allowContinuing(), first, second);
                TokenStream stream = client.stream(QUESTION)) {
            Future<List<String>> call = start(() -> texts(stream));
            first.passSilence(clock);
            assertThat(result(call)).containsExactly("one", " two", " three", " four");
            Completion answer = stream.completion();
            assertThat(answer.text()).isEqualTo("one two three four");
            assertThat(answer.continued()).isTrue();
            assertThat(answer.parts()).hasSize(2);
            assertThat(answer.parts().get(answer.parts().size() - 1))
                    .isEqualTo(new Part("second", "m", 7, 18));
            assertThat(second.asked.get(0).body())
                    .contains("{\"role\":\"assistant\",\"content\":\"one two\"}");
        }
    }

    private InferenceClient client(Policy policy, First first, FakeService second) {
        Provider last =
                OpenAiProvider.at(second.url())
                        .name("second")
                        .time(clock.time())
                        .continuation(coop.sahkar.client.http.Continuation.LAST_MESSAGE)
                        .build();
        return clock.client(policy, first.provider(), last);
    }

    private static List<String> texts(TokenStream stream) {
        List<String> texts = new ArrayList<>();
        while (stream.hasNext()) {
            texts.add(stream.next().text());
        }
        return texts;
    }
}
