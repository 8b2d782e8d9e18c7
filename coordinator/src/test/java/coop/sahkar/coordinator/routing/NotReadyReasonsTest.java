package coop.sahkar.coordinator.routing;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.ShardStatus.Phase;
import coop.sahkar.coordinator.liveness.ShardStatus.TokenTimings;
import coop.sahkar.coordinator.liveness.ShardStatusFixture;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.Reach;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.liveness.WorkerPresenceFixture;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.proto.Span;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class NotReadyReasonsTest {
    private static final Span WHOLE = new Span(0, 6);
    private static final ModelRecord MODEL =
            new ModelRecord(Fixtures.model("m", 6), List.of(), 1, 0);

    private static WorkerPresence worker(String id, Phase phase, String failure) {
        ShardStatus shard =
                ShardStatusFixture.of(
                        MODEL.id(),
                        WHOLE,
                        phase,
                        0,
                        0,
                        failure,
                        0,
                        0,
                        0,
                        0,
                        0,
                        0,
                        TokenTimings.UNKNOWN);
        return WorkerPresenceFixture.of(
                id,
                State.CONNECTED,
                0,
                List.of(shard),
                1,
                Map.of(),
                Reach.DIRECT,
                "",
                List.of(),
                0);
    }

    @Test
    void aFailureOfSeveralWorkersIsStatedOnce() {
        List<WorkerPresence> holders =
                List.of(
                        worker("a", Phase.LOADING, ""),
                        worker("b", Phase.FAILED, "it crashed."),
                        worker("c", Phase.FAILED, "the disk is full."),
                        worker("d", Phase.FAILED, "it crashed."));

        assertThat(NotReadyReasons.explain(PoolState.EMPTY, MODEL, holders, List.of(WHOLE)).text())
                .isEqualTo(
                        "Worker b and 1 more failed with layers 0 to 5: it crashed."
                                + " Worker c failed with layers 0 to 5: the disk is full."
                                + " Worker a is loading layers 0 to 5.");
    }
}
