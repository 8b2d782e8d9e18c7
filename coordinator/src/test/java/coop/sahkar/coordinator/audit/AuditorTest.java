package coop.sahkar.coordinator.audit;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.audit.AuditedPool.Fault;
import coop.sahkar.coordinator.state.command.Command.ReadmitWorker;
import coop.sahkar.governance.ledger.LedgerPolicy;
import coop.sahkar.governance.ledger.Work;
import coop.sahkar.testing.StricterInCampaign;
import coop.sahkar.testing.SystemStage;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests audits of pools whose workers round differently, are broken, or cheat. */
@StricterInCampaign
@SystemStage
class AuditorTest {
    private static final boolean CAMPAIGN = Boolean.getBoolean("sahkar.campaign");
    private static final int SEEDS = CAMPAIGN ? 1_000 : 40;
    private static final int LONG_SEEDS = CAMPAIGN ? 100 : 4;
    private static final int MAX_TRIALS_TO_CATCH = 31;
    private static final int MAX_REQUESTS_TO_CATCH = 10_000;

    /** Use between two audits that pays for any trial. */
    private static final long HEAVY_USE_MICROS = 100_000_000;

    @Test
    void roundingDifferencesDoNotExcludeHonestWorkers() throws InterruptedException {
        for (long seed = 0; seed < LONG_SEEDS; seed++) {
            AuditedPool pool = new AuditedPool(3, seed);
            AuditCounts counts = audit(pool, 5_000, seed);
            assertThat(pool.excluded()).as("seed %s", seed).isEmpty();
            assertThat(counts.outvoted()).as("rounding differences occur").isPositive();
        }
    }

    @Test
    void aWorkerThatDiffersOnlyAtNearTiesIsNotExcluded() throws InterruptedException {
        AuditedPool pool = new AuditedPool(3, 1);
        pool.lossy.add("b2");

        audit(pool, 600, 1);

        assertThat(pool.excluded()).isEmpty();
    }

    @ParameterizedTest
    @EnumSource(Fault.class)
    void excludesExactlyTheFaultyWorker(Fault fault) throws InterruptedException {
        for (long seed = 0; seed < SEEDS; seed++) {
            AuditedPool pool = new AuditedPool(4, seed);
            String faulty = List.of("a", "b", "c").get((int) (seed % 3)) + (1 + seed % 4);
            pool.faults.put(faulty, fault);
            audit(pool, 600, seed);
            assertThat(pool.excluded()).as("seed %s", seed).containsExactly(faulty);
        }
    }

    @ParameterizedTest
    @EnumSource(Fault.class)
    void faultyWorkerWithoutReplicasCausesNoExclusions(Fault fault) throws InterruptedException {
        for (long seed = 0; seed < LONG_SEEDS; seed++) {
            AuditedPool pool = new AuditedPool(4, seed);
            pool.absent.addAll(List.of("c2", "c3", "c4"));
            pool.faults.put("c1", fault);
            audit(pool, 5_000, seed);
            assertThat(pool.excluded()).as("seed %s", seed).isEmpty();
        }
    }

