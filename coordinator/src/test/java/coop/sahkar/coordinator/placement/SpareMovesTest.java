package coop.sahkar.coordinator.placement;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.placement.ControlledPool.Machine;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Each machine holds one of two models. A download takes 11 minutes. */
class SpareMovesTest {
    private static final int QUIET = 20;
    private static final int CHURNING = 30;
    private static final int HIGH_RATE = 1_000;

    private final ControlledPool pool = new ControlledPool();
    private final String wanted = pool.publish("wanted", 16, 0);
    private final String idle = pool.publish("idle", 16, 0);

    @ParameterizedTest
    @ValueSource(ints = {QUIET, CHURNING})
    void demandThatTheReplicasMeetMovesNothing(int machines) {
        fill(machines);
        Object before = pool.placement;
        use(10, 60, 0);

        assertThat(pool.placement).isEqualTo(before);
    }

    @ParameterizedTest
    @ValueSource(ints = {QUIET, CHURNING})
    void manyTokensMoveNothingWhileAReplicaIsIdle(int machines) {
        fill(machines);
        Object before = pool.placement;
        use(HIGH_RATE, 60, 1);

        assertThat(pool.placement).isEqualTo(before);
    }

    @Test
    void shortBurstsDoNotAddUpToAShortage() {
        fill(CHURNING);
        Object before = pool.placement;
        for (int burst = 0; burst < 6; burst++) {
            use(HIGH_RATE, 5, 0);
            use(HIGH_RATE, 25, 1);
        }

        assertThat(pool.placement).isEqualTo(before);
    }

    @Test
    void sparesMoveOnceAShortageHasOutlastedTheirDownload() {
        fill(QUIET);
        use(400, 10, 0);
        assertThat(holders(idle)).hasSize(10);

        use(400, 20, 0);
        assertThat(holders(wanted)).hasSizeGreaterThan(15);
        assertThat(holders(idle)).hasSizeBetween(1, 4);
    }

    @Test
    void underConstantChurnAShortageLeavesOtherSpansThreeReplicas() {
        fill(CHURNING);
        use(4 * HIGH_RATE, 60, 0);

        assertThat(holders(idle)).hasSize(3);
    }

    @Test
    void underConstantChurnNewSplitPointsWaitForAnHourOfShortage() {
        fill(CHURNING);
        pool.join("half-1", 12, 400);
        pool.join("half-2", 12, 400);
        use(4 * HIGH_RATE, 50, 0);
        assertThat(pool.placement.of("half-1")).isEmpty();

        use(4 * HIGH_RATE, 20, 0);
        assertThat(holders(wanted)).extracting(machine -> machine.id).contains("half-1", "half-2");
    }

    private void fill(int machines) {
        IntStream.range(0, machines).forEach(i -> pool.join("w" + i, 21.5, 400));
        pool.settle();
        assertThat(holders(wanted)).hasSize(machines / 2);
    }

    private void use(int tokensPerSecond, int minutes, int idleReplicas) {
        Machine head = holders(wanted).getFirst();
        for (long end = pool.now + 60_000L * minutes; pool.now < end; ) {
            pool.machines.values().forEach(machine -> machine.sessions = 0);
            holders(wanted).reversed().stream()
                    .skip(idleReplicas)
                    .forEach(machine -> machine.sessions = 1);
            head.rowsComputed += 10L * tokensPerSecond;
            pool.tick(9);
        }
    }

    private List<Machine> holders(String model) {
        return pool.machines.values().stream()
                .filter(machine ->
                        pool.placement.of(machine.id).stream()
                                .anyMatch(shard -> shard.modelId().equals(model)))
                .toList();
    }
}
