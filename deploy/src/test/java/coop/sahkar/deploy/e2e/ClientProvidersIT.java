package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.tuple;
import static org.awaitility.Awaitility.await;

import coop.sahkar.client.AnswerFormat;
import coop.sahkar.client.Completion;
import coop.sahkar.client.ExtendedOptions;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceException;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.client.TokenLogprob;
import coop.sahkar.client.TokenStream;
import coop.sahkar.client.Tool;
import coop.sahkar.client.ToolCall;
import coop.sahkar.client.http.OpenAiProvider;
import coop.sahkar.client.pool.PoolProvider;
import coop.sahkar.client.provider.Feature;
import coop.sahkar.client.provider.Provider;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.GenerationGrpc;
import coop.sahkar.testing.ReservedPort;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import io.grpc.BindableService;
import io.grpc.Server;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.LocalDateTime;
import java.time.YearMonth;
import java.time.ZoneId;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** The client's providers and the commands that use them, against a running pool. */
@SystemStage
class ClientProvidersIT extends WithPool {
    private static final String PROMPT = "members lend their machines";

    @TempDir private static Path scratch = Path.of("");
    @AutoClose private final ReservedPort closed = new ReservedPort();

    @Test
    void httpAndGrpcReturnTheSameCompletion() {
        InferenceRequest question = Questions.brief(pool().model(), "What is a worker?");
        try (InferenceClient http =
                InferenceClient.builder()
                        .time(TestDefaults.TIME)
                        .providers(gateway("gateway"))
                        .build()) {
            Completion overHttp = http.complete(question);
            Completion overGrpc = pool().client().complete(question);

            assertThat(overHttp.text()).isEqualTo(overGrpc.text()).isNotBlank();
            assertThat(overHttp.usage()).isEqualTo(overGrpc.usage());
            assertThat(overHttp.finishReason()).isEqualTo(overGrpc.finishReason());
            assertThat(http.complete(Questions.continued(pool().model(), 12)).text())
                    .isEqualTo(
                            pool().client()
                                    .complete(Questions.continued(pool().model(), 12))
                                    .text());
        }
    }

    sealed interface Booking {}

    record Visit(LocalDateTime start, Duration length, OptionalInt guests) implements Booking {}

    record Lease(YearMonth month, char block, ZoneId zone) implements Booking {}

    @Test
    void aModelsOutputBecomesASealedRecord() {
        for (int seed = 1; seed <= 4; seed++) {
            GenerationOptions options =
                    GenerationOptions.builder().maxTokens(200).temperature(2).seed(seed).build();
            InferenceRequest request =
                    InferenceRequest.ask(pool().model(), "Book a room.").with(options);
            assertThat(pool().client().complete(request, Booking.class))
                    .hasNoNullFieldsOrProperties();
        }
    }

