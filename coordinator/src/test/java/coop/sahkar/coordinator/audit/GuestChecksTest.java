package coop.sahkar.coordinator.audit;

import static coop.sahkar.coordinator.PoolWithGuests.ALL;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.PoolWithGuests;
import coop.sahkar.coordinator.liveness.CheckBoard;
import coop.sahkar.coordinator.liveness.ShardKey;
import coop.sahkar.coordinator.state.Exclusion;
import coop.sahkar.coordinator.state.command.Command;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** What guests' workers can achieve by the results that they report or withhold. */
class GuestChecksTest {
    private static final long STEP_MILLIS = 10_000;
    private static final int STEPS_PER_HOUR = 360;

    private final PoolWithGuests pool = new PoolWithGuests();
    private final CheckBoard board = pool.liveness.checks();
    private final LayerAuditor auditor =
            new LayerAuditor(pool.liveness, new AuditCounts(), new Random(1));

    /** By worker id; a worker without an entry is honest. */
    private final Map<String, Conduct> conduct = new TreeMap<>();

    private final Set<String> everDoubted = new TreeSet<>();
    private final Set<String> everExcluded = new TreeSet<>();

    enum Conduct {
        HONEST,
        /** All such workers return the same wrong result. */
        WRONG,
        DECLINES,
        SILENT,
        /** Returns input rows that no witness can compute. */
        BAD_ROWS,
        /** Returns NaN for its whole shard, which a witness would have to download. */
        WHOLE_SHARD
    }

    @ParameterizedTest
    @EnumSource(names = {"DECLINES", "SILENT", "WHOLE_SHARD"})
    void threeDeclinedChecksQuarantineAGuestButNoMember(Conduct evasion) {
        serve("g1", "m1", "m2");
        run(10);
        assertThat(isDoubtful("g1")).isFalse();

        behave(evasion, "g1");
        behave(evasion == Conduct.WHOLE_SHARD ? Conduct.HONEST : evasion, "m1");
        run(3 * STEPS_PER_HOUR);

        assertThat(everExcluded).containsExactly("g1");
        assertThat(Objects.requireNonNull(pool.log.state().members().excluded().get("g1")).reason())
                .isEqualTo("quarantined after it declined 3 checks in a row of m");
    }

    @Test
    void aResultEndsASeriesOfDeclinedChecks() {
        serve("g1", "m1");
        for (int task = 0; task < 9; task++) {
            behave(task % 3 == 2 ? Conduct.HONEST : Conduct.DECLINES, "g1");
            while (board.tasks("g1").stream().noneMatch(open -> open.shard() != null)) {
                run(1);
            }
            run(1);
        }
        assertThat(everExcluded).isEmpty();
    }

    @Test
    void guestsDoNotAdmitEachOtherWhileTheMembersWorkerIsAway() {
        pool.join("m1", "g1", "g2", "g3");
        behave(Conduct.WRONG, "g1", "g2");
        pool.silence("m1");
        pool.advance(STEPS_PER_HOUR * STEP_MILLIS);
        run(STEPS_PER_HOUR);
        assertThat(barred()).containsExactlyInAnyOrder("g1", "g2", "g3");

        pool.join("m2");
        run(STEPS_PER_HOUR);
        assertThat(barred()).containsExactlyInAnyOrder("g1", "g2");
    }

    @Test
    void guestsAloneAdmitAndDoubtButNeverConvictInAPoolWithoutMembersWorkers() {
        pool.join("g1", "g2", "g3", "g4");
        behave(Conduct.WRONG, "g4");
        run(STEPS_PER_HOUR);

        assertThat(barred()).containsExactly("g4");
        assertThat(everDoubted).contains("g4");
        assertThat(everExcluded).isEmpty();
    }

    @Test
    void aMajorityOfFalseWitnessesHarmsNoHonestWorker() {
        serve("m1", "g-honest");
        for (int i = 0; i < 12; i++) {
            serve("g" + i);
            behave(Conduct.WRONG, "g" + i);
        }
        run(3 * STEPS_PER_HOUR);

        assertThat(everDoubted).doesNotContain("m1", "g-honest").contains("g0");
        assertThat(everExcluded).doesNotContain("m1", "g-honest");
        assertThat(isDoubtful("g-honest")).isFalse();
    }

