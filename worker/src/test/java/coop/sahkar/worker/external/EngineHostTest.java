package coop.sahkar.worker.external;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowableOfType;
import static org.awaitility.Awaitility.await;

import com.google.common.primitives.Bytes;
import coop.sahkar.model.gguf.Metadata;
import coop.sahkar.model.gguf.MetadataBuilder;
import coop.sahkar.model.manifest.GgufManifest;
import coop.sahkar.model.manifest.KeyValueSection;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatMessage;
import coop.sahkar.proto.v1.EngineReport;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.ReasoningBudget;
import coop.sahkar.proto.v1.RunRequest;
import coop.sahkar.proto.v1.SamplingMessage;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.worker.engine.RecordingSink;
import coop.sahkar.worker.external.api.MockEngine;
import coop.sahkar.worker.external.api.MockEngine.Fault;
import coop.sahkar.worker.external.api.MockEngine.Piece;
import coop.sahkar.worker.external.api.MockEngine.Product;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.head.PromptImages;
import coop.sahkar.worker.headservice.HeadHost;
import coop.sahkar.worker.headservice.PreparedRequest;
import coop.sahkar.worker.llama.TestVocabularies;
import coop.sahkar.worker.prompt.ChatTemplate;
import coop.sahkar.worker.prompt.RejectedRequestException;
import coop.sahkar.worker.prompt.TextAssembler;
import coop.sahkar.worker.stage.Vocabulary;
import java.io.IOException;
import java.nio.file.Path;
import java.security.KeyPairGenerator;
import java.time.Duration;
import java.time.LocalDateTime;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import tools.jackson.databind.JsonNode;

/** Attaches mock engines, and runs generations on their heads. */
final class EngineHostTest {
    private static final String MODEL = "tiny-1b@" + "1".repeat(64);
    private static final String PUBLISHED_FILE = "/models/published.gguf";
    private static final Span SPAN = new Span(0, 2);
    private static final Vocabulary VOCABULARY =
            TestVocabularies.bytePairs(
                    List.of("<s>", "</s>", "<|end|>"), List.of("<think>", "</think>"));
    private static final ChatTemplate TEMPLATE =
            ChatTemplate.of(
                    "{# <think></think> #}{% for m in messages %}{{ m.content }}<|end|>{% endfor %}>",
                    "<s>", "</s>");
    private static final String ANSWER = "Hello, नमस्ते!";
    private static final String DIGITS = "root ::= [0-9]+\n";

    private final ManualTime time = new ManualTime();
    private final AtomicInteger sessions = new AtomicInteger();
    private final List<AutoCloseable> opened = new ArrayList<>(List.of(time));
    private volatile String output = ANSWER;

    private static final class Pool implements PoolModels {
        @Override
        public List<String> ids() {
            return List.of(MODEL);
        }

        @Override
        public GgufManifest manifest(String modelId) {
            Metadata metadata = new MetadataBuilder().text("general.name", "Tiny 1B").build();
            KeyValueSection section = new KeyValueSection(0, 0, "", 0);
            return new GgufManifest(
                    "tiny-1b",
                    "1".repeat(64),
                    "llama",
                    2,
                    8,
                    261,
                    4096,
                    "Q8_0",
                    1,
                    3,
                    metadata,
                    section,
                    List.of(),
                    0);
        }

        @Override
        public boolean isPublishedFile(String modelId, Path file) {
            return file.equals(Path.of(PUBLISHED_FILE));
        }

        @Override
        public Tokenizer tokenizer(String modelId, Optional<Path> file) {
            return new Tokenizer(VOCABULARY, TEMPLATE, () -> {});
        }
    }

    @AfterEach
    void close() throws Exception {
        for (AutoCloseable resource : opened.reversed()) {
            resource.close();
        }
    }

    private MockEngine engine(Product product, int port) throws IOException {
        MockEngine engine = new MockEngine(product, port);
        opened.add(engine);
        engine.setModel("Tiny-1B-Q4_K_M", "/models/own.gguf");
        engine.setTokenCounter(text -> VOCABULARY.tokenize(text, true, true).length);
        engine.setScript(this::continuation);
        return engine;
    }

    private static String prompt(JsonNode request) {
        JsonNode prompt = request.path("prompt");
        byte[] bytes =
                prompt.isArray()
                        ? prompt.valueStream()
                                .map(id -> VOCABULARY.pieceWithSpecial(id.asInt()))
                                .reduce(new byte[0], Bytes::concat)
                        : prompt.asString().getBytes(UTF_8);
        return new String(bytes, UTF_8);
    }