    /** The same grammar constrains sampling over gRPC and HTTP, so the outputs are identical. */
    @Test
    void responseFormatsAndToolsWorkTheSameOverGrpcAndHttp() {
        GenerationOptions options =
                GenerationOptions.builder().maxTokens(200).temperature(1).seed(11).build();
        InferenceRequest request =
                InferenceRequest.ask(pool().model(), "Tell me about a worker.").with(options);
        String schema =
                """
                {"type":"object","properties":{"kind":{"enum":["worker","member"]},"blocks":\
                {"type":"integer"}},"required":["kind","blocks"],"additionalProperties":false}\
                """;
        Tool tool = new Tool("look_up", "Looks something up.", schema);
        try (InferenceClient http =
                InferenceClient.builder()
                        .time(TestDefaults.TIME)
                        .providers(gateway("gateway"))
                        .build()) {
            InferenceRequest structured = request.with(new AnswerFormat.JsonSchema("made", schema));
            Completion completion = pool().client().complete(structured);
            assertThat(completion.text())
                    .matches("\\{\"kind\": ?\"(worker|member)\", ?\"blocks\": ?-?[0-9]+\\}")
                    .isEqualTo(http.complete(structured).text());

            // Batches round differently from run to run, which can reorder tokens that nearly tie.
            // Each of these greedy tokens leads by more than one logit.
            InferenceRequest withTools =
                    request.with(List.of(tool))
                            .with(GenerationOptions.builder().maxTokens(16).temperature(0).build());
            Completion byGrpc = pool().client().complete(withTools);
            Completion byHttp = http.complete(withTools);
            assertThat(byGrpc.text()).isEqualTo(byHttp.text());
            assertThat(pool().client().countTokens(withTools))
                    .isEqualTo(byGrpc.usage().promptTokens())
                    .isEqualTo(byHttp.usage().promptTokens());
            assertThat(pool().client().countTokens(Questions.continued(pool().model(), 12)))
                    .isEqualTo(
                            pool().client()
                                    .complete(Questions.continued(pool().model(), 12))
                                    .usage()
                                    .promptTokens());
            assertThat(byGrpc.toolCalls())
                    .extracting(ToolCall::name, ToolCall::arguments)
                    .isEqualTo(
                            byHttp.toolCalls().stream()
                                    .map(call -> tuple(call.name(), call.arguments()))
                                    .toList());
        }
    }

    @Test
    void logprobsAreTheSameOverGrpcAndHttp() {
        GenerationOptions options = sampled().temperature(0).logprobs(3).build();
        for (InferenceRequest request :
                List.of(
                        Questions.brief(pool().model(), "What is a worker?"),
                        Questions.continued(pool().model(), 12))) {
            Completion completion = pool().client().complete(request.with(options));

            assertThat(
                            completion.logprobs().stream()
                                    .map(TokenLogprob::token)
                                    .collect(Collectors.joining()))
                    .isNotBlank()
                    .isEqualTo(completion.text());
            assertThat(completion.logprobs())
                    .allSatisfy(token ->
                            assertThat(token.top())
                                    .hasSize(3)
                                    .startsWith(
                                            new TokenLogprob(
                                                    token.token(), token.logprob(), List.of())));
            assertThat(overHttp(request.with(options)).logprobs()).isEqualTo(completion.logprobs());
            assertThat(pool().client().complete(request).logprobs()).isEmpty();
        }
    }

    static Stream<ExtendedOptions> extendedOptions() {
        ExtendedOptions none = ExtendedOptions.NONE;
        return Stream.of(
                none.topNSigma(0.5),
                none.topA(1),
                none.dry(100, 2, 0, List.of()).dryWindow(256),
                none.dry(0.8).xtc(1, 0.0001).minKeep(2),
                none.dynamicTemperature(4, 50),
                none.samplers("min_p"),
                none.grammar("root ::= \"yes\" | \"no\" # a comment"));
    }

    @ParameterizedTest
    @MethodSource("extendedOptions")
    void anExtendedOptionChangesTheTextAsOverHttp(ExtendedOptions extended) {
        InferenceRequest plain = Questions.continued(pool().model(), 12).with(sampled().build());
        InferenceRequest request = plain.with(sampled().extended(extended).build());

        assertThat(pool().client().complete(request).text())
                .isEqualTo(overHttp(request).text())
                .isNotEqualTo(pool().client().complete(plain).text());
    }

    @Test
    void aStopTokenEndsACompletionAfterItsMinimumLength() {
        int token = 300;
        GenerationOptions options =
                sampled()
                        .temperature(0)
                        .logitBias(Map.of(token, 100f))
                        .extended(ExtendedOptions.NONE.stopTokens(token).minTokens(5))
                        .build();

        Completion completion =
                pool().client().complete(Questions.continued(pool().model(), 12).with(options));

        assertThat(completion.finishReason()).isEqualTo(Completion.FinishReason.STOP);
        assertThat(completion.usage().completionTokens()).isEqualTo(6);
    }

