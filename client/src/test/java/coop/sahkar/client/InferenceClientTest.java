package coop.sahkar.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;
import static org.awaitility.Awaitility.await;

import coop.sahkar.client.http.FakeService;
import coop.sahkar.client.http.OpenAiProvider;
import coop.sahkar.client.pool.PoolProvider;
import coop.sahkar.client.provider.Feature;
import coop.sahkar.client.provider.Offer;
import coop.sahkar.client.routing.Policy;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.ProblemCode;
import coop.sahkar.proto.v1.ResumePoint;
import coop.sahkar.proto.v1.Started;
import coop.sahkar.testing.ReservedPort;
import coop.sahkar.testing.TestDefaults;
import io.grpc.Status;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class InferenceClientTest {
    private static final InferenceRequest REQUEST = InferenceRequest.ask("tiny", "Who are you?");

    @Test
    void returnsACompletion() throws IOException {
        try (FakePool pool = FakePool.streaming("I", " am", " tiny.");
                InferenceClient client = connect(pool.address())) {
            Completion completion = client.complete(REQUEST);

            assertThat(completion.text()).isEqualTo("I am tiny.");
            assertThat(completion.finishReason()).isEqualTo(Completion.FinishReason.LENGTH);
            assertThat(completion.usage()).isEqualTo(new Completion.Usage(4, 3));
            assertThat(completion.timings().firstToken()).isEqualTo(Duration.ofNanos(1_500_000));
            assertThat(completion.tokensPerSecond()).isEqualTo(1.0);
            assertThat(completion.answering().modelId()).isEqualTo("tiny@00");
            assertThat(completion.answering().route()).hasSize(1);
        }
    }

    @Test
    void imagesThatThePoolCannotTakeGoToAFallbackOrFail() throws IOException {
        String url = "https://images.invalid/a.png";
        InferenceRequest request =
                InferenceRequest.chat("tiny", List.of(ChatMessage.user("What?", List.of(url))));
        try (FakePool pool = FakePool.streaming("blind");
                FakeService service = new FakeService(FakeService.streaming("seen"));
                InferenceClient alone = connect(pool.address());
                InferenceClient withFallback =
                        InferenceClient.builder()
                                .providers(
                                        PoolProvider.at(
                                                PoolProvider.NAME,
                                                List.of(CoordinatorAddress.parse(pool.address())),
                                                TestDefaults.HANG),
                                        OpenAiProvider.at(service.url())
                                                .offers(
                                                        Offer.of("tiny")
                                                                .features(
                                                                        Feature.CHAT,
                                                                        Feature.VISION))
                                                .build())
                                .policy(Policy.FALLBACK)
                                .build()) {
            assertThatThrownBy(() -> alone.complete(request))
                    .isInstanceOf(InferenceException.InvalidRequest.class)
                    .hasMessageContaining("does not fetch");
            assertThatThrownBy(() -> alone.countTokens(request))
                    .isInstanceOf(InferenceException.class);
            assertThat(withFallback.complete(request).text()).isEqualTo("seen");
            assertThat(pool.requests).isEmpty();
        }
    }

    @Test
    void anOversizedChatIsNotSent() throws IOException {
        List<String> images =
                Collections.nCopies(44, "data:image/png;base64," + "A".repeat(1 << 20));
        InferenceRequest request =
                InferenceRequest.chat("tiny", List.of(ChatMessage.user("", images)));
        try (FakePool pool = FakePool.streaming("x");
                InferenceClient client = connect(pool.address())) {
            assertThatThrownBy(() -> client.complete(request))
                    .hasMessageContaining("fewer or smaller images");
        }
    }

    /** The fake pool, like an older coordinator, has only the unrestricted service. */
    @Test
    void restrictedRequestReachesNeitherAnOlderCoordinatorNorAFallback() throws IOException {
        InferenceRequest restricted =
                REQUEST.with(GenerationOptions.builder().servedBy("asha").build());
        try (FakePool pool = FakePool.streaming("x");
                InferenceClient client =
                        InferenceClient.builder()
                                .providers(
                                        OpenAiProvider.at(
                                                        "http://"
                                                                + CoordinatorAddress.parse(
                                                                        pool.address()))
                                                .offers(Offer.of("tiny"))
                                                .build(),
                                        PoolProvider.at(
                                                PoolProvider.NAME,
                                                List.of(CoordinatorAddress.parse(pool.address())),
                                                TestDefaults.HANG))
                                .policy(Policy.FALLBACK)
                                .build()) {
            assertThatThrownBy(() -> client.complete(restricted))
                    .hasMessageContainingAll(
                            "does not accept served_by", "not a compatible coordinator");
            assertThatThrownBy(() -> client.countTokens(restricted))
                    .hasMessageContaining("not a compatible coordinator");
            assertThat(pool.requests).isEmpty();
        }
    }

    @Test
    void sendsEveryOption() throws IOException {
        GenerationOptions options =
                GenerationOptions.builder()
                        .maxTokens(9)
                        .stop("a", "b")
                        .temperature(0.5)
                        .topK(3)
                        .topP(0.25)
                        .minP(0.125)
                        .typicalP(0.75)
                        .repetitionPenalty(1.5)
                        .frequencyPenalty(0.5)
                        .presencePenalty(0.25)
                        .penaltyWindow(-1)
                        .logitBias(Map.of(5, 2f))
                        .seed(42)
                        .build();
        try (FakePool pool = FakePool.streaming("x");
                InferenceClient client = connect(pool.address())) {
            client.complete(InferenceRequest.prompt("tiny", "Once").with(options));

            GenerateRequest sent = pool.requests.get(0);
            assertThat(sent.getPrompt()).isEqualTo("Once");
            assertThat(sent.getMaxTokens()).isEqualTo(9);
            assertThat(sent.getStopList()).containsExactly("a", "b");
            var sampling = sent.getSampling();
            assertThat(sampling.getTemperature()).isEqualTo(0.5f);
            assertThat(sampling.getTopK()).isEqualTo(3);
            assertThat(sampling.getTopP()).isEqualTo(0.25f);
            assertThat(sampling.getMinP()).isEqualTo(0.125f);
            assertThat(sampling.getTypicalP()).isEqualTo(0.75f);
            assertThat(sampling.getRepetitionPenalty()).isEqualTo(1.5f);
            assertThat(sampling.getFrequencyPenalty()).isEqualTo(0.5f);
            assertThat(sampling.getPresencePenalty()).isEqualTo(0.25f);
            assertThat(sampling.getPenaltyWindow()).isEqualTo(-1);
            assertThat(sampling.getLogitBiasMap()).isEqualTo(Map.of(5, 2f));
            assertThat(sampling.getSeed()).isEqualTo(42);
        }
    }

    @Test
    void sendsToolsAndResultsAndParsesToolCallsFromText() throws IOException {
        ToolCall before = new ToolCall("call_1", "look", "{\"at\":\"sky\"}");
        InferenceRequest request =
                InferenceRequest.chat(
                                "tiny",
                                List.of(
                                        ChatMessage.user("Look."),
                                        ChatMessage.assistant("", List.of(before)),
                                        ChatMessage.tool("call_1", "blue")))
                        .with(List.of(new Tool("look", "Looks.", "{\"type\":\"object\"}")));
        String[] pieces = {
            "Again.",
            "\n<tool",
            "_call>\n{\"name\": \"look\", \"argu",
            "ments\": {\"at\": \"s",
            "ea\"}}\n</tool_call>",
            "<to"
        };
        try (FakePool pool = FakePool.streaming(FakePool.finishedWithStop(6), pieces);
                InferenceClient client = connect(pool.address())) {
            Completion completion = client.complete(request);

            Chat sent = pool.requests.get(0).getChat();
            assertThat(sent.getTools(0).getName()).isEqualTo("look");
            assertThat(sent.getTools(0).getParameters()).isEqualTo("{\"type\":\"object\"}");
            assertThat(sent.getMessages(1).getCalls(0).getArguments())
                    .isEqualTo("{\"at\":\"sky\"}");
            assertThat(sent.getMessages(2).getCallId()).isEqualTo("call_1");
            assertThat(completion.text()).isEqualTo("Again.<to");
            assertThat(completion.finishReason()).isEqualTo(Completion.FinishReason.TOOL_CALLS);
            assertThat(completion.toolCalls())
                    .containsExactly(new ToolCall("call_r1_0", "look", "{\"at\": \"sea\"}"));
        }
    }

    @Test
    void sendsTheResponseFormat() throws IOException {
        try (FakePool pool = FakePool.streaming("{}");
                InferenceClient client = connect(pool.address())) {
            client.complete(REQUEST.with(new AnswerFormat.JsonObject()));
            client.complete(REQUEST.with(new AnswerFormat.JsonSchema("s", "{\"type\":\"null\"}")));
            client.complete(REQUEST);

            assertThat(pool.requests)
                    .extracting(GenerateRequest::getJsonObject)
                    .containsExactly(true, false, false);
            assertThat(pool.requests)
                    .extracting(GenerateRequest::getJsonSchema)
                    .containsExactly("", "{\"type\":\"null\"}", "");
        }
    }

    @Test
    void poolCountsTokensAndOtherProvidersEstimate() throws IOException {
        try (FakePool pool = FakePool.streaming("x");
                InferenceClient client = connect(pool.address());
                ReservedPort closed = new ReservedPort();
                InferenceClient other =
                        InferenceClient.builder()
                                .providers(OpenAiProvider.at(closed.url()).build())
                                .build()) {
            InferenceRequest request = InferenceRequest.prompt("tiny", "Once upon");
            assertThat(client.countTokens(request)).isEqualTo(9);
            assertThatThrownBy(() -> client.countTokens(InferenceRequest.prompt("tiny", "")))
                    .isInstanceOf(InferenceException.InvalidRequest.class);
            assertThat(other.countTokens(request)).isEqualTo(other.estimateTokens(request));
        }
    }

    @Test
    void streamsPiecesAsTheyCome() throws Exception {
        BlockingQueue<Runnable> sendRest = new LinkedBlockingQueue<>();
        FakePool.Script script =
                (request, out) -> {
                    out.onNext(FakePool.started());
                    out.onNext(FakePool.delta(4, "first"));
                    sendRest.add(() -> {
                        out.onNext(FakePool.delta(5, " second"));
                        out.onNext(FakePool.finished(2));
                        out.onCompleted();
                    });
                };
        try (FakePool pool = new FakePool(script);
                InferenceClient client = connect(pool.address());
                TokenStream stream = client.stream(REQUEST)) {
            assertThat(stream.next()).isEqualTo(new TextPiece("first", 4, 1));
            assertThat(stream.answering()).isPresent();
            sendRest.take().run();
            assertThat(stream.next().text()).isEqualTo(" second");
            assertThat(stream.hasNext()).isFalse();
            assertThat(stream.completion().text()).isEqualTo("first second");
        }
    }

    @Test
    void longResponseCompletesUnderBackpressure() throws IOException {
        String[] words = new String[10_000];
        Arrays.fill(words, "w");
        try (FakePool pool = FakePool.streaming(words);
                InferenceClient client = connect(pool.address())) {
            assertThat(client.complete(REQUEST).text()).hasSize(10_000);
        }
    }

    @Test
    void notifiesAListener() throws Exception {
        try (FakePool pool = FakePool.streaming("a", "b");
                InferenceClient client = connect(pool.address())) {
            Listener listener = new Listener();
            client.stream(REQUEST, listener);
            assertThat(listener.done.get(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS).text())
                    .isEqualTo("ab");
            assertThat(listener.pieces).containsExactly("a", "b");
        }
    }

    @Test
    void cancellingReachesThePoolAndTheListener() throws Exception {
        try (FakePool pool = new FakePool((request, out) -> out.onNext(FakePool.started()));
                InferenceClient client = connect(pool.address())) {
            Listener listener = new Listener();
            Runnable cancel = client.stream(REQUEST, listener);
            await().until(() -> pool.requests.size() == 1);
            cancel.run();

            assertThatThrownBy(() -> listener.done.get(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS))
                    .hasCauseInstanceOf(InferenceException.Cancelled.class);
            await().until(() -> pool.cancelled.get() == 1);
        }
    }

    @Test
    void closingAnUnfinishedStreamCancelsIt() throws IOException {
        FakePool.Script script =
                (request, out) -> {
                    out.onNext(FakePool.started());
                    out.onNext(FakePool.delta(4, "one"));
                };
        try (FakePool pool = new FakePool(script);
                InferenceClient client = connect(pool.address())) {
            try (TokenStream stream = client.stream(REQUEST)) {
                assertThat(stream.next().text()).isEqualTo("one");
            }
            await().until(() -> pool.cancelled.get() == 1);
        }
    }

    @Test
    void aDeadlineEndsTheWaitAndTheWork() throws Exception {
        // gRPC enforces the same timeout on real time, which must not be what ends the call.
        Duration timeout = TestDefaults.HANG.multipliedBy(10);
        GenerationOptions options = GenerationOptions.builder().timeout(timeout).build();
        try (ClientClock clock = new ClientClock(TestDefaults.TIMEOUT_FACTOR);
                FakePool pool = new FakePool((request, out) -> out.onNext(FakePool.started()));
                InferenceClient client =
                        clock.client(
                                Policy.ONCE, FakePool.provider(pool.address(), clock.time()))) {
            Future<InferenceException> call =
                    ClientClock.failing(() -> client.complete(REQUEST.with(options)));
            clock.awaitBlocked(1);
            clock.expire(timeout);

            assertThat(ClientClock.result(call))
                    .isInstanceOf(InferenceException.DeadlineExceeded.class);
            await().until(() -> pool.cancelled.get() == 1);
        }
    }

    @Test
    void aResponseIsResumedForThirtySecondsTimesTheTimeoutFactor() throws Exception {
        Started.Builder started =
                FakePool.started().getStarted().toBuilder()
                        .setResume(ResumePoint.getDefaultInstance());
        FakePool.Script unavailable =
                (request, out) -> {
                    if (!request.hasResume()) {
                        out.onNext(GenerationEvent.newBuilder().setStarted(started).build());
                    }
                    out.onError(Status.UNAVAILABLE.asException());
                };
        try (ClientClock clock = new ClientClock(TestDefaults.TIMEOUT_FACTOR);
                FakePool pool = new FakePool(unavailable);
                InferenceClient client =
                        clock.client(
                                Policy.ONCE, FakePool.provider(pool.address(), clock.time()))) {
            Future<InferenceException> call = ClientClock.failing(() -> client.complete(REQUEST));
            clock.time().awaitSleepers(1);
            assertThat(pool.requests).hasSize(2);

            clock.time().jump(Duration.ofSeconds(clock.time().stretch(30)));
            await().until(() -> pool.requests.size() == 3);
            clock.time().awaitSleepers(1);
            assertThat(call).isNotDone();

            clock.time().advance(Duration.ofMillis(100));
            assertThat(ClientClock.result(call)).isInstanceOf(InferenceException.Lost.class);
            assertThat(pool.requests).hasSize(4);
        }
    }

    @ParameterizedTest
    @CsvSource({
        "INVALID_REQUEST, InvalidRequest",
        "MODEL_NOT_FOUND, ModelNotFound",
        "CONTEXT_LENGTH_EXCEEDED, ContextLengthExceeded",
        "OVERLOADED, Overloaded",
        "MODEL_INCOMPLETE, ModelIncomplete",
        "WORKER_LOST, Lost",
        "CANCELLED, Cancelled",
        "DEADLINE_EXCEEDED, DeadlineExceeded",
        "UNAUTHORIZED, Unauthorized",
        "PROTOCOL, PoolFault",
        "NOT_LEADER, PoolFault",
        "INTERNAL, PoolFault"
    })
    void everyKindOfFailureHasItsType(Problem.Kind kind, String type) throws IOException {
        ProblemCode code = ProblemCode.valueOf("PROBLEM_CODE_" + kind);
        FakePool.Script script =
                (request, out) -> {
                    out.onNext(FakePool.failed(code, "messages[0].role", 1500));
                    out.onCompleted();
                };
        try (FakePool pool = new FakePool(script);
                InferenceClient client = connect(pool.address())) {
            InferenceException failure =
                    catchThrowableOfType(InferenceException.class, () -> client.complete(REQUEST));
            assertThat(failure.getClass().getSimpleName()).isEqualTo(type);
            assertThat(failure).hasMessage("said so");
            assertThat(failure.kind()).contains(kind);
            assertThat(failure.field()).isEqualTo("messages[0].role");
            assertThat(failure.retryAfter()).contains(Duration.ofMillis(1500));
            assertThat(failure.retryable()).isEqualTo(kind.retryable());
        }
    }

    @ParameterizedTest
    @CsvSource({
        "INVALID_ARGUMENT, INVALID_REQUEST",
        "NOT_FOUND, MODEL_NOT_FOUND",
        "RESOURCE_EXHAUSTED, OVERLOADED",
        "UNAUTHENTICATED, UNAUTHORIZED",
        "UNIMPLEMENTED, PROTOCOL",
        "INTERNAL, INTERNAL"
    })
    void grpcStatusMapsToAProblemKind(Status.Code code, Problem.Kind kind) throws IOException {
        FakePool.Script script =
                (request, out) -> out.onError(code.toStatus().withDescription("why").asException());
        try (FakePool pool = new FakePool(script);
                InferenceClient client = connect(pool.address())) {
            InferenceException failure =
                    catchThrowableOfType(InferenceException.class, () -> client.complete(REQUEST));
            assertThat(failure.kind()).contains(kind);
            assertThat(failure).message().isNotBlank();
        }
    }

    @Test
    void coordinatorLossMidStreamIsNotRetriedElsewhere() throws IOException {
        FakePool.Script breaks =
                (request, out) -> {
                    out.onNext(FakePool.started());
                    out.onNext(FakePool.delta(4, "half"));
                    out.onError(Status.UNAVAILABLE.asException());
                };
        try (FakePool first = new FakePool(breaks);
                FakePool second = FakePool.streaming("other");
                InferenceClient client = connect(first.address(), second.address());
                TokenStream stream = client.stream(REQUEST)) {
            assertThat(stream.next().text()).isEqualTo("half");
            assertThatThrownBy(stream::hasNext).isInstanceOf(InferenceException.Lost.class);
            assertThat(stream.textSoFar()).isEqualTo("half");
            assertThat(second.requests).isEmpty();
        }
    }

    @Test
    void streamWithoutAFinalEventFails() throws IOException {
        try (FakePool pool = new FakePool((request, out) -> out.onCompleted());
                InferenceClient client = connect(pool.address())) {
            assertThatThrownBy(() -> client.complete(REQUEST))
                    .isInstanceOf(InferenceException.PoolFault.class)
                    .hasMessageContaining("without a final event");
        }
    }

    @Test
    void reportsOneCoordinatorsErrorWhenAnotherIsUnreachable() throws IOException {
        FakePool.Script incomplete =
                (request, out) -> {
                    out.onNext(FakePool.failed(ProblemCode.PROBLEM_CODE_MODEL_INCOMPLETE, "", 0));
                    out.onCompleted();
                };
        try (ReservedPort unreachable = new ReservedPort();
                FakePool pool = new FakePool(incomplete);
                InferenceClient client = connect(pool.address(), unreachable.address())) {
            assertThatThrownBy(() -> client.complete(REQUEST))
                    .isInstanceOf(InferenceException.ModelIncomplete.class)
                    .hasMessage("said so");
        }
    }

    @Test
    void unreachableCoordinatorIsNamedInTheError() throws IOException {
        try (ReservedPort closed = new ReservedPort();
                InferenceClient client = connect(closed.address())) {
            String address = closed.address();
            assertThatThrownBy(() -> client.complete(REQUEST))
                    .isInstanceOf(InferenceException.Unreachable.class)
                    .hasMessageContaining(address);
            assertThatThrownBy(client::models)
                    .isInstanceOf(InferenceException.Unreachable.class)
                    .hasMessageContaining(address);
        }
    }

    @Test
    void failsOverToTheSecondCoordinatorAndStaysThere() throws IOException {
        try (ReservedPort first = new ReservedPort();
                FakePool second = FakePool.streaming("here");
                InferenceClient client = connect(first.address(), second.address())) {
            assertThat(client.complete(REQUEST).text()).isEqualTo("here");
            assertThat(client.complete(REQUEST).text()).isEqualTo("here");
            assertThat(client.models()).hasSize(1);
            assertThat(second.requests).hasSize(2);
        }
    }

    @Test
    void skipsACoordinatorThatIsNotLeader() throws IOException {
        FakePool.Script follower =
                (request, out) -> {
                    out.onNext(FakePool.failed(ProblemCode.PROBLEM_CODE_NOT_LEADER, "", 0));
                    out.onCompleted();
                };
        try (FakePool first = new FakePool(follower);
                FakePool second = FakePool.streaming("here");
                InferenceClient client = connect(first.address(), second.address())) {
            assertThat(client.complete(REQUEST).text()).isEqualTo("here");
        }
    }

    @Test
    void listsModels() throws IOException {
        try (FakePool pool = FakePool.streaming();
                InferenceClient client = connect(pool.address())) {
            ModelInfo model = client.models().get(0);
            assertThat(model.id()).isEqualTo("tiny@00");
            assertThat(model.ready()).isFalse();
            assertThat(model.missing()).containsExactly(new Span(2, 4));
            assertThat(model.explanation()).isEqualTo("No worker serves blocks 2 and 3.");
        }
    }

    private static InferenceClient connect(String... addresses) {
        return InferenceClient.builder()
                .addresses(List.of(addresses))
                .policy(Policy.ONCE)
                .time(TestDefaults.TIME)
                .build();
    }

    private static final class Listener implements GenerationListener {
        final List<String> pieces = new ArrayList<>();
        final CompletableFuture<Completion> done = new CompletableFuture<>();

        @Override
        public void piece(TextPiece piece) {
            pieces.add(piece.text());
        }

        @Override
        public void completed(Completion completion) {
            done.complete(completion);
        }

        @Override
        public void failed(InferenceException failure) {
            done.completeExceptionally(failure);
        }
    }
}
