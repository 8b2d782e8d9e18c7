package coop.sahkar.worker.external.api;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.proto.SamplerType.Parameter;
import coop.sahkar.worker.external.api.Completer.Chunk;
import coop.sahkar.worker.external.api.Completer.End;
import coop.sahkar.worker.external.api.Completer.Logprob;
import coop.sahkar.worker.external.api.EngineException.Kind;
import coop.sahkar.worker.external.api.MockEngine.Fault;
import coop.sahkar.worker.external.api.MockEngine.Product;
import coop.sahkar.worker.stage.Sampling;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.FutureTask;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

@Timeout(60)
class ExternalEngineTest {
    private static final Sampling GREEDY = Sampling.builder().build();

    private record Result(List<Chunk> chunks, End end) {
        String text() {
            return chunks.stream()
                    .map(chunk -> new String(chunk.bytes(), UTF_8))
                    .collect(Collectors.joining());
        }
    }

    private static CompletionRequest request(Sampling sampling) {
        return new CompletionRequest(new int[] {1, 2, 3}, "a secret prompt", 8, sampling, "");
    }

    private static Completer open(ExternalEngine engine) throws Exception {
        return engine.open(engine.models().getFirst());
    }

    private static Result complete(MockEngine mock, CompletionRequest request) throws Exception {
        try (ExternalEngine engine = ExternalEngine.connect(mock.address());
                Completer.Stream stream = open(engine).complete(request)) {
            List<Chunk> chunks = new ArrayList<>();
            for (var chunk = stream.next(); chunk.isPresent(); chunk = stream.next()) {
                chunks.add(chunk.get());
            }
            return new Result(chunks, stream.end());
        }
    }

    private static void assertFails(MockEngine mock, Kind kind) {
        assertThatThrownBy(() -> complete(mock, request(GREEDY)))
                .isInstanceOfSatisfying(
                        EngineException.class, e -> assertThat(e.kind()).isEqualTo(kind))
                .hasMessageNotContaining("secret");
    }

    @ParameterizedTest
    @EnumSource
    void streamsACompletion(Product product) throws Exception {
        try (MockEngine mock = new MockEngine(product)) {
            mock.setKey("secret");
            Result result = complete(mock, request(GREEDY));
            assertThat(result.text()).isEqualTo("Hello world");
            assertThat(result.end())
                    .extracting(End::lengthLimited, End::promptTokens, End::completionTokens)
                    .containsExactly(false, 3, 2);

            String longPiece = "é".repeat(50_000);
            mock.setPieces(MockEngine.Piece.of(longPiece, 1), MockEngine.Piece.of("b", 2));
            result = complete(mock, new CompletionRequest(new int[1], "a", 1, GREEDY, ""));
            assertThat(result.text()).isEqualTo(longPiece);
            assertThat(result.end().lengthLimited()).isTrue();
        }
    }

    @ParameterizedTest
    @EnumSource
    void classifiesFailuresWithoutQuotingThePrompt(Product product) throws Exception {
        try (MockEngine mock = new MockEngine(product)) {
            mock.setFault(Fault.GARBAGE, 1);
            assertFails(mock, Kind.MALFORMED);
            mock.setFault(Fault.CUT_OFF, 1);
            assertFails(mock, Kind.UNAVAILABLE);
            mock.setFault(Fault.ERROR, 1);
            assertFails(mock, Kind.UNAVAILABLE);
            mock.setContextLength(2);
            assertFails(mock, Kind.CONTEXT_EXCEEDED);
            mock.setResponse("/v1/models", "<html></html>");
            assertFails(mock, Kind.MALFORMED);
        }
    }

    @Test
    void doesNotQuoteARejectedKey() throws Exception {
        try (MockEngine mock = new MockEngine(Product.VLLM)) {
            mock.setKey("right");
            EngineAddress address = new EngineAddress(mock.address().url(), "secret");
            assertThatThrownBy(() -> ExternalEngine.connect(address))
                    .hasMessageContaining("rejects the API key")
                    .hasMessageNotContaining("secret");
        }
    }

