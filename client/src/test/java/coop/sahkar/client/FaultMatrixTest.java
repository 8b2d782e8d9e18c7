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
 * Injects faults into the first of two providers and checks what the caller sees; no token may be
 * delivered twice. Covers the Anthropic and pool providers; {@code FaultTest} covers OpenAI.
 */
class FaultMatrixTest {
    private static final InferenceRequest REQUEST = InferenceRequest.ask("m", "Who are you?");
    private static final Duration STALL_TIMEOUT = Duration.ofMillis(400);

    private static final Duration BACKOFF = Duration.ofMillis(20);
    private static final Policy QUICK =
            Policy.FALLBACK.retries(1).backoff(BACKOFF).waitAtMost(Duration.ofSeconds(5));

    /** Timeouts that the clock's factor stretches to {@link #STALL_TIMEOUT}. */
    private static final Patience TIMEOUTS =
            new Patience(
                    Patience.DEFAULT.connect(),
                    STALL_TIMEOUT.dividedBy(TestDefaults.TIMEOUT_FACTOR),
                    STALL_TIMEOUT.dividedBy(TestDefaults.TIMEOUT_FACTOR));

    private final ClientClock clock = new ClientClock(TestDefaults.TIMEOUT_FACTOR);

    /**
     * The first provider and the fake service behind it.
     *
     * @param stallsAfter the number of events after which it stalls; empty if it fails immediately
     */
    record FaultyProvider(Provider provider, Closeable service, OptionalInt stallsAfter)
            implements Closeable {
        FaultyProvider(Provider provider, Closeable service) {
            this(provider, service, OptionalInt.empty());
        }

        void expireStall(ClientClock clock) {
            stallsAfter.ifPresent(events -> {
                clock.awaitBlocked(events);
                clock.expire(STALL_TIMEOUT);
            });
        }

        Duration stallTime() {
            return stallsAfter.isPresent() ? STALL_TIMEOUT : Duration.ZERO;
        }

        @Override
        public void close() throws IOException {
            service.close();
        }
    }

    interface ProviderFactory {
        FaultyProvider create(Time time) throws IOException;
    }

    @AfterEach
    void closeClock() {
        clock.close();
    }

    private static ProviderFactory anthropic(FakeService.Script script) {
        return anthropic(script, OptionalInt.empty());
    }