    @Test
    void anInvalidOptionIsNamed() {
        InferenceRequest request = Questions.brief(pool().model(), "What is a worker?");
        ExtendedOptions none = ExtendedOptions.NONE;
        Map.of(
                        "top_logprobs must be a number from 0 to 20",
                                request.with(sampled().logprobs(21).build()),
                        "top_a", request.with(sampled().extended(none.topA(Double.NaN)).build()),
                        "samplers", request.with(sampled().extended(none.samplers("best")).build()),
                        "grammar lacks \")\" at line 1, column 11",
                                request.with(
                                        sampled().extended(none.grammar("root ::= (")).build()),
                        "cannot be combined",
                                request.with(
                                                sampled()
                                                        .extended(none.grammar("root ::= [a]"))
                                                        .build())
                                        .with(new AnswerFormat.JsonObject()))
                .forEach((message, invalid) ->
                        assertThatThrownBy(() -> pool().client().complete(invalid))
                                .isInstanceOf(InferenceException.InvalidRequest.class)
                                .hasMessageContaining(message));
    }

    private static GenerationOptions.Builder sampled() {
        return GenerationOptions.builder().maxTokens(48).temperature(4).seed(7).drafts(false);
    }

    private Completion overHttp(InferenceRequest request) {
        Provider gateway =
                gateway("gateway", request.options().parameters().toArray(String[]::new));
        try (InferenceClient http =
                InferenceClient.builder().time(TestDefaults.TIME).providers(gateway).build()) {
            return http.complete(request);
        }
    }

    @Test
    void theGatewayListsItsModels() {
        try (Provider gateway = gateway("gateway")) {
            String name = pool().model().replaceFirst("@.*", "");
            assertThat(gateway.modelNames()).as("as people type them").contains(name);
        }
    }

    @Test
    void anUnknownModelThrowsModelNotFound() {
        try (InferenceClient client =
                InferenceClient.builder()
                        .time(TestDefaults.TIME)
                        .providers(gateway("gateway"))
                        .build()) {
            assertThatThrownBy(() -> client.complete(InferenceRequest.ask("nobody", "Hello?")))
                    .isInstanceOf(InferenceException.ModelNotFound.class)
                    .hasMessageContaining("nobody");
        }
    }

    @Test
    void fallsBackToHttpWhenTheCoordinatorIsUnreachable() throws Exception {
        InferenceRequest question = Questions.brief(pool().model(), "What is a worker?");
        try (InferenceClient client =
                InferenceClient.builder()
                        .time(TestDefaults.TIME)
                        .providers(PoolProvider.at(closed.address()), gateway("gateway"))
                        .build()) {
            Completion completion = client.complete(question);
            assertThat(completion.text()).isNotBlank();
            assertThat(completion.parts().getLast().provider()).isEqualTo("gateway");
            assertThat(completion.tried()).isNotEmpty();
        }
    }

    @Test
    void cancellingOverHttpFreesTheWorkers() {
        GenerationOptions endless = GenerationOptions.builder().maxTokens(400).build();
        try (InferenceClient client =
                        InferenceClient.builder()
                                .time(TestDefaults.TIME)
                                .providers(gateway("gateway"))
                                .build();
                TokenStream story =
                        client.stream(
                                InferenceRequest.ask(pool().model(), Questions.STORY)
                                        .with(endless))) {
            assertThat(story.hasNext()).isTrue();
            story.cancel();
            await().until(() -> pool().idle());
        }
    }

    @Test
    void completeReadsThePromptFromStdin() throws Exception {
        Distribution.Run run =
                command(PROMPT, "complete", "-c", pool().address(), "--max-tokens", "12");
        assertThat(run.exitCode()).as(run.err()).isZero();
        assertThat(run.out().stripTrailing())
                .isEqualTo(
                        pool().client()
                                .complete(Questions.continued(pool().model(), 12))
                                .text()
                                .stripTrailing());
        assertThat(run.err()).isEmpty();
    }

