package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.client.Completion;
import coop.sahkar.deploy.demo.Distribution;
import coop.sahkar.proto.v1.WorkerStatus;
import coop.sahkar.testing.SystemStage;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

/** Audits detect and exclude a worker with corrupt memory, and an operator readmits it. */
@EnabledOnOs(value = OS.LINUX, disabledReason = "needs /proc/PID/mem")
@SystemStage
class AuditIT {
    private static final int WORKERS = 6;
    private static final int STAGES = 2;

    @TempDir private static Path scratch = Path.of("");

    @Test
    void aWorkerWithWrongResultsIsExcluded() throws Exception {
        Path model = Distribution.bundledModel();
        try (TestPool pool = TestPool.serving(scratch, model, WORKERS, STAGES)) {
            pool.awaitOneShardEach(WORKERS);
            Completion baseline = pool.client().complete(Questions.steady(pool.model()));
            String expected = baseline.text();
            String faulty = baseline.answering().route().getLast().workerId();
            await("earnings that can be withheld").until(() -> hasEarned(pool, faulty));
            assertThat(BadMemory.corrupt(pool.node(faulty).pid(), model)).isPositive();

            pool.run("policy", "set", "pool.audit_interval_millis=1000");
            long startNanos = System.nanoTime();
            await("the faulty worker to be found")
                    .until(() -> !exclusionReason(pool, faulty).isEmpty());
            System.err.printf(
                    "found after %d s: %s%n",
                    Duration.ofNanos(System.nanoTime() - startNanos).toSeconds(),
                    pool.run("workers"));

            assertThat(pool.status().getWorkersList())
                    .filteredOn(worker -> !worker.getExcluded().isEmpty())
                    .hasSize(1);
            assertThat(commonsStatement(pool))
                    .as("its earnings are withheld")
                    .containsPattern("worker/" + faulty + " +exclusion");
            await("the worker to print the reason")
                    .until(() -> pool.node(faulty).output().contains("has excluded " + faulty));
            pool.awaitPresent(WORKERS - 1);
            for (int i = 0; i < 2 * WORKERS; i++) {
                assertThat(complete(pool)).isEqualTo(expected);
            }

            pool.node(faulty).close();
            assertThat(pool.run("workers", "readmit", faulty)).contains("is readmitted");
            pool.startWorker(faulty);
            pool.awaitOneShardEach(WORKERS);
            assertThat(exclusionReason(pool, faulty)).isEmpty();
        }
    }

    private static boolean hasEarned(TestPool pool, String worker) {
        return pool.ledger().getAccountsList().stream()
                .anyMatch(account ->
                        account.getName().equals("worker/" + worker)
                                && account.getBalanceMicros() > 0);
    }

    /** Returns the recent postings of the commons account. */
    private String commonsStatement(TestPool pool) throws Exception {
        return new Distribution(scratch)
                .run("ledger", "statement", "commons", "--coordinator", pool.address())
                .out();
    }

    private static String complete(TestPool pool) {
        return pool.client().complete(Questions.steady(pool.model())).text();
    }

    private static String exclusionReason(TestPool pool, String id) {
        return pool.status().getWorkersList().stream()
                .filter(worker -> worker.getHello().getWorkerId().equals(id))
                .map(WorkerStatus::getExcluded)
                .findFirst()
                .orElse("");
    }
}
