package coop.sahkar.deploy.e2e;

import static coop.sahkar.proto.v1.ModelState.MODEL_STATE_UNAVAILABLE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.proto.v1.LedgerAccount;
import coop.sahkar.proto.v1.LedgerPart;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.WorkerStatus;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.io.TempDir;

/** Models, placement, downloaded shards and the ledger survive process restarts. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
@SystemStage
class RestartIT {
    private static final String QUESTION = "What is a worker?";

    @TempDir private static Path scratch = Path.of("");
    private @Nullable TestPool running;

    @BeforeAll
    void start() throws Exception {
        running = TestPool.tight(TestPool.start(scratch), 3);
    }

    @AfterAll
    void closePool() {
        pool().close();
    }

    @Test
    @Order(1)
    void aKilledCoordinatorKeepsModelsAndPlacement() throws Exception {
        String expected = complete();
        PoolStatus before = pool().status();

        pool().coordinator().kill();
        assertThat(pool().fails("doctor")).contains("now   No coordinator answers at");
        pool().startCoordinator();
        pool().awaitServed();

        PoolStatus after = pool().status();
        assertThat(after.getGeneration()).isEqualTo(before.getGeneration());
        assertThat(assignments(after)).isEqualTo(assignments(before));
        assertThat(pool().present()).isEqualTo(3);
        assertThat(complete()).isEqualTo(expected);
    }

    /** Marathi has digits of its own. */
    @Test
    @Order(2)
    void aWorkerRestartedInAnotherLocaleReusesItsShards() throws Exception {
        String expected = complete();
        Map<Path, FileTime> files = shardFiles();
        assertThat(files).hasSize(3);
        long generation = pool().status().getGeneration();

        for (int i = 1; i <= 3; i++) {
            pool().node("worker-" + i).kill();
        }
        await().until(() -> pool().present() == 0);
        // The model counts as loading until a plan has found that no worker is left.
        await().until(() -> pool().status().getModels(0).getState() == MODEL_STATE_UNAVAILABLE);
        assertThat(pool().fails("doctor")).contains("now   No worker serves layers");
        String usual = System.getenv().getOrDefault("SAHKAR_JAVA_OPTS", "");
        pool().withWorkers(
                        TestPool.ONE_SHARD_MEMORY,
                        Map.of("SAHKAR_JAVA_OPTS", usual + " -Duser.language=mr"));
        for (int i = 1; i <= 3; i++) {
            pool().startWorker("worker-" + i);
        }
        pool().awaitPresent(3);
        pool().awaitServed();

        assertThat(complete()).isEqualTo(expected);
        // The first worker to return may also have taken the whole model meanwhile.
        assertThat(shardFiles())
                .as("not fetched again")
                .containsAllEntriesOf(files)
                .allSatisfy((file, _) ->
                        assertThat(file.toString()).matches(".*blocks-[0-9]-[0-9].gguf"));
        assertThat(pool().status().getGeneration()).isGreaterThanOrEqualTo(generation);
    }

    @Test
    @Order(3)
    void theLedgerSurvivesACoordinatorRestart() throws Exception {
        complete();
        await().until(() -> pool().ledger().getHead().getEarnedMicros() > 0);
        long before = pool().ledger().getHead().getEarnedMicros();

        pool().coordinator().kill();
        pool().startCoordinator();
        pool().awaitServed();
        assertThat(pool().ledger().getHead().getEarnedMicros()).isGreaterThanOrEqualTo(before);

        complete();
        await().until(() -> pool().ledger().getHead().getEarnedMicros() > before);
        LedgerPart ledger = pool().ledger();
        assertThat(ledger.getHead().getSumMicros()).isZero();
        assertThat(ledger.getAccountsList())
                .extracting(LedgerAccount::getName)
                .containsExactly(
                        "commons", "worker/worker-1", "worker/worker-2", "worker/worker-3");
        assertThat(
                        ledger.getAccountsList().stream()
                                .mapToLong(LedgerAccount::getBalanceMicros)
                                .sum())
                .isZero();
        assertThat(ledger.getAccounts(0).getBalanceMicros()).as("the commons").isNegative();
        assertThat(ledger.getPostingsList()).isNotEmpty();
    }

    @Test
    @Order(4)
    void anAdoptedProposalOutlivesAKilledCoordinator() throws Exception {
        String change = "ledger.answer_price_micros=5";
        List<String> keys = Stream.of("asha", "bela", "chen").map(pool()::createKey).toList();
        pool().run("policy", "set", "votes.members_decide=on");
        String id =
                pool().run("vote", "propose", "--why", "cheaper", "--key", keys.getFirst(), change)
                        .strip();
        // Two of three decide, so the vote could end before a third ballot.
        keys.subList(0, 2).forEach(key -> pool().run("vote", "yes", id, "--key", key));
        await("the votes to be counted").until(() -> pool().run("vote").contains("adopted"));

        pool().coordinator().kill();
        pool().startCoordinator();

        assertThat(pool().run("policy").lines()).contains(change, "votes.members_decide=on");
    }

    private String complete() {
        return pool().client().complete(Questions.brief(pool().model(), QUESTION)).text();
    }

    private static Map<String, List<?>> assignments(PoolStatus status) {
        Map<String, List<?>> all = new TreeMap<>();
        for (WorkerStatus worker : status.getWorkersList()) {
            all.put(
                    worker.getHello().getWorkerId(),
                    worker.getAssignedList().stream()
                            .map(shard -> shard.toBuilder().clearSources().build())
                            .toList());
        }
        return all;
    }

    private Map<Path, FileTime> shardFiles() throws IOException {
        Map<Path, FileTime> times = new TreeMap<>();
        Folders.files(scratch)
                .forEach((file, attributes) -> {
                    if (file.toString().endsWith(".gguf")) {
                        times.put(file, attributes.lastModifiedTime());
                    }
                });
        return times;
    }

    private TestPool pool() {
        return java.util.Objects.requireNonNull(running);
    }
}
