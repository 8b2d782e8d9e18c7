package coop.sahkar.coordinator.audit;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.PoolWithGuests;
import coop.sahkar.coordinator.liveness.CheckBoard;
import coop.sahkar.coordinator.log.ManifestReader;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Workers lend 1 GiB each, and a layer has 400 MiB. */
class WitnessSelectorTest {
    private final PoolWithGuests pool =
            new PoolWithGuests(
                    ManifestReader.read(
                            Fixtures.manifest("m", 6, (400L << 20) / 256).toByteArray()));
    private final CheckBoard board = pool.liveness.checks();
    private final LayerAuditor auditor =
            new LayerAuditor(pool.liveness, new AuditCounts(), new Random(1));

    @BeforeEach
    void fillThreeMembers() {
        for (int i = 0; i < 3; i++) {
            pool.join("m" + i);
            pool.serve("m" + i, new Span(2 * i, 2 * i + 2));
        }
    }

    @Test
    void aRoutineCheckTakesNoMemoryBeyondWhatIsLent() {
        assertThat(witnessesOfAnHour()).isEmpty();
    }

    @Test
    void routineChecksOverdrawTheBudgetOnlyUpToALimit() {
        pool.join("m-idle");

        assertThat(witnessesOfAnHour()).containsExactly("m-idle");
    }

    @Test
    void aGuestIsAdmittedEvenIfAllMembersAreFull() {
        pool.join("g1");

        assertThat(witnessesOfAnHour()).hasSize(2).contains("g1");
        assertThat(board.findings("g1").cleared()).isTrue();
    }

    @Test
    void aWitnessWithRoomIsPreferred() {
        pool.join("m-idle", "g1");

        assertThat(witnessesOfAnHour()).containsOnly("g1", "m-idle");
    }

    /** Returns a worker's id for each task in which it has obtained layers. */
    private List<String> witnessesOfAnHour() {
        List<String> witnesses = new ArrayList<>();
        for (int step = 0; step < 360; step++) {
            pool.advance(10_000);
            auditor.tick(pool.log.state(), pool.now).forEach(pool::apply);
            for (String id : pool.log.state().workers().keySet()) {
                for (CheckBoard.Task task : board.tasks(id)) {
                    if (task.shard() == null) {
                        witnesses.add(id);
                    }
                    board.onResult(
                            id,
                            task.id(),
                            new CheckBoard.Computed(
                                    task.layers().span(),
                                    LayerCheckTest.result('A'),
                                    ByteString.EMPTY));
                }
            }
        }
        return witnesses;
    }
}