    private static ProviderFactory anthropic(FakeService.Script script, OptionalInt stallsAfter) {
        return time -> {
            FakeService service = new FakeService(script);
            return new FaultyProvider(
                    anthropicAt(service.url(), time), service::close, stallsAfter);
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

    private static ProviderFactory pool(FakePool.Script script) {
        return time -> {
            FakePool pool = new FakePool(script);
            return new FaultyProvider(poolAt(pool.address(), time), pool::close);
        };
    }

    private static Provider poolAt(String address, Time time) {
        return FakePool.provider(address, time).offering(Offer.of("m"));
    }

    private static ProviderFactory refused(BiFunction<String, Time, Provider> provider) {
        return time -> {
            ReservedPort closed = new ReservedPort();
            return new FaultyProvider(provider.apply(closed.url(), time), closed);
        };
    }

    private static String anthropicStreamStart(String... texts) {
        StringBuilder events =
                new StringBuilder(
                        "event: message_start\ndata: {\"type\":\"message_start\",\"message\":"
                                + "{\"id\":\"m1\",\"model\":\"m\",\"usage\":{\"input_tokens\":3}}}\n\n");
        for (String text : texts) {
            events.append("event: content_block_delta\ndata: {\"type\":\"content_block_delta\",")
                    .append("\"delta\":{\"type\":\"text_delta\",\"text\":\"")
                    .append(text)
                    .append("\"}}\n\n");
        }
        return events.toString();
    }

    private static String error(String type) {
        return "{\"type\":\"error\",\"error\":{\"type\":\"%s\",\"message\":\"x\"}}".formatted(type);
    }

    static Stream<Arguments> beforeText() {
        return Stream.concat(anthropicFaults(), poolFaults());
    }

    private static Stream<Arguments> anthropicFaults() {
        String limit = error("rate_limit_error");
        return Stream.of(
                fault(
                        "anthropic: connection refused",
                        refused(FaultMatrixTest::anthropicAt),
                        FailureKind.NETWORK),
                fault(
                        "anthropic: 401",
                        anthropic(FakeService.failingWith(401, error("authentication_error"))),
                        FailureKind.AUTH),
                fault(
                        "anthropic: 429",
                        anthropic(FakeService.failingWith(429, limit, "retry-after: 30")),
                        FailureKind.RATE),
                fault(
                        "anthropic: 529",
                        anthropic(FakeService.failingWith(529, error("overloaded_error"))),
                        FailureKind.OVERLOAD),
                fault(
                        "anthropic: 500",
                        anthropic(FakeService.failingWith(500, "<html>")),
                        FailureKind.OVERLOAD),
                fault(
                        "anthropic: stalls before headers",
                        anthropic(FakeService.Exchange::stall, OptionalInt.of(0)),
                        FailureKind.TIMEOUT),
                fault(
                        "anthropic: stalls before text",
                        anthropic(
                                x -> x.stream().send(anthropicStreamStart()).stall(),
                                OptionalInt.of(2)),
                        FailureKind.TIMEOUT),
                fault(
                        "anthropic: hangs up",
                        anthropic(FakeService.Exchange::resetConnection),
                        FailureKind.NETWORK),
                fault(
                        "anthropic: garbage",
                        anthropic(x -> x.stream().send("data: {{{\n\n")),
                        FailureKind.BROKEN));
    }

    private static Stream<Arguments> poolFaults() {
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

    private static Arguments fault(String description, ProviderFactory first, FailureKind kind) {
        return Arguments.of(description, first, kind);
    }

    @ParameterizedTest(name = "{0}")
    @MethodSource("beforeText")
    void fallsBackToTheSecondProvider(String description, ProviderFactory factory, FailureKind kind)
            throws Exception {
        try (FaultyProvider first = factory.create(clock.time());
                FakeService second =
                        new FakeService(FakeService.streaming("I", " am", " second."));
                InferenceClient client = client(QUICK, first, second)) {
            Future<Completion> call = start(() -> client.complete(REQUEST));
            first.expireStall(clock);
            Completion completion = result(call);
            assertThat(completion.text()).isEqualTo("I am second.");
            assertThat(completion.continued()).isFalse();
            assertThat(completion.tried()).isNotEmpty();
            assertThat(completion.tried())
                    .extracting(tried -> tried.failure().kind())
                    .containsOnly(kind);
            assertThat(second.requests).hasSize(1);
            // Each retry follows one backoff with 50% jitter.
            Duration backoff = BACKOFF.multipliedBy(completion.tried().size() - 1);
            Duration jitter = backoff.dividedBy(2);
            assertThat(clock.elapsed().minus(first.stallTime()))
                    .isBetween(backoff.minus(jitter), backoff.plus(jitter));
        }
    }

    static Stream<Arguments> inMidStream() {
        String partial = anthropicStreamStart("one", " two");
        return Stream.of(
                Arguments.of("anthropic: ends", anthropic(x -> x.stream().send(partial))),
                Arguments.of(
                        "anthropic: hangs up",
                        anthropic(x -> x.streamOfKnownLength().send(partial))),
                Arguments.of(
                        "anthropic: stalls",
                        anthropic(x -> x.stream().send(partial).stall(), OptionalInt.of(4))),
                Arguments.of(
                        "anthropic: garbage",
                        anthropic(x -> x.stream().send(partial).send("data: {{{\n\n"))),
                Arguments.of(
                        "anthropic: fails",
                        anthropic(x ->
                                x.stream()
                                        .send(partial)
                                        .send("data: " + error("overloaded_error") + "\n\n"))),
                Arguments.of(
                        "pool: loses a worker",
                        pool((request, out) -> {
                            sendPartialResponse(out);
                            fail(out, ProblemCode.PROBLEM_CODE_WORKER_LOST, 0);
                        })),
                Arguments.of(
                        "pool: ends",
                        pool((request, out) -> {
                            sendPartialResponse(out);
                            out.onCompleted();
                        })),
                Arguments.of(
                        "pool: hangs up",
                        pool((request, out) -> {
                            sendPartialResponse(out);
                            out.onError(Status.UNAVAILABLE.asRuntimeException());
                        })));
    }

    private static void sendPartialResponse(
            io.grpc.stub.StreamObserver<coop.sahkar.proto.v1.GenerationEvent> out) {
        out.onNext(FakePool.started());
        out.onNext(FakePool.delta(4, "one"));
        out.onNext(FakePool.delta(5, " two"));
    }

    @ParameterizedTest(name = "{0}")
    @MethodSource("inMidStream")
    void partialResponseFailsUnlessContinuationIsAllowed(
            String description, ProviderFactory factory) throws Exception {
        try (FaultyProvider first = factory.create(clock.time());
                FakeService second = new FakeService(FakeService.streaming("no"));
                InferenceClient client = client(QUICK, first, second);
                TokenStream stream = client.stream(REQUEST)) {
            Future<InferenceException> call = failing(() -> texts(stream));
            first.expireStall(clock);
            assertThat(result(call).failureKind()).isEqualTo(FailureKind.MID_STREAM);
            assertThat(stream.textSoFar()).isEqualTo("one two");
            assertThat(second.requests).isEmpty();
            assertThat(clock.elapsed()).isEqualTo(first.stallTime());
        }
    }

    @ParameterizedTest(name = "{0}")
    @MethodSource("inMidStream")
    void secondProviderContinuesAPartialResponseIfAllowed(
            String description, ProviderFactory factory) throws Exception {
        try (FaultyProvider first = factory.create(clock.time());
                FakeService second = new FakeService(FakeService.streaming(" three", " four"));
                InferenceClient client = client(QUICK.allowContinuing(), first, second);
                TokenStream stream = client.stream(REQUEST)) {
            Future<List<String>> call = start(() -> texts(stream));
            first.expireStall(clock);
            assertThat(result(call)).containsExactly("one", " two", " three", " four");
            Completion completion = stream.completion();
            assertThat(completion.text()).isEqualTo("one two three four");
            assertThat(completion.continued()).isTrue();
            assertThat(completion.parts()).hasSize(2);
            assertThat(completion.parts().get(completion.parts().size() - 1))
                    .isEqualTo(new Part("second", "m", 7, 18));
            assertThat(second.requests.get(0).body())
                    .contains("{\"role\":\"assistant\",\"content\":\"one two\"}");
        }
    }

    private InferenceClient client(Policy policy, FaultyProvider first, FakeService second) {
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
