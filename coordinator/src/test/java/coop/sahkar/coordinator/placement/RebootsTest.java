package coop.sahkar.coordinator.placement;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.placement.ControlledPool.Machine;
import coop.sahkar.coordinator.state.Placement;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** A reboot of a worker or a coordinator moves no other worker's shards. */
class RebootsTest {
    private final ControlledPool pool = new ControlledPool();
    private final String model = pool.publish("m", 12, 0);

    @Test
    void aSpareChainWithItsOwnSplitPointsWaitsForItsWorker() {
        List<Machine> chain = List.of(pool.join("a", 9, 50), pool.join("b", 9, 50));
        pool.settle();
        pool.join("whole-1", 18, 500);
        pool.settle();
        pool.join("whole-2", 18, 500);
        pool.settle();
        Placement before = pool.placement;
        assertThat(before.of("b")).hasSize(1);

        chain.getFirst().stop();
        pool.run(3, 20);
        assertThat(pool.placement.of("b")).isEqualTo(before.of("b"));

        chain.getFirst().state = State.CONNECTED;
        pool.settle();
        assertThat(pool.placement.assignments()).isEqualTo(before.assignments());

        chain.getFirst().stop();
        pool.run(12, 60);
        assertThat(pool.placement.of("b")).as("after a departure").isNotEqualTo(before.of("b"));
    }

    @Test
    void aCoordinatorThatStartsInALargePoolMeasuresBeforeItMovesForSpeed() {
        IntStream.range(0, 70).forEach(i -> pool.join("w" + i, 9, 50));
        pool.settle();

        pool.restart();
        pool.join("fast", 18, 500);
        pool.run(5, 60);
        assertThat(pool.controller.target().primary(model)).hasSize(2);

        pool.run(10, 60);
        assertThat(pool.controller.target().primary(model))
                .extracting(Replica::workerId)
                .containsExactly("fast");
    }
}