    @Test
    void completeReportsUsageAsJson() throws Exception {
        Distribution.Run run =
                command(
                        "",
                        "complete",
                        "-c",
                        pool().address(),
                        "--json",
                        "--max-tokens",
                        "5",
                        PROMPT);
        assertThat(run.exitCode()).as(run.err()).isZero();
        assertThat(run.out())
                .contains("\"finish_reason\" : \"length\"", "\"completion_tokens\" : 5");
    }

    @Test
    void chatFallsBackWhenNoCoordinatorAnswers() throws Exception {
        String gateway = "http://%s/v1#%s".formatted(pool().address(), pool().model());
        Distribution.Run run =
                command(
                        "What is a worker?",
                        "chat",
                        "-c",
                        closed.address(),
                        "--fallback",
                        gateway,
                        "--stats");
        assertThat(run.exitCode()).as(run.err()).isZero();
        assertThat(run.out()).containsIgnoringCase("worker");
        assertThat(run.err()).contains("tokens/s").doesNotContain("Exception");
    }

    @Test
    void chatLeavesAQueueThatMovesMoreSlowlyThanItsLimit() throws Exception {
        try (ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor()) {
            Server slow =
                    NettyServerBuilder.forAddress(
                                    new InetSocketAddress(InetAddress.getLoopbackAddress(), 0))
                            .addService(slowQueue(timer))
                            .build()
                            .start();
            try {
                Distribution.Run run =
                        command(
                                "What is a worker?",
                                "chat",
                                "--coordinator=127.0.0.1:" + slow.getPort(),
                                "--model=queued",
                                "--fallback=http://%s/v1#%s"
                                        .formatted(pool().address(), pool().model()),
                                "--fallback-after=1");
                assertThat(run.exitCode()).as(run.err()).isZero();
                assertThat(run.out()).containsIgnoringCase("worker");
            } finally {
                slow.shutdownNow();
            }
        }
    }

    /** Never starts a request, and advances it often enough for the default limit. */
    private static BindableService slowQueue(ScheduledExecutorService timer) {
        AtomicInteger position = new AtomicInteger(Integer.MAX_VALUE);
        return new GenerationGrpc.GenerationImplBase() {
            @Override
            public void generate(GenerateRequest request, StreamObserver<GenerationEvent> out) {
                Runnable advance =
                        () -> {
                            GenerationEvent.Builder event = GenerationEvent.newBuilder();
                            event.getPrefilledBuilder()
                                    .getHeartbeatBuilder()
                                    .setQueuePosition(position.decrementAndGet());
                            out.onNext(event.build());
                        };
                var _ = timer.scheduleWithFixedDelay(advance, 0, 5, TimeUnit.SECONDS);
            }
        };
    }

    private Distribution.Run command(String input, String... arguments) throws Exception {
        Path out = Files.createTempFile(scratch, "out", ".txt");
        Path err = Files.createTempFile(scratch, "err", ".txt");
        Process process =
                new Distribution(scratch)
                        .command(List.of(arguments))
                        .redirectOutput(out.toFile())
                        .redirectError(err.toFile())
                        .start();
        try (var stdin = process.getOutputStream()) {
            stdin.write(input.getBytes(StandardCharsets.UTF_8));
        } catch (IOException closed) {
            // A command that reads nothing may have closed its input already.
        }
        if (!process.waitFor(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS)) {
            process.destroyForcibly();
            throw new AssertionError("still running: " + Files.readString(err));
        }
        return new Distribution.Run(
                process.exitValue(), Files.readString(out), Files.readString(err));
    }

    private Provider gateway(String name, String... parameters) {
        return OpenAiProvider.at("http://" + pool().address() + "/v1")
                .name(name)
                .takes(parameters)
                .time(TestDefaults.TIME)
                .features(Feature.CHAT, Feature.PROMPT, Feature.TOOLS, Feature.JSON_SCHEMA)
                .build();
    }
}
