package coop.sahkar.coordinator.placement;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.placement.ControlledPool.Machine;
import coop.sahkar.coordinator.state.AssignedShard;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class UnsteadyWorkersTest {
    private final ControlledPool pool = new ControlledPool();
    private final String model = pool.publish("m", 12, 0);

    @Test
    void aFasterWorkerIsOnlyASpareOnceItTurnsOutUnsteady() {
        Machine fast = pool.join("fast", 9, 100);
        joinSteadyPair();
        assertThat(primary()).contains("fast");

        setStay(fast, 60);
        pool.settle();

        assertThat(primary()).containsExactlyInAnyOrder("a", "b");
        assertThat(pool.placement.of("fast")).hasSize(1);
    }

    @Test
    void aWorkerGetsNoSpareThatItWouldHardlyServe() {
        joinSteadyPair();
        setStay(pool.join("brief", 9, 500), 5);
        pool.settle();
        assertThat(pool.placement.of("brief")).isEmpty();
    }

    @Test
    void aModelThatNeedsAnUnsteadyWorkerIsServed() {
        pool.join("a", 9, 50);
        setStay(pool.join("brief", 9, 50), 5);
        pool.settle();
        assertThat(pool.context(model)).isEqualTo(ControlledPool.CONTEXT);
    }

    @Test
    void anUnsteadyWorkerTakesAWholeModel() {
        String small = pool.publish("s", 4, 0);
        IntStream.range(0, 6).forEach(i -> pool.join("w" + i, 9, 50));
        pool.settle();
        setStay(pool.join("unsteady", 9, 50), 60);
        pool.settle();
        assertThat(pool.placement.of("unsteady"))
                .extracting(AssignedShard::modelId)
                .containsExactly(small);
    }

    private void joinSteadyPair() {
        pool.join("a", 9, 50);
        pool.join("b", 9, 50);
        pool.settle();
    }

    private static void setStay(Machine machine, int minutes) {
        machine.traits = machine.traits.withStay(minutes * 60_000L);
    }

    private List<String> primary() {
        return pool.controller.target().primary(model).stream().map(Replica::workerId).toList();
    }
}