    @ParameterizedTest
    @EnumSource
    void noticesAnotherModelBehindTheName(Product product) throws Exception {
        try (MockEngine mock = new MockEngine(product);
                ExternalEngine engine = ExternalEngine.connect(mock.address())) {
            List<EngineModel> before = engine.models();
            assertThat(engine.models()).isEqualTo(before);
            mock.setModel("mock", "/models/other.gguf");
            mock.setContextLength(512);
            assertThat(engine.models()).isNotEqualTo(before);
            assertThat(open(engine).contextLength()).isEqualTo(512);
        }
    }

    @Test
    void closingAStreamDisconnects() throws Exception {
        try (MockEngine mock = new MockEngine(Product.OLLAMA);
                ExternalEngine engine = ExternalEngine.connect(mock.address())) {
            mock.setFault(Fault.HANG, 1);
            try (Completer.Stream stream = open(engine).complete(request(GREEDY))) {
                assertThat(stream.next()).isPresent();
            }
            mock.awaitDisconnect();
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"})
    void anInterruptDisconnectsBeforeAndAfterTheHeaders(String headers) throws Exception {
        try (ServerSocket server = new ServerSocket(0, 1, InetAddress.ofLiteral("127.0.0.1"));
                EngineHttp http =
                        new EngineHttp(
                                EngineAddress.parse("127.0.0.1:" + server.getLocalPort(), ""))) {
            FutureTask<Optional<Chunk>> read =
                    new FutureTask<>(() -> {
                        InputStream body = http.stream("/", EngineHttp.JSON.createObjectNode());
                        return new EventStream(http, body, (_, _) -> Optional.empty()).next();
                    });
            Thread reader = Thread.startVirtualThread(read);
            try (Socket socket = server.accept()) {
                assertThat(socket.getInputStream().read()).isNotNegative();
                socket.getOutputStream().write(headers.getBytes(UTF_8));
                reader.interrupt();
                assertThatThrownBy(read::get).hasCauseInstanceOf(InterruptedException.class);
                try {
                    var _ = socket.getInputStream().readAllBytes();
                } catch (IOException _) {
                    // A reset is also a disconnect.
                }
            }
        }
    }

    @ParameterizedTest
    @EnumSource(names = {"LLAMA_SERVER", "OLLAMA", "VLLM"})
    void returnsTheSampledTokenAndThenTheTopOnes(Product product) throws Exception {
        try (MockEngine mock = new MockEngine(product)) {
            assertThat(complete(mock, request(Sampling.builder().logprobs(2).build())).chunks())
                    .hasSize(2)
                    .allSatisfy(chunk ->
                            assertThat(chunk.logprobs())
                                    .extracting(Logprob::logprob)
                                    .containsExactly(MockEngine.LOGPROB, MockEngine.LOGPROB));
        }
    }

    @Test
    void returnsNoIdsWhereLlamaServerHasDroppedSome() throws Exception {
        try (MockEngine mock = new MockEngine(Product.LLAMA_SERVER)) {
            mock.setPieces(MockEngine.Piece.of("🦙", 5, 6, 7), MockEngine.Piece.of("b", 8));
            Result result = complete(mock, request(GREEDY));
            assertThat(result.text()).isEqualTo("🦙b");
            assertThat(result.chunks())
                    .extracting(Chunk::tokens)
                    .containsExactly(new int[0], new int[] {8});
        }
    }

    @Test
    void failsIfLlamaServerHasShiftedItsContext() throws Exception {
        try (MockEngine mock = new MockEngine(Product.LLAMA_SERVER)) {
            mock.setResponse(
                    "/completion",
                    MockEngine.json("data: {'content':'','stop':true,'truncated':true}"));
            assertFails(mock, Kind.CONTEXT_EXCEEDED);
        }
    }

    @Test
    void overridesOllamasDefaults() throws Exception {
        try (MockEngine mock = new MockEngine(Product.OLLAMA)) {
            var _ = complete(mock, request(Sampling.builder().temperature(1).seed(-2).build()));
            assertThat(mock.requests().getFirst().toString())
                    .contains("\"raw\":true", "\"truncate\":false", "\"shift\":false")
                    .contains("\"stop\":[]", "\"top_k\":0", "\"repeat_penalty\":1", "\"seed\":1")
                    .doesNotContain("num_ctx");
        }
    }

    @Test
    void greedySamplingNeedsOnlyTheBestToken() throws Exception {
        try (MockEngine mock = new MockEngine(Product.LLAMA_SERVER)) {
            var _ = complete(mock, request(Sampling.builder().build()));
            assertThat(mock.requests().getFirst().path("top_k").asInt()).isEqualTo(1);
        }
    }

    @Test
    void listsNoCloudOrEmbeddingModelsOfOllama() throws Exception {
        try (MockEngine mock = new MockEngine(Product.OLLAMA);
                ExternalEngine engine = ExternalEngine.connect(mock.address())) {
            mock.setResponse(
                    "/api/tags", MockEngine.json("{'models':[{'name':'a','remote_host':'b'}]}"));
            assertThat(engine.models()).isEmpty();
            mock.setResponse("/api/tags", MockEngine.json("{'models':[{'name':'a'}]}"));
            mock.setResponse("/api/show", MockEngine.json("{'capabilities':['embedding']}"));
            assertThat(engine.models()).isEmpty();
        }
    }

    @ParameterizedTest
    @CsvSource({"0.10.2,/guided_grammar", "0.33.0,/structured_outputs/grammar"})
    void sendsAGrammarInTheFieldOfVllmsVersion(String version, String field) throws Exception {
        try (MockEngine mock = new MockEngine(Product.VLLM)) {
            mock.setResponse("/version", MockEngine.json("{'version':'" + version + "'}"));
            var _ = complete(mock, request(Sampling.builder().grammar("root ::= [a]").build()));
            assertThat(mock.requests().getFirst().at(field).asString()).isEqualTo("root ::= [a]");
        }
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '"',
            value = {
                "/info | {'max_total_tokens':777}",
                "/api/v0/models | {'data':[{'id':'a','type':'embeddings'},"
                        + "{'id':'b','loaded_context_length':777}]}"
            })
    void readsTheContextOfTgiAndLmStudio(String path, String response) throws Exception {
        try (MockEngine mock = new MockEngine(Product.OPENAI)) {
            mock.setResponse(path, MockEngine.json(response));
            try (ExternalEngine engine = ExternalEngine.connect(mock.address())) {
                assertThat(open(engine).contextLength()).isEqualTo(777);
            }
        }
    }

    @ParameterizedTest
    @CsvSource({
        "OPENAI, 0, TOP_K, 40,",
        "OPENAI, 1, TOP_K, 40, top_k",
        "OLLAMA, 0, REPETITION_PENALTY, 1.1, repetition_penalty",
        "OLLAMA, 1, TYPICAL_P, 0.5, typical_p",
        "VLLM, 0, PENALTY_WINDOW, 64,",
        "VLLM, 0, XTC_PROBABILITY, 0.5, xtc_probability",
        "VLLM, 0, DRY_MULTIPLIER, 1, dry_multiplier",
        "LLAMA_SERVER, 1, XTC_PROBABILITY, 0.5,",
        "LLAMA_SERVER, 1, TOP_A, 0.5, top_a"
    })
    void namesAParameterThatWouldBeIgnored(
            Product product,
            float temperature,
            Parameter parameter,
            float value,
            @Nullable String expected)
            throws Exception {
        Sampling sampling =
                Sampling.builder().temperature(temperature).set(parameter, value).build();
        try (MockEngine mock = new MockEngine(product);
                ExternalEngine engine = ExternalEngine.connect(mock.address())) {
            assertThat(open(engine).unsupported(request(sampling)))
                    .isEqualTo(Optional.ofNullable(expected));
        }
    }

    @Test
    void namesAFeatureThatWouldBeIgnored() throws Exception {
        Map<String, Sampling.Builder> cases =
                Map.of(
                        "logit_bias", Sampling.builder().logitBias(new TreeMap<>(Map.of(1, 1f))),
                        "logprobs", Sampling.builder().logprobs(1),
                        "grammar", Sampling.builder().grammar("root ::= [a]"),
                        "min_tokens", Sampling.builder().stop(new Sampling.Stop(List.of(), 1)),
                        "samplers",
                                Sampling.builder()
                                        .temperature(0.5f)
                                        .set(Parameter.TOP_P, 0.5f)
                                        .order(List.of("temperature", "top_p")));
        try (MockEngine mock = new MockEngine(Product.OPENAI);
                ExternalEngine engine = ExternalEngine.connect(mock.address())) {
            Completer completer = open(engine);
            cases.forEach((name, sampling) ->
                    assertThat(completer.unsupported(request(sampling.build()))).contains(name));
        }
    }
}