    /**
     * At least every second trial goes to the workers in turn, so the fifth worker has its first
     * within ten. It then gets every second trial, unless an honest worker's failure streak is as
     * long, which costs two trials and takes a new failure each time.
     */
    @Test
    void consistentlyWrongWorkerIsExcludedQuickly() throws InterruptedException {
        int undisturbed = 2 * 5 + 2 * (SuspicionTracker.FAILURES_TO_EXCLUDE - 1);
        int delayed = 0;
        for (long seed = 0; seed < SEEDS; seed++) {
            AuditedPool pool = new AuditedPool(3, seed);
            pool.faults.put("b2", Fault.WRONG);
            AuditCounts counts = new AuditCounts();
            Auditor auditor = auditor(pool, counts, seed);
            int trials = 0;
            for (; pool.excluded().isEmpty() && trials < MAX_TRIALS_TO_CATCH; trials++) {
                run(auditor, pool, 1);
            }
            assertThat(pool.excluded()).as("seed %s", seed).containsExactly("b2");
            int honestFailures = (int) counts.outvoted() - SuspicionTracker.FAILURES_TO_EXCLUDE;
            assertThat(trials)
                    .as("seed %s", seed)
                    .isLessThanOrEqualTo(undisturbed + 2 * honestFailures);
            delayed += trials > undisturbed ? 1 : 0;
        }
        assertThat(delayed).as("pools with a delay").isLessThanOrEqualTo(SEEDS / 20);
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 2})
    void fewerThanThreeReplicasGiveNoVerdict(int copies) throws InterruptedException {
        AuditedPool pool = new AuditedPool(copies, 1);
        pool.faults.put("b1", Fault.WRONG);
        AuditCounts counts = audit(pool, 500, 1);
        assertThat(pool.excluded()).isEmpty();
        assertThat(counts.outvoted()).isZero();
        if (copies == 1) {
            assertThat(pool.probes).as("probes of routes without an alternative").isZero();
        } else {
            assertThat(counts.lastInconclusiveReason())
                    .contains("disagree, and no other worker holds those layers");
        }
    }

    @Test
    void automaticExclusionsAreCapped() throws InterruptedException {
        AuditedPool pool = new AuditedPool(4, 1);
        for (String worker : List.of("a1", "b1", "c1", "a2")) {
            pool.faults.put(worker, Fault.GARBAGE);
        }
        audit(pool, 5_000, 1);
        assertThat(pool.excluded()).hasSize(3);
    }

    @Test
    void readmittedWorkerStartsWithACleanRecord() throws InterruptedException {
        AuditedPool pool = new AuditedPool(4, 1);
        pool.faults.put("a1", Fault.WRONG);
        Auditor auditor = auditor(pool, new AuditCounts(), 1);
        run(auditor, pool, 100);
        assertThat(pool.excluded()).containsExactly("a1");
        pool.log.propose(new ReadmitWorker("a1"));
        run(auditor, pool, 2);
        assertThat(pool.excluded()).as("after two more trials").isEmpty();
        pool.faults.clear();
        run(auditor, pool, 500);
        assertThat(pool.excluded()).isEmpty();
    }

    private static AuditCounts audit(AuditedPool pool, int trials, long seed)
            throws InterruptedException {
        AuditCounts counts = new AuditCounts();
        run(auditor(pool, counts, seed), pool, trials);
        return counts;
    }

    private static Auditor auditor(AuditedPool pool, AuditCounts counts, long seed) {
        return new Auditor(pool.log, pool, counts, new Random(seed), () -> 7);
    }

    private static void run(Auditor auditor, AuditedPool pool, int trials)
            throws InterruptedException {
        for (int i = 0; i < trials; i++) {
            pool.useMicros += HEAVY_USE_MICROS;
            auditor.audit(pool.log.state(), pool.serving(), pool.useMicros);
        }
    }

    /**
     * Serves requests of 200 prompt and 200 completion tokens, with a chance to audit after each.
     */
    private static void serve(Auditor auditor, AuditedPool pool, int requests)
            throws InterruptedException {
        for (int i = 0; i < requests; i++) {
            pool.useMicros += Work.of(200, 200, AuditedPool.BLOCKS).micros(LedgerPolicy.DEFAULT);
            auditor.audit(pool.log.state(), pool.serving(), pool.useMicros);
        }
    }

    private static void idle(Auditor auditor, AuditedPool pool, int ticks)
            throws InterruptedException {
        for (int i = 0; i < ticks; i++) {
            auditor.audit(pool.log.state(), pool.serving(), pool.useMicros);
        }
    }

    @Test
    void anIdlePoolRunsOnlyTheTrialsOfNewWorkers() throws InterruptedException {
        for (long seed = 0; seed < SEEDS; seed++) {
            AuditedPool pool = new AuditedPool(3, seed);
            AuditCounts counts = new AuditCounts();
            Auditor auditor = auditor(pool, counts, seed);
            idle(auditor, pool, 100);
            int probes = pool.probes;

            idle(auditor, pool, 1_000);

            assertThat(counts.agreed() + counts.outvoted() + counts.inconclusive())
                    .isGreaterThanOrEqualTo(9 * SuspicionTracker.TRIALS_WHEN_NEW);
            assertThat(pool.probes).as("seed %s", seed).isEqualTo(probes);
        }
    }

    @Test
    void aNewWorkerThatIsWrongIsExcludedWithoutAnyUse() throws InterruptedException {
        AuditedPool pool = new AuditedPool(4, 1);
        pool.faults.put("b2", Fault.WRONG);

        idle(auditor(pool, new AuditCounts(), 1), pool, 200);

        assertThat(pool.excluded()).containsExactly("b2");
    }

    @Test
    void auditsCostAboutTwoPercentOfUse() throws InterruptedException {
        AuditedPool pool = new AuditedPool(3, 1);
        Auditor auditor = auditor(pool, new AuditCounts(), 1);
        idle(auditor, pool, 100);
        pool.probeMicros = 0;

        serve(auditor, pool, 20_000);

        double share = (double) pool.probeMicros / pool.useMicros;
        System.out.printf("audits cost %.2f %% of use%n", 100 * share);
        assertThat(share).isBetween(0.018, 0.025);
    }

    @ParameterizedTest
    @EnumSource(names = {"WRONG", "AT_TIMES"})
    void aWorkerThatGoesWrongLaterIsCaughtAsThePoolIsUsed(Fault fault) throws InterruptedException {
        List<Integer> requests = new ArrayList<>();
        for (long seed = 0; seed < SEEDS; seed++) {
            AuditedPool pool = new AuditedPool(3, seed);
            Auditor auditor = auditor(pool, new AuditCounts(), seed);
            serve(auditor, pool, 100 + 7 * (int) seed);
            pool.faults.put("b2", fault);
            int served = 0;
            for (; pool.excluded().isEmpty() && served < MAX_REQUESTS_TO_CATCH; served++) {
                serve(auditor, pool, 1);
            }
            assertThat(pool.excluded()).as("seed %s", seed).containsExactly("b2");
            requests.add(served);
        }
        requests.sort(null);
        System.out.printf(
                "%s: excluded after a median of %d requests, at most %d%n",
                fault, requests.get(SEEDS / 2), requests.getLast());
    }
}
