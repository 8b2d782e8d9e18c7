package coop.sahkar.coordinator.placement;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.liveness.WorkerPresenceFixture;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PoolStateFixture;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.ForgetWorker;
import coop.sahkar.coordinator.state.rules.Transition;
import coop.sahkar.governance.Policy;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.Test;

class PlacementControllerTest {
    private static final int FULL = Transition.MAX_WORKERS;
    private static final int MINUTE = 60_000;

    @Test
    void forgetsSoonerAsThePoolFills() {
        long day = PlacementController.FORGET_AFTER_MILLIS;
        assertThat(PlacementController.forgetAfterMillis(0)).isEqualTo(day);
        assertThat(PlacementController.forgetAfterMillis(FULL / 2)).isEqualTo(day);
        long previous = day;
        for (int known = FULL / 2; known <= FULL; known += 100) {
            long after = PlacementController.forgetAfterMillis(known);
            assertThat(after).isBetween(PlacementController.MIN_FORGET_AFTER_MILLIS, previous);
            previous = after;
        }
        assertThat(previous).isEqualTo(PlacementController.MIN_FORGET_AFTER_MILLIS);
    }

    @Test
    void aFullPoolForgetsTheLongestOfflineWorker() {
        PlacementController controller = new PlacementController(new TreeMap<>(), Assertions::fail);
        PoolState state = pool(FULL);
        assertThat(controller.decide(snapshot(state, 0, "w7"))).isEmpty();
        assertThat(controller.decide(snapshot(state, MINUTE / 2, "w7", "w3"))).isEmpty();
        assertThat(controller.decide(snapshot(state, MINUTE, "w7", "w3")))
                .containsExactly(new ForgetWorker("w7"));
        assertThat(controller.decide(snapshot(state, MINUTE * 3 / 2 - 1, "w3"))).isEmpty();
        assertThat(controller.decide(snapshot(state, MINUTE * 3 / 2, "w3")))
                .containsExactly(new ForgetWorker("w3"));
    }

    @Test
    void forgetsSeveralAtOnceInAFullPoolThatIsNeverQuiet() {
        PlacementController controller = new PlacementController(new TreeMap<>(), Assertions::fail);
        PoolState state = pool(FULL);
        String[] gone = {"w10", "w11", "w12"};
        assertThat(controller.decide(snapshot(state, 0, gone))).isEmpty();
        assertThat(controller.decide(snapshot(state, MINUTE - 1, gone))).isEmpty();
        assertThat(controller.decide(snapshot(state, MINUTE, "w10", "w11", "w12", "w13")))
                .containsExactly(
                        new ForgetWorker("w10"), new ForgetWorker("w11"), new ForgetWorker("w12"));
    }

    @Test
    void keepsOfflineWorkersWhileThePoolIsNotFull() {
        PlacementController controller = new PlacementController(new TreeMap<>(), Assertions::fail);
        PoolState state = pool(100);
        assertThat(controller.decide(snapshot(state, 0, "w7"))).isEmpty();
        assertThat(controller.decide(snapshot(state, 60 * MINUTE, "w7"))).isEmpty();
        List<Command> later =
                controller.decide(snapshot(state, PlacementController.FORGET_AFTER_MILLIS, "w7"));
        assertThat(later).containsExactly(new ForgetWorker("w7"));
    }

    private static PoolState pool(int size) {
        SortedMap<String, WorkerRecord> workers = new TreeMap<>();
        for (int i = 0; i < size; i++) {
            workers.put("w" + i, Fixtures.worker("w" + i, 1000, 1000));
        }
        return PoolStateFixture.of(
                Policy.DEFAULT,
                workers,
                new TreeMap<>(),
                Placement.EMPTY,
                new TreeMap<>(),
                List.of());
    }

    private static PlacementSnapshot snapshot(PoolState state, long nowMillis, String... gone) {
        SortedMap<String, WorkerPresence> presence = new TreeMap<>();
        for (String id : state.workers().keySet()) {
            State workerState = List.of(gone).contains(id) ? State.GONE : State.CONNECTED;
            presence.put(id, WorkerPresenceFixture.of(id, workerState, 0, List.of(), 0, Map.of()));
        }
        return PlacementSnapshotFixture.of(state, presence, new TreeSet<>(), true, nowMillis);
    }
}
