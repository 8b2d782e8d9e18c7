package coop.sahkar.coordinator.placement;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Twenty machines hold one of two models each. A download takes 11 minutes. */
class SpareMovesTest {
    private final ControlledPool pool = new ControlledPool();
    private final String wanted = pool.publish("wanted", 16, 0);
    private final String idle = pool.publish("idle", 16, 0);

    @BeforeEach
    void fill() {
        for (int i = 0; i < 20; i++) {
            pool.join("w" + i, 21.5, 400);
        }
        pool.settle();
        assertThat(holders(wanted)).hasSize(10);
    }

    @Test
    void demandThatTheReplicasMeetMovesNothing() {
        Object before = pool.placement;
        use(10, 60);

        assertThat(pool.placement).isEqualTo(before);
    }

    @Test
    void sparesMoveOnceAShortageHasOutlastedTheirDownload() {
        use(400, 10);
        assertThat(holders(idle)).hasSize(10);

        use(400, 20);
        assertThat(holders(wanted)).hasSizeGreaterThan(15);
        assertThat(holders(idle)).hasSizeBetween(1, 4);
    }

    private void use(int tokensPerSecond, int minutes) {
        ControlledPool.Machine head = holders(wanted).getFirst();
        for (long end = pool.now + 60_000L * minutes; pool.now < end; ) {
            head.rowsComputed += 10L * tokensPerSecond;
            pool.tick(9);
        }
    }

    private List<ControlledPool.Machine> holders(String model) {
        return pool.machines.values().stream()
                .filter(machine ->
                        pool.placement.of(machine.id).stream()
                                .anyMatch(shard -> shard.modelId().equals(model)))
                .toList();
    }
}