    /** Like a model: counts on, obeys a grammar, and otherwise writes the rest of the output. */
    private List<Piece> continuation(JsonNode request) {
        String prompt = prompt(request);
        String written = prompt.substring(prompt.indexOf("<|end|>>") + "<|end|>>".length());
        boolean constrained = request.toString().contains("[0-9]+") || request.has("format");
        if (prompt.endsWith(",") && !prompt.contains("<|end|>")) {
            return pieces(" 12, 13");
        } else if (constrained) {
            return pieces("42");
        }
        return pieces(output.startsWith(written) ? output.substring(written.length()) : "Done.");
    }

    /** One piece per token, except that a character is never split. */
    private static List<Piece> pieces(String text) {
        return Pattern.compile("</?think>|.")
                .matcher(text)
                .results()
                .map(match -> new Piece(match.group(), tokens(match.group())))
                .toList();
    }

    private static List<Integer> tokens(String text) {
        return IntStream.of(VOCABULARY.tokenize(text, false, true)).boxed().toList();
    }

    private EngineHost host(MockEngine engine, Map<String, String> models) {
        EngineOptions options = new EngineOptions(engine.address(), models, 0);
        EngineHost host = new EngineHost(options, new Pool(), _ -> true, () -> {}, _ -> {}, time);
        opened.add(host);
        host.start();
        return host;
    }

    private EngineHost attached(MockEngine engine) {
        EngineHost host = host(engine, Map.of());
        pollUntil(() -> !host.reports().isEmpty());
        return host;
    }

    private void pollUntil(Callable<Boolean> condition) {
        await().until(() -> {
            time.advance(Duration.ofSeconds(1));
            return condition.call();
        });
    }

    private static String problem(EngineHost host) {
        EngineStatus status = host.status();
        return status.problem()
                + status.models().stream()
                        .map(EngineStatus.Model::problem)
                        .collect(Collectors.joining());
    }

    private static GenerateRequest.Builder chat(String question) {
        ChatMessage.Builder message = ChatMessage.newBuilder().setRole("user").setContent(question);
        return GenerateRequest.newBuilder().setChat(Chat.newBuilder().addMessages(message));
    }

    private static GenerateRequest.Builder chat(UnaryOperator<SamplingMessage.Builder> sampling) {
        return chat("Hi").setSampling(sampling.apply(SamplingMessage.newBuilder()));
    }

    private RecordingSink start(EngineHost host, GenerateRequest.Builder request, String committed)
            throws Exception {
        HeadHost.HeadModel head = host.find(MODEL, SPAN).orElseThrow();
        List<RouteStage> route = List.of(new RouteStage("w", "127.0.0.1:1", SPAN));
        SessionId session = new SessionId(1, sessions.incrementAndGet());
        Ticket ticket = new Ticket(session, 1, MODEL, 2, route, "", 4096, Long.MAX_VALUE, 1);
        RunRequest run =
                RunRequest.newBuilder()
                        .setRequest(request)
                        .addAllCommitted(tokens(committed))
                        .build();
        PreparedRequest prepared = PreparedRequest.of(run, ticket, head, LocalDateTime.MIN);
        RecordingSink sink = new RecordingSink();
        var key = KeyPairGenerator.getInstance("Ed25519").generateKeyPair().getPrivate();
        GenerationStart start =
                new GenerationStart(
                        Tickets.seal(ticket, "k", key),
                        prepared.sampling(),
                        prepared.prompt(),
                        prepared.committed(),
                        prepared.committed().length,
                        prepared.maxTokens(),
                        new TextAssembler(
                                VOCABULARY, prepared.stops(), committed.getBytes(UTF_8).length),
                        sink,
                        1,
                        0,
                        prepared.drafter(),
                        PromptImages.none(),
                        false);
        assertThat(head.accept(run.getRequest(), prepared, false).starter().test(start)).isTrue();
        return sink;
    }

    private RecordingSink run(EngineHost host, GenerateRequest.Builder request, String committed)
            throws Exception {
        RecordingSink sink = start(host, request, committed);
        await().until(sink::hasEnded);
        return sink;
    }

    private Problem refusal(EngineHost host, GenerateRequest.Builder request, String committed) {
        return catchThrowableOfType(
                        RejectedRequestException.class, () -> start(host, request, committed))
                .problem();
    }

    @ParameterizedTest
    @EnumSource
    void aResponseIsCountedStoppedAndResumedInTokens(Product product) throws Exception {
        EngineHost host = attached(engine(product, 0));

        RecordingSink whole = run(host, chat("Hi"), "");
        assertThat(whole.text).hasToString(ANSWER);
        assertThat(whole.tokens.subList(0, whole.tokens.size() - 1)).isEqualTo(tokens(ANSWER));
        assertThat(Objects.requireNonNull(whole.end).lengthLimited()).isFalse();

        RecordingSink limited = run(host, chat("Hi").setMaxTokens(3), "");
        assertThat(limited.text).hasToString("Hel");
        assertThat(Objects.requireNonNull(limited.end).lengthLimited()).isTrue();

        assertThat(run(host, chat("Hi").addStop("lo,"), "").text).hasToString("Hel");
        assertThat(run(host, chat("Hi"), "Hello, न").text).hasToString("मस्ते!");
    }

