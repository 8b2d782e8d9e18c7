package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.client.InferenceException;
import coop.sahkar.client.TextPiece;
import coop.sahkar.client.TokenStream;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.proto.v1.WorkerStatus;
import coop.sahkar.testing.CampaignOnly;
import coop.sahkar.testing.StricterInCampaign;
import coop.sahkar.testing.SystemStage;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * A donor presses Ctrl-C during generation: clients get the same text without an error, and the
 * worker exits by itself. The shared pool has fixed layouts; cases in which the planner releases
 * the worker have their own pools.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
@SystemStage
@StricterInCampaign
class LeaveIT {
    private static final int PIECES_BEFORE_SIGNAL = 10;
    private static final int STAGES = 3;
    private static final Layout SHARED_SPARES = Layout.twoShardsEach(STAGES);
    private static final int LEAVERS = Boolean.getBoolean("sahkar.campaign") ? STAGES : 1;
    private static final String WAITING = "Leaving: handing over ";
    private static final int CLIENTS = 4;
    private static final int MAX_RECOMPUTED_ROWS = 8;
    private static final int DRAIN_TIMEOUT_SECONDS = 6;

    /** A JVM takes a while to exit on a busy machine. */
    private static final Duration EXIT_LIMIT = Duration.ofSeconds(15);

    @TempDir private static Path scratch = Path.of("");
    private @Nullable TestPool running;
    private String baseline = "";

    private interface WorkerAction {
        void apply(Node worker) throws Exception;
    }

    @BeforeAll
    void start() throws Exception {
        running = TestPool.withEmbeddedCoordinator(scratch).withProxies();
        // Every request computes its whole prompt, and a leaving worker waits for no cached chat.
        pool().run("policy", "set", "pool.resting_session_millis=0");
        pool().serve(SHARED_SPARES);
        baseline = pool().client().complete(Questions.steady(pool().model())).text();
    }

    @AfterAll
    void closePool() {
        pool().close();
    }

    @Test
    @Order(1)
    void aLeavingWorkerIsReplacedWithoutClientErrors() throws Exception {
        for (int stage = 0; stage < LEAVERS; stage++) {
            try (StreamingClientLoop one = StreamingClientLoop.start(pool(), baseline);
                    StreamingClientLoop two = StreamingClientLoop.start(pool(), baseline)) {
                awaitNextCompletion(one, two);
                double usual = Math.max(one.pauseMillis(), two.pauseMillis());
                Node worker = pool().node(SHARED_SPARES.workers().get(stage));
                long began = System.nanoTime();
                worker.signal("TERM");
                pool().releaseLeaving(worker.id());
                awaitCleanExit(worker);
                long took = System.nanoTime() - began;
                awaitNextCompletion(one, two);
                System.out.printf(
                        "stage %d left in %.1f s: longest pause %.1f ms, before it %.1f ms%n",
                        stage, took / 1e9, Math.max(one.pauseMillis(), two.pauseMillis()), usual);
                pool().serve(SHARED_SPARES);
            }
        }
    }

    @Test
    @Order(2)
    void sessionsMigrateToSpares() throws Exception {
        Layout layout = Layout.chains(2, STAGES);
        List<Long> recomputed = new ArrayList<>();
        for (int stage = 0; stage < STAGES; stage++) {
            pool().serve(layout);
            Map<String, Long> rows = recomputedRows();
            pool().slowLinks();
            StringBuilder before = new StringBuilder();
            Node worker =
                    generateWithAction(
                            stage,
                            node -> {
                                before.append(node.output());
                                node.signal("TERM");
                                pool().releaseLeaving(node.id());
                                await("the drain to begin")
                                        .until(() ->
                                                !node.alive()
                                                        || node.output()
                                                                        .indexOf(
                                                                                WAITING,
                                                                                before.length())
                                                                >= 0);
                                pool().restoreLinks();
                            });
            awaitCleanExit(worker);
            assertThat(worker.output().substring(before.length()))
                    .contains(WAITING, "All sessions handed over or finished. Bye");
            recomputed.add(increaseOfSurvivors(rows, recomputedRows()));
        }
        System.out.printf(
                "rows that survivors recomputed, by the stage that left: %s%n", recomputed);
        assertThat(recomputed.subList(1, STAGES))
                .as("only the successor computes the session again")
                .allSatisfy(rows -> assertThat(rows).isLessThanOrEqualTo(MAX_RECOMPUTED_ROWS));
        pool().serve(layout);
        await().until(() -> pool().idle());
    }

