package coop.sahkar.coordinator.liveness;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.state.PoolState;
import java.util.List;
import java.util.SortedMap;
import org.junit.jupiter.api.Test;

class AvailabilityHistoryTest {
    private static final long MINUTE = 60_000;

    private long now = 1_000_000_000;
    private Liveness liveness = start();

    @Test
    void aMachineThatKeepsLeavingIsUnsteadyUntilItStays() {
        visit(3, 30);
        assertThat(traits().isSteady()).as("while its donor sets it up").isTrue();

        visit(3, 30);
        assertThat(traits().isSteady()).isFalse();
        assertThat(traits().stayMillis()).isEqualTo(30 * MINUTE);

        visit(1, 48 * 60);
        assertThat(traits().isSteady()).isTrue();
    }

    @Test
    void aMachineWithDailyHoursIsSteady() {
        visit(14, 8 * 60);
        assertThat(traits().isSteady()).isTrue();
    }

    @Test
    void theRecordOutlastsTheCoordinator() {
        visit(6, 30);
        restart();
        connect(1);
        assertThat(traits().isSteady()).isFalse();
    }

    @Test
    void theCoordinatorsOwnRestartsAndSleepsAreNoDepartures() {
        for (int i = 0; i < 6; i++) {
            connect(30);
            restart();
            pass(1);
            connect(30);
            pass(60);
        }
        assertThat(traits().stayMillis()).isEqualTo(WorkerTraits.UNLIMITED_STAY);
    }

    private Liveness start() {
        return new Liveness(() -> PoolState.EMPTY, new LeaseTable(now), () -> now);
    }

    private void restart() {
        SortedMap<String, Long> saved = liveness.availability().export();
        liveness = start();
        liveness.availability().restore(saved);
    }

    private void visit(int times, int minutes) {
        for (int i = 0; i < times; i++) {
            connect(minutes);
            pass(1);
        }
    }

    private void connect(int minutes) {
        long stream = liveness.leases().attached("w", now);
        for (int i = 0; i <= minutes; i++) {
            liveness.leases().setTraits("w", stream, WorkerTraits.NONE);
            liveness.leases().onReport("w", stream, 0, List.of(), now + MINUTE);
            pass(1);
        }
    }

    private void pass(int minutes) {
        now += minutes * MINUTE;
        liveness.availability().observe(List.of(liveness.of("w")), now);
    }

    private WorkerTraits traits() {
        return liveness.of("w").traits();
    }
}
