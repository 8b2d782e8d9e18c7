package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.testing.CampaignOnly;
import coop.sahkar.testing.StricterInCampaign;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * The exact bytes that an HTTP client receives when a worker of the route is lost during generation
 * and no other worker serves its layers: an error event in the stream's format, then the end of the
 * stream. A worker that is only suspended is awaited instead.
 */
@SystemStage
@StricterInCampaign
class StreamErrorIT {
    private static final String CHAT = "/v1/chat/completions";
    private static final String DATA = "data: ";
    private static final int EVENTS_BEFORE_FAULT = 10;

    /** The gateway looks for a replacement worker for 10 s. */
    private static final Duration ERROR_BOUND = Duration.ofSeconds(20);

    @TempDir private Path scratch = Path.of("");
    @AutoClose private @Nullable TestPool running;

    private interface Fault {
        void inject(Node worker) throws IOException, InterruptedException;
    }

    /** The events of a stream, and how long it lasted after the fault. */
    private record StreamResult(List<String> events, Duration took) {}

    @Test
    void aMiddleThatStaysDeadIsAnError() throws Exception {
        running =
                TestPool.tight(
                        TestPool.withoutCopies(scratch, new Distribution(scratch)).withProxies(),
                        3);
        pool().slowLinks();
        StreamResult result = streamWithFault(1, Node::kill);
        assertError(result.events());
        TimeLimit.check("to the error", result.took(), ERROR_BOUND);
        restartDeadWorkers(1);
    }

    @Test
    @CampaignOnly
    void aTailThatStaysDeadIsAnError() throws Exception {
        running =
                TestPool.tight(
                        TestPool.withoutCopies(scratch, new Distribution(scratch)).withProxies(),
                        3);
        pool().slowLinks();
        StreamResult result = streamWithFault(2, Node::kill);
        assertError(result.events());
        TimeLimit.check("to the error", result.took(), ERROR_BOUND);
        restartDeadWorkers(2);
    }

    @Test
    @CampaignOnly
    void aTailThatIsStoppedIsAwaited() throws Exception {
        running =
                TestPool.tight(
                        TestPool.withoutCopies(
                                        scratch, new Distribution(scratch).withDefaultTimeouts())
                                .withProxies(),
                        3);
        pool().slowLinks();
        StreamResult result = streamWithFault(2, this::stopUntilTheStreamIsQueued);
        assertThat(result.events())
                .endsWith(DATA + "[DONE]")
                .noneMatch(event -> event.contains("\"error\""));
    }

    private void stopUntilTheStreamIsQueued(Node worker) throws IOException, InterruptedException {
        Http http = new Http(pool().address());
        worker.signal("STOP");
        try {
            await().until(() ->
                    http.get("/metrics").body().contains("sahkar_generations_waiting 1.0"));
        } finally {
            worker.signal("CONT");
        }
    }

    /** Asserts text events, then one error with all four keys, unnamed and then named. */
    private static void assertError(List<String> lines) {
        List<String> events = lines.subList(0, lines.size() - 2);
        assertThat(lines).endsWith("event: error", events.getLast());
        assertThat(events).hasSizeGreaterThan(EVENTS_BEFORE_FAULT);
        assertThat(events).allMatch(event -> event.startsWith(DATA + "{"));
        JsonNode error = json(events.getLast()).get("error");
        assertThat(error.propertyNames())
                .containsExactlyInAnyOrder("message", "type", "param", "code");
        assertThat(error.get("type").asString()).isEqualTo("server_error");
        assertThat(error.get("code").asString()).isEqualTo("worker_lost");
        assertThat(error.get("message").asString())
                .as("a visitor sees a label")
                .containsPattern("^Worker [0-9a-f]{8} ")
                .doesNotContain("worker-");
        assertThat(events.subList(0, events.size() - 1))
                .noneMatch(event -> json(event).has("error"));
    }

    private void restartDeadWorkers(int stage) throws Exception {
        for (int i = 1; i <= 3; i++) {
            String worker = "worker-" + i;
            if (!pool().node(worker).alive()) {
                pool().startWorker(worker);
            }
        }
        pool().awaitPresent(3);
        pool().awaitServed();
        assertThat(pool().chain()).as("stage %d is back", stage).hasSize(3);
        assertStreamCompletes();
    }

    private void assertStreamCompletes() throws Exception {
        StreamResult result = streamWithFault(0, _ -> {});
        assertThat(result.events().getLast()).isEqualTo(DATA + "[DONE]");
    }

    private StreamResult streamWithFault(int stage, Fault fault) throws Exception {
        Node victim = pool().node(pool().chain().get(stage));
        List<String> events = new ArrayList<>();
        long[] faultNanos = {System.nanoTime()};
        String body =
                """
                {"model":"%s","stream":true,"temperature":0,
                 "messages":[{"role":"user","content":"%s"}]}
                """
                        .formatted(pool().model(), Questions.STORY);
        new Http(pool().address())
                .stream(
                        CHAT,
                        body,
                        line -> {
                            if (line.isEmpty() || line.startsWith(":")) {
                                return;
                            }
                            events.add(line);
                            if (events.size() == EVENTS_BEFORE_FAULT) {
                                inject(fault, victim);
                                pool().restoreLinks();
                                faultNanos[0] = System.nanoTime();
                            }
                        });
        return new StreamResult(events, Duration.ofNanos(System.nanoTime() - faultNanos[0]));
    }

    private static void inject(Fault fault, Node victim) {
        try {
            fault.inject(victim);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private static JsonNode json(String event) {
        return JsonMapper.shared().readTree(event.substring(DATA.length()));
    }

    private TestPool pool() {
        return Objects.requireNonNull(running);
    }
}
