package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;
import static org.awaitility.Awaitility.await;

import coop.sahkar.base.datafolder.HostKey;
import coop.sahkar.deploy.e2e.LlamaVision.Reference;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.awt.image.BufferedImage;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import javax.imageio.ImageIO;
import org.assertj.core.api.ThrowingConsumer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * Images cross three worker processes, from a PNG in a request through the real libmtmd. The models
 * have random weights, so their logprobs are compared with those of llama.cpp in one process.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SystemStage
class VisionIT {
    private static final int STAGES = 3;
    private static final int TOKENS = 8;
    private static final int LONG_TOKENS = 40;
    private static final int EVENTS_BEFORE_FAULT = 3;
    private static final double TOLERANCE = 0.01;
    private static final String DONE = "data: [DONE]";
    private static final JsonMapper JSON = JsonMapper.shared();

    @TempDir private static Path scratch = Path.of("");

    private final HttpClient http =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private final Map<RandomVisionModel, Path> files = new EnumMap<>(RandomVisionModel.class);
    private LlamaVision llama;
    private TestPool pool;

    @BeforeAll
    void start() throws Exception {
        llama = LlamaVision.orSkip();
        pool = TestPool.start(scratch).withProxies();
        for (int i = 1; i <= STAGES; i++) {
            startWorker("worker-" + i);
        }
        pool.awaitPresent(STAGES);
        for (RandomVisionModel type : RandomVisionModel.values()) {
            Path file = type.write(scratch.resolve("models"));
            files.put(type, file);
            LlamaVision.publish(pool, file, type.modelId(), STAGES);
        }
    }

    private void startWorker(String id) throws IOException {
        pool.startWorker(id, "--llama", llama.folder().toString(), "--codec=F32");
    }

    @BeforeEach
    void restartKilledWorkers() throws IOException {
        for (int i = 1; i <= STAGES; i++) {
            if (!pool.node("worker-" + i).alive()) {
                pool.awaitPresent(STAGES - 1);
                startWorker("worker-" + i);
            }
        }
        pool.awaitPresent(STAGES);
    }

    @AfterAll
    void closePool() {
        http.close();
        if (pool != null) {
            pool.close();
        }
    }

    @ParameterizedTest
    @EnumSource
    void logprobsMatchOneProcessAndOnlyTheSameImageIsCached(RandomVisionModel type)
            throws Exception {
        LlamaVision.awaitServed(pool, type.modelId());
        pool.awaitSpares();
        Path first = picture(1);
        Path second = picture(2);
        String question = "user: see" + LlamaVision.IMAGE + "what is it?;assistant:";

        JsonNode one = complete(type, List.of(ask(first)));
        assertMatches(one, llama.complete(file(type), TOKENS, question, first));

        // A report from the middle of the prefill would make the route look busy.
        await("reports without sessions").until(pool::idle);
        String reply = one.at("/choices/0/message/content").asString();
        List<Object> turns =
                List.of(ask(first), Map.of("role", "assistant", "content", reply), ask(second));
        JsonNode next = complete(type, turns);
        String chat = question + " " + reply + ";" + question;
        assertMatches(next, llama.complete(file(type), TOKENS, chat, first, second));
        assertThat(cachedTokens(next))
                .isGreaterThanOrEqualTo(one.at("/usage/prompt_tokens").asInt());

        JsonNode other = complete(type, List.of(ask(second)));
        assertMatches(other, llama.complete(file(type), TOKENS, question, second));
        assertThat(logprobs(other).getFirst())
                .isNotCloseTo(logprobs(one).getFirst(), within(2 * TOLERANCE));
    }

    @ParameterizedTest
    @CsvSource({"GEMMA3, 1", "QWEN3VL, 0"})
    void aKilledStageChangesNoToken(RandomVisionModel type, int stage) throws Exception {
        String body = prepareStream(type, picture(3 + stage));
        List<String> lines = new ArrayList<>();
        List<String> lost = new ArrayList<>();

        stream(
                body,
                lines,
                response -> {
                    lost.add(route(response).get(stage));
                    pool.node(lost.getFirst()).kill();
                });

        assertThat(pool.status().getRepairs().getLast(0).getLostWorkersList()).isEqualTo(lost);
        assertSameAsUndisturbed(body, lines);
    }

    @Test
    void aKilledCoordinatorChangesNoToken() throws Exception {
        String body = prepareStream(RandomVisionModel.IDEFICS3, picture(5));
        List<String> lines = new ArrayList<>();
        stream(body, lines, _ -> pool.coordinator().kill());
        pool.startCoordinator();
        assertThat(lines).as("the kill came too late to show anything").doesNotContain(DONE);
        pool.awaitServed();

        stream(body, lines, _ -> {});

        assertSameAsUndisturbed(body, lines);
    }

    private String prepareStream(RandomVisionModel type, Path image) throws IOException {
        LlamaVision.awaitServed(pool, type.modelId());
        pool.awaitSpares();
        pool.slowLinks();
        return body(type, List.of(ask(image)), LONG_TOKENS, "stream");
    }

    private void assertSameAsUndisturbed(String body, List<String> lines) throws Exception {
        List<String> undisturbed = new ArrayList<>();
        stream(body, undisturbed, _ -> {});
        assertThat(lines).last().isEqualTo(DONE);
        assertThat(text(lines)).hasSizeGreaterThan(LONG_TOKENS / 2).isEqualTo(text(undisturbed));
    }