    @Test
    void oneMemberAndOneGuestConvictAGuest() {
        serve("m1", "g1", "g2");
        behave(Conduct.WRONG, "g2");
        run(STEPS_PER_HOUR);

        assertThat(everExcluded).containsExactly("g2");
    }

    @Test
    void rowsThatNoWitnessCanComputeMakeAGuestDoubtfulAndSuspendNoWitness() {
        serve("m1", "g1");
        run(10);
        behave(Conduct.BAD_ROWS, "g1");
        run(STEPS_PER_HOUR + 60);
        assertThat(isDoubtful("g1")).isTrue();

        while (board.tasks("m1").isEmpty()) {
            run(1);
        }
        run(1);
        pool.join("g2");
        run(5);
        assertThat(barred()).doesNotContain("g2");
    }

    @Test
    void guestsTakeNeitherTheMembersCheckSlotsNorTheirShareOfQuarantines() {
        serve("m1", "m2", "m3");
        for (int i = 0; i < 70; i++) {
            serve("g" + i);
            behave(Conduct.SILENT, "g" + i);
            if (i < 30) {
                pool.apply(new Command.ExcludeWorker(Exclusion.quarantine("g" + i, "a test", 1)));
            }
        }
        behave(Conduct.WRONG, "m3");
        run(20);

        assertThat(everExcluded).contains("m3");
    }

    @Test
    void atMostAQuarterOfTheMembersWorkersAreQuarantinedOnTestimony() {
        serve("m1", "m2", "m3", "m4", "m5");
        behave(Conduct.WRONG, "m1");
        run(STEPS_PER_HOUR);
        assertThat(everExcluded).containsExactly("m1");

        behave(Conduct.DECLINES, "m1"); // or the two would agree, and m1 would return
        behave(Conduct.WRONG, "m6");
        serve("m6");
        run(STEPS_PER_HOUR);

        assertThat(everExcluded).containsExactly("m1");
        assertThat(board.findings("m6").dispute()).contains("a quarter of the workers");
    }

    private void serve(String... ids) {
        pool.join(ids);
        Stream.of(ids).forEach(id -> pool.serve(id, ALL));
    }

    private void behave(Conduct chosen, String... ids) {
        Stream.of(ids).forEach(id -> conduct.put(id, chosen));
    }

    private Set<String> barred() {
        return pool.liveness.barred(pool.log.state(), pool.liveness.snapshot().values());
    }

    private boolean isDoubtful(String id) {
        return pool.liveness.isDoubtful(pool.log.state(), id, new ShardKey(pool.model.id(), ALL));
    }

    private void run(int steps) {
        for (int step = 0; step < steps; step++) {
            assertThat(pool.now)
                    .as("the test's time limit")
                    .isLessThan(48 * STEPS_PER_HOUR * STEP_MILLIS);
            Set<String> ids = pool.log.state().workers().keySet();
            ids.forEach(id -> board.tasks(id).forEach(task -> perform(id, task)));
            pool.advance(STEP_MILLIS);
            auditor.tick(pool.log.state(), pool.now).forEach(pool::apply);
            ids.stream().filter(id -> board.findings(id).doubted()).forEach(everDoubted::add);
            everExcluded.addAll(pool.log.state().members().excluded().keySet());
        }
    }

    private void perform(String id, CheckBoard.Task task) {
        Conduct chosen = conduct.getOrDefault(id, Conduct.HONEST);
        ByteString badRows = ByteString.copyFromUtf8("bad");
        if (chosen == Conduct.DECLINES
                || task.input().equals(badRows)
                || (chosen == Conduct.WHOLE_SHARD && task.shard() == null)) {
            board.onResult(id, task.id(), new CheckBoard.Declined("no"));
        } else if (chosen != Conduct.SILENT) {
            boolean whole = chosen == Conduct.WHOLE_SHARD;
            board.onResult(
                    id,
                    task.id(),
                    new CheckBoard.Computed(
                            whole ? ALL : task.layers().span(),
                            LayerCheckTest.result(
                                    whole ? 'N' : chosen == Conduct.WRONG ? 'B' : 'A'),
                            chosen == Conduct.BAD_ROWS ? badRows : ByteString.EMPTY));
        }
    }
}