    /** Recomputed rows per worker, from reports sent after this call while the pool is idle. */
    private Map<String, Long> recomputedRows() {
        long startNanos = System.nanoTime();
        Map<String, Long> rows = new TreeMap<>();
        await().until(() -> {
            long millis = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - startNanos);
            rows.clear();
            boolean fresh = true;
            for (WorkerStatus worker : pool().status().getWorkersList()) {
                fresh &= !worker.getPresent() || worker.getSilentMillis() < millis;
                worker.getShardsList()
                        .forEach(shard ->
                                rows.merge(
                                        worker.getHello().getWorkerId(),
                                        shard.getRowsAgain(),
                                        Long::sum));
            }
            return fresh && pool().idle();
        });
        return rows;
    }

    /** Leaves out the largest increase, which is the successor's replay. */
    private static long increaseOfSurvivors(Map<String, Long> before, Map<String, Long> after) {
        return after.entrySet().stream()
                .map(row -> row.getValue() - before.getOrDefault(row.getKey(), 0L))
                .filter(more -> more > 0)
                .sorted(Comparator.reverseOrder())
                .skip(1)
                .reduce(0L, Long::sum);
    }

    @Test
    @Order(3)
    void theDrainCommandStopsAWorker(@TempDir Path folder) throws Exception {
        try (TestPool own = TestPool.withEmbeddedCoordinator(folder)) {
            serveByPlanner(own, 2, 1);
            Node worker = own.node("worker-1");
            try (StreamingClientLoop client = StreamingClientLoop.start(own, baseline)) {
                awaitNextCompletion(client);
                Node drain = own.drain("worker-1");
                await().until(() -> !drain.alive());
                assertThat(drain.exitCode()).as(drain.output()).isZero();
                assertThat(drain.output()).contains("The worker has left");
                awaitCleanExit(worker);
                awaitNextCompletion(client);
            }
            Node again = own.drain("worker-1");
            await().until(() -> !again.alive());
            assertThat(again.exitCode()).isNotZero();
            assertThat(again.output()).contains("No worker is running with the data folder");
            own.startWorker(worker.id());
            own.awaitPlacement(
                    "a shard on the restarted worker", () -> own.chain().contains(worker.id()));
        }
    }

    /** Any two of the three workers hold all replicas of one shard. */
    @Test
    @CampaignOnly
    @Order(4)
    void theLastReplicasOfAShardStayUntilAnotherWorkerServesIt(@TempDir Path folder)
            throws Exception {
        try (TestPool own = TestPool.withEmbeddedCoordinator(folder)) {
            serveByPlanner(own, STAGES, STAGES);
            List<Node> leavers = List.of(own.node("worker-1"), own.node("worker-2"));
            try (StreamingClientLoop client = StreamingClientLoop.start(own, baseline)) {
                awaitNextCompletion(client);
                for (Node leaver : leavers) {
                    leaver.signal("TERM");
                }
                leavers.forEach(LeaveIT::awaitCleanExit);
                awaitNextCompletion(client);
            }
            for (Node leaver : leavers) {
                own.startWorker(leaver.id());
            }
            own.awaitTwoReplicas(STAGES);
        }
    }

    private static void serveByPlanner(TestPool own, int workers, int stages) throws Exception {
        // Thousands of cached positions would postpone unloading a shard for five minutes.
        own.run("policy", "set", "pool.resting_session_millis=0");
        TestPool.serving(own, Distribution.bundledModel(), workers, stages)
                .awaitTwoReplicas(workers);
    }

    @Test
    @Order(5)
    @CampaignOnly
    void aSecondSignalOrTheTimeoutEndsTheWaiting() throws Exception {
        Path folder = Files.createDirectory(scratch.resolve("two"));
        try (TestPool two = TestPool.tight(TestPool.start(folder), 2)) {
            Node impatient = startStuckDrain(two);
            long began = System.nanoTime();
            impatient.signal("TERM");
            awaitCleanExit(impatient);
            TimeLimit.check(
                    "immediate exit", Duration.ofNanos(System.nanoTime() - began), EXIT_LIMIT);
            assertThat(impatient.output()).contains("Leaving immediately");

            two.node("worker-2").signal("CONT");
            two.startWorker("worker-1", "--drain-timeout", Integer.toString(DRAIN_TIMEOUT_SECONDS));
            two.awaitOneShardEach(2);
            began = System.nanoTime();
            awaitCleanExit(startStuckDrain(two));
            Duration took = Duration.ofNanos(System.nanoTime() - began);
            assertThat(took).isGreaterThan(Duration.ofSeconds(DRAIN_TIMEOUT_SECONDS / 2));
            TimeLimit.check("the timeout", took, EXIT_LIMIT.plusSeconds(DRAIN_TIMEOUT_SECONDS));
        } catch (Exception | Error e) {
            System.err.println("the pool's folder was " + scratch);
            throw e;
        }
    }

    @ParameterizedTest
    @Order(6)
    @ValueSource(strings = {"worker: starting", "is ready at"})
    void aSignalDuringStartUpIsAGracefulShutdown(String line) throws Exception {
        Node worker = pool().startWorker("early-" + line.length());
        await().pollInterval(Duration.ofMillis(5)).until(() -> worker.output().contains(line));
        worker.signal("TERM");
        awaitCleanExit(worker);
        assertThat(worker.output()).contains("Bye");
    }

    /** Sends SIGTERM to a worker during a generation that depends on a second, stopped worker. */
    private static Node startStuckDrain(TestPool two) throws Exception {
        Node worker = two.node("worker-1");
        int outputLength = worker.output().length();
        for (int i = 0; i < CLIENTS; i++) {
            var _ = Thread.ofVirtual().start(() -> requestUntilFailure(two));
        }
        // The other worker may still report the sessions of an earlier drain.
        await().until(() ->
                two.statusOf("worker-1").getShardsList().stream()
                        .anyMatch(shard -> shard.getSessions() > 0));
        two.node("worker-2").signal("STOP");
        worker.signal("TERM");
        await().until(() -> worker.output().substring(outputLength).contains(WAITING));
        return worker;
    }

    private static void requestUntilFailure(TestPool pool) {
        try {
            while (true) {
                var _ = pool.client().complete(Questions.steady(pool.model()));
            }
        } catch (InferenceException lost) {
            // Expected: the workers of the route are stopped or leaving.
        }
    }

    private static void awaitNextCompletion(StreamingClientLoop... clients) {
        for (StreamingClientLoop client : clients) {
            int before = client.completions();
            await().until(() -> client.completions() > before);
        }
    }

    private static void awaitCleanExit(Node worker) {
        await().until(() -> !worker.alive());
        assertThat(worker.exitCode()).as(worker.output()).isZero();
    }

    /** Runs a generation, and applies an action to the worker of one stage midway. */
    private Node generateWithAction(int stage, WorkerAction action) throws Exception {
        StringBuilder text = new StringBuilder();
        Node worker = null;
        int pieces = 0;
        int position = -1;
        long last = System.nanoTime();
        long longest = 0;
        try (TokenStream stream = pool().client().stream(Questions.steady(pool().model()))) {
            while (stream.hasNext()) {
                TextPiece piece = stream.next();
                long now = System.nanoTime();
                longest = pieces > PIECES_BEFORE_SIGNAL ? Math.max(longest, now - last) : 0;
                last = now;
                text.append(piece.text());
                if (piece.tokens() > 0) {
                    assertThat(piece.position())
                            .isEqualTo(position < 0 ? piece.position() : position);
                    position = piece.position() + piece.tokens();
                }
                if (++pieces == PIECES_BEFORE_SIGNAL) {
                    String id = stream.answering().orElseThrow().route().get(stage).workerId();
                    worker = pool().node(id);
                    action.apply(worker);
                }
            }
        }
        System.out.printf(
                "left stage %d: %d pieces, longest pause after it %.1f ms%n",
                stage, pieces, longest / 1e6);
        assertThat(text.toString()).isEqualTo(baseline);
        return Objects.requireNonNull(worker, "the completion was too short");
    }

    private TestPool pool() {
        return Objects.requireNonNull(running);
    }
}
