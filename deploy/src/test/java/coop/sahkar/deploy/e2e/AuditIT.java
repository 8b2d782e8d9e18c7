package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.testing.SystemStage;
import java.nio.file.Path;
import org.awaitility.core.ConditionTimeoutException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

/**
 * Audits detect and exclude a worker with corrupt memory while a client sends requests, and an
 * operator readmits it. The memory is corrupted after the trials that new workers get outside the
 * budget, so only the client's requests can pay for the trial that finds it.
 */
@EnabledOnOs(value = OS.LINUX, disabledReason = "needs /proc/PID/mem")
@SystemStage
class AuditIT {
    /** A verdict needs three workers with the same layers. */
    private static final int WORKERS = 3;

    private static final int LAYERS = 6;
    private static final int TRIALS_OF_A_NEW_WORKER = 2;
    private static final String FAULTY = "worker-2";

    @TempDir private static Path scratch = Path.of("");

    @Test
    void aWorkerWithWrongResultsIsExcluded() throws Exception {
        try (TestPool pool = TestPool.serving(scratch, Distribution.bundledModel(), WORKERS, 1)) {
            pool.awaitOneShardEach(WORKERS);
            pool.run(
                    "policy",
                    "set",
                    "pool.audit_interval_millis=100",
                    "ledger.usage_interval_millis=100");
            Bystander client = Bystander.of(pool);
            try {
                corruptAndAwaitExclusion(pool);
                assertExcluded(pool);
                readmit(pool);
            } catch (ConditionTimeoutException timeout) {
                throw new AssertionError(
                        "%s; status: %s; client: %s%n%s"
                                .formatted(
                                        timeout.getMessage(), pool.status(), client, pool.logs()),
                        timeout);
            } finally {
                client.stop();
            }
            client.assertUndisturbedExceptOn(FAULTY);
        }
    }

    private static void corruptAndAwaitExclusion(TestPool pool) throws Exception {
        await("the trials of new workers")
                .until(() ->
                        pool.status().getAudits().getAgreed() >= WORKERS * TRIALS_OF_A_NEW_WORKER);
        await("earnings that can be withheld").until(() -> hasEarned(pool, FAULTY));
        assertThat(BadMemory.corrupt(pool.node(FAULTY).pid(), Distribution.bundledModel()))
                .isGreaterThanOrEqualTo(LAYERS);
        await("the faulty worker to be found")
                .until(() -> {
                    // In this order, because an excluded worker exits.
                    boolean alive = pool.node(FAULTY).alive();
                    boolean excluded = !pool.statusOf(FAULTY).getExcluded().isEmpty();
                    assertThat(alive || excluded).as("it crashed:%n%s", pool.logs()).isTrue();
                    return excluded;
                });
    }

    private void assertExcluded(TestPool pool) throws Exception {
        assertThat(pool.status().getWorkersList())
                .filteredOn(worker -> !worker.getExcluded().isEmpty())
                .hasSize(1);
        assertThat(pool.run("ledger", "statement", "commons"))
                .as("its earnings are withheld")
                .containsPattern("worker/" + FAULTY + " +exclusion");
        pool.node(FAULTY).awaitOutput("has excluded " + FAULTY);
        pool.awaitPresent(WORKERS - 1);
        String expected = Questions.steadyText(scratch);
        for (int i = 0; i < 2 * WORKERS; i++) {
            assertThat(pool.client().complete(Questions.steady(pool.model())).text())
                    .isEqualTo(expected);
        }
    }

    private static void readmit(TestPool pool) throws Exception {
        pool.node(FAULTY).close();
        assertThat(pool.run("workers", "readmit", FAULTY)).contains("is readmitted");
        pool.startWorker(FAULTY);
        pool.awaitOneShardEach(WORKERS);
        assertThat(pool.statusOf(FAULTY).getExcluded()).isEmpty();
    }

    private static boolean hasEarned(TestPool pool, String worker) {
        return pool.ledger().getAccountsList().stream()
                .anyMatch(account ->
                        account.getName().equals("worker/" + worker)
                                && account.getBalanceMicros() > 0);
    }
}