    @ParameterizedTest
    @EnumSource(names = {"LLAMA_SERVER", "OLLAMA", "VLLM"})
    void theWorkerEndsReasoningAtItsBudgetAndStartsTheGrammarAfterIt(Product product)
            throws Exception {
        EngineHost host = attached(engine(product, 0));
        GenerateRequest.Builder digits =
                chat(sampling -> sampling.setGrammar(DIGITS))
                        .setGrammarSchema("{\"type\":\"integer\"}")
                        .setReasoningBeforeGrammar(true);
        ReasoningBudget budget = ReasoningBudget.newBuilder().setTokens(3).build();

        assertThat(run(host, digits, "").text).as("no reasoning").hasToString("42");
        output = "<think>abcdef</think>text";
        assertThat(run(host, digits, "").text).hasToString("<think>abcdef</think>42");
        assertThat(run(host, digits, "<think>abc").text).hasToString("def</think>42");
        assertThat(refusal(host, digits, "<think>abc</think>4").field())
                .isEqualTo("response_format");
        assertThat(run(host, chat("Hi").setReasoningBudget(budget), "").text)
                .hasToString("<think>abc</think>Done.");
    }

    @Test
    void outputThatBreaksTheGrammarFails() throws Exception {
        EngineHost host = attached(engine(Product.LLAMA_SERVER, 0));

        RecordingSink sink = run(host, chat(s -> s.setGrammar("root ::= \"Help\"\n")), "");

        assertThat(sink.text).hasToString("Hel");
        assertThat(Objects.requireNonNull(sink.problem).message())
                .contains("breaks the requested grammar");
    }

    @Test
    void whatTheEngineLacksIsRefusedByName() throws Exception {
        MockEngine engine = engine(Product.OLLAMA, 0);
        engine.setContextLength(200);
        EngineHost host = attached(engine);

        assertThat(refusal(host, chat(s -> s.putLogitBias(1, 5)), "").field())
                .isEqualTo("logit_bias");
        assertThat(refusal(host, chat(s -> s.setGrammar(DIGITS)), "").field()).isEqualTo("grammar");
        assertThat(refusal(host, chat(s -> s.setEmbedding(true)), "").field())
                .isEqualTo("embeddings");
        assertThat(refusal(host, chat("a<|end|>b"), "").message()).contains("control token");
        assertThat(refusal(host, chat("a".repeat(200)), "").kind())
                .isEqualTo(Problem.Kind.CONTEXT_LENGTH_EXCEEDED);
    }

    @ParameterizedTest
    @EnumSource(names = {"GARBAGE", "CUT_OFF", "ERROR", "HANG"})
    void aFaultEndsTheResponseAndWithdrawsTheModelUntilItWorksAgain(Fault fault) throws Exception {
        MockEngine engine = engine(Product.VLLM, 0);
        EngineHost host = attached(engine);

        engine.setFault(fault, 2);
        RecordingSink sink = start(host, chat("my secret"), "");
        await().until(() -> sink.tokens.size() == 2);
        if (fault == Fault.HANG) {
            time.advance(Duration.ofSeconds(21));
        }
        await().until(sink::hasEnded);
        if (fault == Fault.CUT_OFF || fault == Fault.ERROR) {
            assertThat(host.reports()).as("one request may be at fault itself").hasSize(1);
            run(host, chat("Hi"), "");
            run(host, chat("Hi"), "");
        }
        pollUntil(() -> problem(host).contains("The engine has failed"));

        assertThat(sink.text).hasToString("He");
        assertThat(sink.culprit).isEqualTo("w");
        Problem problem = Objects.requireNonNull(sink.problem);
        assertThat(problem.kind()).isEqualTo(Problem.Kind.WORKER_LOST);
        assertThat(problem.message()).contains("vLLM").doesNotContain("secret");
        assertThat(host.reports()).isEmpty();

        engine.setFault(Fault.NONE, 0);
        pollUntil(() -> !host.reports().isEmpty());
        assertThat(run(host, chat("Hi"), "").text).hasToString(ANSWER);
    }

