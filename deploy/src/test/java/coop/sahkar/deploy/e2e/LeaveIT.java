package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.client.InferenceException;
import coop.sahkar.client.TextPiece;
import coop.sahkar.client.TokenStream;
import coop.sahkar.deploy.demo.Distribution;
import coop.sahkar.proto.v1.WorkerStatus;
import coop.sahkar.testing.CampaignOnly;
import coop.sahkar.testing.SystemStage;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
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

/**
 * Donors who press Ctrl-C in the middle of an answer: whoever reads it gets the same text without
 * an error, and the worker leaves by itself.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
@SystemStage
class LeaveIT {
    private static final int PIECES_BEFORE = 10;
    private static final int STAGES = 3;
    private static final int LEAVERS = Boolean.getBoolean("sahkar.campaign") ? STAGES : 1;
    private static final String WAITING = "Leaving: handing over ";
    private static final int READERS = 4;
    private static final int FEW_ROWS = 8;
    private static final int SHORT_SECONDS = 6;

    /** Ending a JVM on a busy machine takes a while. */
    private static final Duration AT_ONCE = Duration.ofSeconds(15);

    @TempDir private static Path scratch = Path.of("");
    private @Nullable TestPool running;
    private String unbroken = "";

    private interface Deed {
        void to(Node worker) throws Exception;
    }

    @BeforeAll
    void start() throws Exception {
        running = TestPool.serving(scratch, Distribution.bundledModel(), STAGES, STAGES);
        pool().awaitTwoHolders(STAGES);
        unbroken = pool().client().complete(Questions.steady(pool().model())).text();
    }

    @AfterAll
    void end() {
        pool().close();
    }

    @Test
    @Order(1)
    void whoeverLeavesIsReplacedBeforeAnyReaderNotices() throws Exception {
        for (int stage = 0; stage < LEAVERS; stage++) {
            try (EagerReader one = EagerReader.start(pool(), unbroken);
                    EagerReader two = EagerReader.start(pool(), unbroken)) {
                awaitOneMore(one, two);
                double usual = Math.max(one.pauseMillis(), two.pauseMillis());
                Node worker = pool().node(pool().chain().get(2 * stage));
                long began = System.nanoTime();
                worker.signal("TERM");
                awaitLeft(worker);
                long took = System.nanoTime() - began;
                awaitOneMore(one, two);
                System.out.printf(
                        "stage %d left in %.1f s: longest pause %.1f ms, before it %.1f ms%n",
                        stage, took / 1e9, Math.max(one.pauseMillis(), two.pauseMillis()), usual);
                pool().startWorker(worker.id());
                pool().awaitTwoHolders(STAGES);
            }
        }
    }

    /** Any two of the three are all the holders of one part. */
    @Test
    @CampaignOnly
    @Order(2)
    void theLastHoldersOfAPartStayUntilAnotherServesIt() throws Exception {
        List<Node> leavers = List.of(pool().node("worker-1"), pool().node("worker-2"));
        try (EagerReader reader = EagerReader.start(pool(), unbroken)) {
            awaitOneMore(reader);
            for (Node leaver : leavers) {
                leaver.signal("TERM");
            }
            leavers.forEach(LeaveIT::awaitLeft);
            awaitOneMore(reader);
        }
        for (Node leaver : leavers) {
            pool().startWorker(leaver.id());
        }
        pool().awaitTwoHolders(STAGES);
    }

    @Test
    @Order(3)
    void withSparesTheAnswerGoesOver() throws Exception {
        for (int i = 4; i <= 6; i++) {
            pool().startWorker("worker-" + i);
        }
        List<Long> again = new ArrayList<>();
        for (int stage = 0; stage < STAGES; stage++) {
            pool().awaitTwoHolders(2 * STAGES);
            Map<String, Long> rows = rowsAgain();
            StringBuilder before = new StringBuilder();
            Node worker =
                    answerWhile(
                            stage,
                            node -> {
                                before.append(node.output());
                                node.signal("TERM");
                            });
            awaitLeft(worker);
            assertThat(worker.output().substring(before.length()))
                    .contains("All sessions handed over or finished. Bye");
            again.add(since(rows, rowsAgain()));
            pool().startWorker(worker.id());
        }
        System.out.printf("rows recomputed, by the stage that left: %s%n", again);
        assertThat(again.subList(1, STAGES))
                .as("every stage but the head hands over its KV cache")
                .allSatisfy(rows -> assertThat(rows).isLessThanOrEqualTo(FEW_ROWS));
        pool().awaitTwoHolders(2 * STAGES);
        await().until(() -> pool().idle());
    }

    /** By worker, as each has reported from now on, when nothing runs. */
    private Map<String, Long> rowsAgain() {
        long marked = System.nanoTime();
        Map<String, Long> rows = new TreeMap<>();
        await().until(() -> {
            long millis = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - marked);
            rows.clear();
            boolean anew = true;
            for (WorkerStatus worker : pool().status().getWorkersList()) {
                anew &= !worker.getPresent() || worker.getSilentMillis() < millis;
                worker.getShardsList()
                        .forEach(shard ->
                                rows.merge(
                                        worker.getHello().getWorkerId(),
                                        shard.getRowsAgain(),
                                        Long::sum));
            }
            return anew && pool().idle();
        });
        return rows;
    }

    private static long since(Map<String, Long> before, Map<String, Long> after) {
        return after.entrySet().stream()
                .mapToLong(row -> row.getValue() - before.getOrDefault(row.getKey(), 0L))
                .filter(more -> more > 0)
                .sum();
    }

    @Test
    @Order(4)
    void drainTellsItFromAnotherTerminal() throws Exception {
        Node worker = pool().node("worker-3");
        Node drain = pool().drain("worker-3");
        await().until(() -> !drain.alive());
        assertThat(drain.exitCode()).as(drain.output()).isZero();
        assertThat(drain.output()).contains("The worker has left");
        awaitLeft(worker);
        Node again = pool().drain("worker-3");
        await().until(() -> !again.alive());
        assertThat(again.exitCode()).isNotZero();
        assertThat(again.output()).contains("No worker is running with the data folder");
    }

    @Test
    @Order(5)
    @CampaignOnly
    void aSecondSignalOrTheTimeoutEndsTheWaiting() throws Exception {
        Path folder = Files.createDirectory(scratch.resolve("two"));
        try (TestPool two = TestPool.tight(TestPool.start(folder), 2)) {
            Node impatient = waitsInVain(two);
            long began = System.nanoTime();
            impatient.signal("TERM");
            awaitLeft(impatient);
            TimeLimit.check("immediate exit", Duration.ofNanos(System.nanoTime() - began), AT_ONCE);
            assertThat(impatient.output()).contains("Leaving immediately");

            two.node("worker-2").signal("CONT");
            two.startWorker("worker-1", "--drain-timeout", Integer.toString(SHORT_SECONDS));
            two.awaitOnePartEach(2);
            began = System.nanoTime();
            awaitLeft(waitsInVain(two));
            Duration took = Duration.ofNanos(System.nanoTime() - began);
            assertThat(took).isGreaterThan(Duration.ofSeconds(SHORT_SECONDS / 2));
            TimeLimit.check("the timeout", took, AT_ONCE.plusSeconds(SHORT_SECONDS));
        } catch (Exception | Error e) {
            System.err.println("the pool's folder was " + scratch);
            throw e;
        }
    }

    /** Tells a worker to leave in the middle of an answer for which it needs another that hangs. */
    private static Node waitsInVain(TestPool two) throws Exception {
        Node worker = two.node("worker-1");
        int said = worker.output().length();
        for (int i = 0; i < READERS; i++) {
            var _ = Thread.ofVirtual().start(() -> readWhileItGoes(two));
        }
        await().until(() -> two.shards().stream().anyMatch(shard -> shard.getSessions() > 0));
        two.node("worker-2").signal("STOP");
        worker.signal("TERM");
        await().until(() -> worker.output().substring(said).contains(WAITING));
        return worker;
    }

    private static void readWhileItGoes(TestPool pool) {
        try {
            while (true) {
                var _ = pool.client().complete(Questions.steady(pool.model()));
            }
        } catch (InferenceException lost) {
            // The workers that it needs hang or leave.
        }
    }

    private static void awaitOneMore(EagerReader... readers) {
        for (EagerReader reader : readers) {
            int before = reader.answers();
            await().until(() -> reader.answers() > before);
        }
    }

    private static void awaitLeft(Node worker) {
        await().until(() -> !worker.alive());
        assertThat(worker.exitCode()).as(worker.output()).isZero();
    }

    /** Does something to the worker of a stage in the middle of its answer. */
    private Node answerWhile(int stage, Deed deed) throws Exception {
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
                longest = pieces > PIECES_BEFORE ? Math.max(longest, now - last) : 0;
                last = now;
                text.append(piece.text());
                if (piece.tokens() > 0) {
                    assertThat(piece.position())
                            .isEqualTo(position < 0 ? piece.position() : position);
                    position = piece.position() + piece.tokens();
                }
                if (++pieces == PIECES_BEFORE) {
                    String id = stream.answering().orElseThrow().route().get(stage).workerId();
                    worker = pool().node(id);
                    deed.to(worker);
                }
            }
        }
        System.out.printf(
                "left stage %d: %d pieces, longest pause after it %.1f ms%n",
                stage, pieces, longest / 1e6);
        assertThat(text.toString()).isEqualTo(unbroken);
        return Objects.requireNonNull(worker, "the completion was too short");
    }

    private TestPool pool() {
        return Objects.requireNonNull(running);
    }
}
