package coop.sahkar.coordinator.crash;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import coop.sahkar.base.datafolder.CoordinatorException;
import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.crash.CrashRunner.CrashState;
import coop.sahkar.coordinator.crash.CrashRunner.FullDiskResult;
import coop.sahkar.coordinator.crash.ParallelChecks.Check;
import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.coordinator.log.SnapshotCodec;
import coop.sahkar.coordinator.raft.RaftLogScenario;
import coop.sahkar.coordinator.raft.RatisLog;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.testing.StricterInCampaign;
import coop.sahkar.testing.SystemStage;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tests that a coordinator keeps every acknowledged command if it is killed, or its disk fills up,
 * at any file operation: first start, log, snapshots, purged segments, restore and backup. Checks
 * one crash point of each kind, or all of them with {@code -Dsahkar.campaign=true}.
 */
@Order(1)
@StricterInCampaign
@SystemStage
class CrashTest {
    /** A program, and the check that each of its crash states must pass. */
    private record Case(Class<?> program, Check<CrashState> check) {}

    private static final List<Case> CASES =
            List.of(
                    new Case(RaftLogScenario.class, CrashTest::assertLogIsIntact),
                    new Case(CoordinatorScenarios.FirstStart.class, CrashTest::assertRestarts),
                    new Case(
                            CoordinatorScenarios.Restore.class,
                            CrashTest::assertRestoredOrRestorable),
                    new Case(CoordinatorScenarios.Seal.class, CrashTest::assertRecordIsWhole),
                    new Case(CoordinatorScenarios.Backup.class, CrashTest::assertBackupIsIntact));

    private static final int MIN_STEPS = 4;
    private static final int CONCURRENT_PROCESSES = 4;
    private static final int FULL_DISKS = 2;
    private static final Map<Class<?>, List<CrashState>> CRASHES = new ConcurrentHashMap<>();
    private static final Map<Class<?>, List<Future<String>>> KILLED = new ConcurrentHashMap<>();
    private static final Map<Class<?>, List<Future<String>>> FULL = new ConcurrentHashMap<>();

    @TempDir private static Path scratch = Path.of("");

    /**
     * Starts all checks up front, because most of their time is spent waiting for logs to open and
     * close.
     */
    @BeforeAll
    static void runScenarios() throws Exception {
        assumeTrue(
                CrashRunner.unsupportedReason().isEmpty(),
                () -> "crashes at each step: " + CrashRunner.unsupportedReason().orElseThrow());
        ParallelChecks processes = new ParallelChecks(CONCURRENT_PROCESSES);
        ParallelChecks starts = new ParallelChecks(ParallelChecks.CONCURRENT_STARTS);
        List<Future<String>> runs =
                processes.submit(
                        CASES,
                        one ->
                                CRASHES.put(
                                        one.program(),
                                        runnerFor(one.program(), "").run(one.program())));
        assertThat(ParallelChecks.failures(runs)).isEmpty();
        for (Case one : CASES) {
            List<CrashState> all = CRASHES.getOrDefault(one.program(), List.of());
            KILLED.put(one.program(), starts.submit(CrashSample.of(all), one.check()));
            FULL.put(
                    one.program(),
                    processes.submit(
                            CrashSample.needingSpace(all, FULL_DISKS),
                            state -> afterFullDisk(one, state.step())));
        }
        processes.close();
        starts.close();
    }

    private static CrashRunner runnerFor(Class<?> program, String suffix) throws Exception {
        return new CrashRunner(
                Files.createDirectories(scratch.resolve(program.getSimpleName() + suffix)));
    }

    /** The process must either succeed or exit with a clear error message. */
    private static void afterFullDisk(Case one, int fullFrom) throws Exception {
        FullDiskResult result =
                runnerFor(one.program(), "-full-" + fullFrom)
                        .runWithFullDisk(one.program(), fullFrom);
        assertCleanExit(result);
        one.check().verify(result.state());
    }

    private static void survivesKills(Class<?> program) throws Exception {
        List<CrashState> all = CRASHES.getOrDefault(program, List.of());
        assertThat(all).hasSizeGreaterThan(MIN_STEPS);
        assertThat(all.getLast().acknowledged()).isPositive();
        assertAllPassed(KILLED.getOrDefault(program, List.of()));
    }

    private static void survivesFullDisks(Class<?> program) throws Exception {
        assertAllPassed(FULL.getOrDefault(program, List.of()));
    }

    private static void assertAllPassed(List<Future<String>> results) throws Exception {
        assertThat(results).isNotEmpty();
        assertThat(ParallelChecks.failures(results)).as(CrashSample.seed()).isEmpty();
    }