    /**
     * Appends whole events to {@code lines} until the stream ends or breaks. Resumes after the last
     * event that is there already.
     */
    private void stream(String body, List<String> lines, ThrowingConsumer<HttpResponse<?>> fault)
            throws Exception {
        HttpRequest.Builder request = request(body).header("x-sahkar-resumable", "true");
        lines.reversed().stream()
                .filter(line -> line.startsWith("id: "))
                .findFirst()
                .ifPresent(line -> request.header("last-event-id", line.substring(4)));
        HttpResponse<Stream<String>> response =
                http.send(request.build(), HttpResponse.BodyHandlers.ofLines());
        assertThat(response.statusCode())
                .as(() -> response.body().toList().toString())
                .isEqualTo(200);
        List<String> event = new ArrayList<>();
        int events = 0;
        try (Stream<String> received = response.body()) {
            for (Iterator<String> next = received.iterator(); next.hasNext(); ) {
                event.add(next.next());
                if (event.getLast().isEmpty()) {
                    lines.addAll(event.subList(0, event.size() - 1));
                    event.clear();
                    if (++events == EVENTS_BEFORE_FAULT) {
                        fault.accept(response);
                        pool.restoreLinks();
                    }
                }
            }
        } catch (UncheckedIOException broken) {
            assertThat(pool.coordinator().alive()).as("%s", broken).isFalse();
        }
    }

    private static List<String> route(HttpResponse<?> response) {
        return Pattern.compile("worker-\\d")
                .matcher(response.headers().firstValue("x-sahkar-route").orElseThrow())
                .results()
                .map(MatchResult::group)
                .toList();
    }

    private static String text(List<String> lines) {
        StringBuilder text = new StringBuilder();
        lines.stream()
                .filter(line -> line.startsWith("data: {"))
                .map(line -> JSON.readTree(line.substring(6)).at("/choices/0/delta/content"))
                .forEach(content -> text.append(content.asString("")));
        return text.toString();
    }

    private JsonNode complete(RandomVisionModel type, List<Object> messages) throws Exception {
        HttpResponse<String> response =
                http.send(
                        request(body(type, messages, TOKENS, "logprobs")).build(),
                        HttpResponse.BodyHandlers.ofString());
        assertThat(response.statusCode()).as(response.body()).isEqualTo(200);
        assertThat(route(response)).hasSizeGreaterThanOrEqualTo(STAGES);
        return JSON.readTree(response.body());
    }

    /** Other callers see pseudonyms in the route. */
    private static String operatorKey() {
        return HostKey.read(scratch.resolve("coordinator/coordinator")).orElseThrow();
    }

    private HttpRequest.Builder request(String body) {
        return HttpRequest.newBuilder(
                        URI.create("http://" + pool.address() + "/v1/chat/completions"))
                .timeout(TestDefaults.HANG)
                .header("authorization", "Bearer " + operatorKey())
                .header("content-type", "application/json")
                .POST(HttpRequest.BodyPublishers.ofString(body));
    }

    private static String body(
            RandomVisionModel type, List<Object> messages, int tokens, String flag) {
        var body = JSON.createObjectNode().put("model", type.modelId()).put("temperature", 0);
        return body.put("max_tokens", tokens)
                .put(flag, true)
                .set("messages", JSON.valueToTree(messages))
                .toString();
    }

    private static Object ask(Path image) throws IOException {
        Object url = Map.of("url", "data:image/png;base64," + LlamaVision.base64(image));
        List<Object> content =
                List.of(
                        Map.of("type", "text", "text", "see"),
                        Map.of("type", "image_url", "image_url", url),
                        Map.of("type", "text", "text", "what is it?"));
        return JSON.createObjectNode()
                .put("role", "user")
                .set("content", JSON.valueToTree(content));
    }

    private static void assertMatches(JsonNode response, Reference reference) {
        assertThat(response.at("/usage/prompt_tokens").asInt()).isEqualTo(reference.promptTokens());
        assertThat(logprobs(response))
                .zipSatisfy(
                        reference.logprobs(),
                        (ours, theirs) -> assertThat(ours).isCloseTo(theirs, within(TOLERANCE)));
    }

    private static List<Double> logprobs(JsonNode response) {
        return response.at("/choices/0/logprobs/content")
                .valueStream()
                .map(token -> token.get("logprob").asDouble())
                .toList();
    }

    private static int cachedTokens(JsonNode response) {
        return response.at("/usage/prompt_tokens_details/cached_tokens").asInt();
    }

    private Path file(RandomVisionModel type) {
        return Objects.requireNonNull(files.get(type));
    }

    /** Squares in random colours; for Qwen, 20 × 10 rows, which take more than one batch. */
    private static Path picture(int seed) throws IOException {
        int[] colours = new Random(seed).ints(8).toArray();
        BufferedImage image = new BufferedImage(640, 320, BufferedImage.TYPE_INT_RGB);
        for (int y = 0; y < image.getHeight(); y++) {
            for (int x = 0; x < image.getWidth(); x++) {
                image.setRGB(x, y, colours[y / 160 * 4 + x / 160]);
            }
        }
        Path file = scratch.resolve(seed + ".png");
        ImageIO.write(image, "png", file.toFile());
        return file;
    }
}