    @Test
    void aContextThatIsShorterThanReportedIsAnErrorOfTheRequest() throws Exception {
        MockEngine engine = engine(Product.VLLM, 0);
        engine.setResponse(
                "/v1/models",
                """
                {"data":[{"id":"Tiny-1B","owned_by":"vllm","root":"Tiny-1B","max_model_len":4096}]}
                """);
        engine.setContextLength(200);
        EngineHost host = attached(engine);

        Problem problem = Objects.requireNonNull(run(host, chat("a".repeat(300)), "").problem);

        assertThat(problem.kind()).isEqualTo(Problem.Kind.CONTEXT_LENGTH_EXCEEDED);
    }

    @Test
    void aFailedPollDoesNotEndAPrefill() throws Exception {
        MockEngine engine = engine(Product.VLLM, 0);
        EngineHost host = attached(engine);
        int probes = engine.requests().size();
        engine.setFault(Fault.HANG, 0);
        RecordingSink sink = start(host, chat("Hi"), "");
        await().until(() -> engine.requests().size() > probes);

        engine.setResponse("/v1/models", "too busy");
        int queries = engine.queries();
        pollUntil(() -> engine.queries() > queries + 1);

        assertThat(sink.hasEnded()).isFalse();
        assertThat(host.reports()).hasSize(1);
    }

    @Test
    void aCancellationClosesTheConnection() throws Exception {
        MockEngine engine = engine(Product.OLLAMA, 0);
        EngineHost host = attached(engine);
        int probes = engine.requests().size();
        engine.setFault(Fault.HANG, 0);
        start(host, chat("Hi"), "");
        await().until(() -> engine.requests().size() > probes);

        host.find(MODEL, SPAN).orElseThrow().cancel(new SessionId(1, 1), 1);

        engine.awaitDisconnect();
        await().until(() -> host.sessions() == 0);
        assertThat(host.reports()).hasSize(1);
    }

    @Test
    void anEngineThatComputesNonsenseNeverServes() throws Exception {
        MockEngine canned = engine(Product.OLLAMA, 0);
        canned.setScript(_ -> pieces("GGGGGG"));
        MockEngine random = engine(Product.OLLAMA, 0);
        random.setScript(_ -> pieces(Character.toString('a' + random.requests().size() % 26)));
        MockEngine templated = engine(Product.OPENAI, 0);
        templated.setTokenCounter(text -> text.length() + 50);
        MockEngine otherIds = engine(Product.VLLM, 0);
        otherIds.setPieces(Piece.of("x", (int) 'y'));

        Map.of(
                        canned, "does not depend on the prompt",
                        random, "is random",
                        templated, "adds a chat template",
                        otherIds, "stand for other text")
                .forEach((engine, finding) -> {
                    EngineHost host = host(engine, Map.of());
                    pollUntil(() -> problem(host).contains(finding));
                    assertThat(host.reports()).isEmpty();
                });
    }

    @Test
    void anotherModelBehindTheSameNameIsNoticedBeforeItAnswers() throws Exception {
        MockEngine engine = engine(Product.OLLAMA, 0);
        engine.setModel("tiny:1b", PUBLISHED_FILE);
        EngineHost host = attached(engine);
        assertThat(host.reports().getFirst().getOwnWeights()).isFalse();

        engine.setModel("tiny:1b", "/models/own.gguf");
        RecordingSink sink = start(host, chat("Hi"), "");
        await().until(sink::hasEnded);

        assertThat(sink.text).isEmpty();
        pollUntil(() -> host.reports().stream().anyMatch(EngineReport::getOwnWeights));
    }

    @Test
    void theWorkerAttachesAgainWhenItsEngineReturns() throws Exception {
        MockEngine engine = engine(Product.LLAMA_SERVER, 0);
        EngineHost host = attached(engine);
        int port = engine.address().url().getPort();

        engine.close();
        pollUntil(() -> problem(host).contains("cannot be used"));
        assertThat(host.reports()).isEmpty();

        engine(Product.OLLAMA, port);
        pollUntil(() -> !host.reports().isEmpty());
        assertThat(host.reports().getFirst().getProduct()).isEqualTo("Ollama");
    }

    @Test
    void aModelOfAnotherNameServesOnlyIfItsDonorSaysSo() throws Exception {
        MockEngine engine = engine(Product.VLLM, 0);
        engine.setModel("lab/tiny-1b-uncensored", "lab/tiny-1b-uncensored");

        EngineHost unmatched = host(engine, Map.of());
        pollUntil(() ->
                problem(unmatched)
                        .contains(
                                "sahkar publish lab/tiny-1b-uncensored --no-weights --name tiny-1b-uncensored"));
        assertThat(unmatched.reports()).isEmpty();

        EngineHost chosen = host(engine, Map.of("lab/tiny-1b-uncensored", "tiny-1b"));
        pollUntil(() -> !chosen.reports().isEmpty());
    }
}