    private static void assertCleanExit(FullDiskResult result) {
        assertThat(result.exitCode()).as(result.stderr()).isIn(0, ScenarioMain.REPORTED_FAILURE);
        if (result.exitCode() == ScenarioMain.REPORTED_FAILURE) {
            String message = result.stderr().lines().toList().getLast();
            assertThat(message).contains("No space left");
        }
    }

    @Test
    void logRecoversFromAKillAtEveryStep() throws Exception {
        assertThat(CRASHES.getOrDefault(RaftLogScenario.class, List.of()))
                .extracting(CrashState::before)
                .contains("rename", "truncate", "unlink");
        survivesKills(RaftLogScenario.class);
    }

    @Test
    void logRecoversFromAFullDisk() throws Exception {
        survivesFullDisks(RaftLogScenario.class);
    }

    private static void assertLogIsIntact(CrashState state) throws Exception {
        int known;
        try (RatisLog log = RaftLogScenario.open(state.folder())) {
            known = log.state().workers().size();
            assertThat(known).isBetween(state.acknowledged(), state.attempted());
            assertThat(SnapshotCodec.write(log.state()))
                    .isEqualTo(SnapshotCodec.write(RaftLogScenario.stateAfter(known)));
            RaftLogScenario.register(log, known + 1);
        }
        try (RatisLog log = RaftLogScenario.open(state.folder())) {
            assertThat(SnapshotCodec.write(log.state()))
                    .isEqualTo(SnapshotCodec.write(RaftLogScenario.stateAfter(known + 1)));
        }
    }

    @Test
    void aCoordinatorStartsAgainFromEveryStepOfItsFirstStart() throws Exception {
        survivesKills(CoordinatorScenarios.FirstStart.class);
    }

    @Test
    void coordinatorRestartsAfterAFullDisk() throws Exception {
        survivesFullDisks(CoordinatorScenarios.FirstStart.class);
    }

    private static void assertRestarts(CrashState state) {
        try (Coordinator coordinator = CoordinatorScenarios.start(state.folder())) {
            List<String> accounts = CoordinatorScenarios.accountsWithKeys(coordinator);
            assertThat(accounts).hasSizeBetween(state.acknowledged(), state.attempted());
            CoordinatorScenarios.createKey(coordinator, accounts.size() + 1);
            assertThat(CoordinatorScenarios.accountsWithKeys(coordinator))
                    .hasSize(accounts.size() + 1);
        }
    }

    @Test
    void sealingLosesNoEntry() throws Exception {
        survivesKills(CoordinatorScenarios.Seal.class);
        survivesFullDisks(CoordinatorScenarios.Seal.class);
    }

    private static void assertRecordIsWhole(CrashState state) throws Exception {
        try (RatisLog log = CoordinatorScenarios.Seal.openLog(state.folder())) {
            MerkleLog record = log.state().governance().record();
            assertThat(record.segments()).hasSizeBetween(state.acknowledged(), state.attempted());
            assertThat(record.segments())
                    .allMatch(segment -> log.segments().read(segment).isPresent());
        }
    }

    @Test
    void restoreIsAtomic() throws Exception {
        survivesKills(CoordinatorScenarios.Restore.class);
    }

    @Test
    void aRestoreOntoAFullDiskCanBeDoneAgain() throws Exception {
        survivesFullDisks(CoordinatorScenarios.Restore.class);
    }

    private static void assertRestoredOrRestorable(CrashState state) {
        boolean again = tryRestore(state);
        assertThat(again && state.acknowledged() > 0).isFalse();
        try (Coordinator coordinator = CoordinatorScenarios.start(state.folder())) {
            assertThat(coordinator.pool().state().workers())
                    .isEqualTo(CoordinatorScenarios.stateWithWorkers(2).workers());
        }
    }

    private static boolean tryRestore(CrashState state) {
        try {
            CoordinatorScenarios.restore(state.folder());
            return true;
        } catch (CoordinatorException e) {
            assertThat(e).hasMessageContaining("is not empty");
            return false;
        }
    }

    @Test
    void aBackupIsTheOldOneOrTheNewOne() throws Exception {
        survivesKills(CoordinatorScenarios.Backup.class);
    }

    @Test
    void aBackupOntoAFullDiskLeavesTheOldOne() throws Exception {
        survivesFullDisks(CoordinatorScenarios.Backup.class);
    }

    private static void assertBackupIsIntact(CrashState state) throws Exception {
        Path file = state.folder().resolve(CoordinatorScenarios.BACKUP);
        int workers =
                Files.exists(file) ? PoolBackup.read(Files.readAllBytes(file)).workers().size() : 0;
        assertThat(workers).isBetween(state.acknowledged(), state.attempted());
    }
}
