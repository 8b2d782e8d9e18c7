package coop.sahkar.coordinator.routing;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.ShardStatus.Phase;
import coop.sahkar.coordinator.liveness.ShardStatus.TokenTimings;
import coop.sahkar.coordinator.liveness.ShardStatusFixture;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.liveness.WorkerPresenceFixture;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PoolStateFixture;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.governance.Policy;
import coop.sahkar.proto.Span;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

class ReadinessTest {
    private final ModelRecord model = new ModelRecord(Fixtures.model("m", 6), List.of(), 1, 0);
    private final TreeMap<String, WorkerRecord> workers = new TreeMap<>();
    private final TreeMap<String, WorkerPresence> presence = new TreeMap<>();

    private void serves(String id, Span... spans) {
        List<ShardStatus> shards = Arrays.stream(spans).map(this::shard).toList();
        workers.put(id, Fixtures.worker(id, 1L << 30, 1_000_000_000));
        presence.put(id, WorkerPresenceFixture.of(id, State.CONNECTED, 1, shards, 1, Map.of()));
    }

    private ShardStatus shard(Span span) {
        return ShardStatusFixture.of(
                model.id(),
                span,
                Phase.SERVING,
                0,
                0,
                "",
                512,
                0,
                0,
                0,
                0,
                0,
                TokenTimings.UNKNOWN);
    }

    private Readiness readiness() {
        TreeMap<String, ModelRecord> models = new TreeMap<>();
        models.put(model.id(), model);
        PoolState state =
                PoolStateFixture.of(
                        Policy.DEFAULT,
                        workers,
                        models,
                        new Placement(1, 0, new TreeMap<>()),
                        new TreeMap<>(),
                        List.of());
        return Readiness.of(state, model, presence, "");
    }

    @Test
    void theReplicaCountIsThatOfTheLeastReplicatedLayer() {
        serves("a", new Span(0, 3));
        serves("b", new Span(0, 3));
        assertThat(readiness().holders()).isZero();
        serves("c", new Span(3, 6));
        assertThat(readiness().holders()).isEqualTo(1);
        serves("d", new Span(0, 6));
        assertThat(readiness().holders()).isEqualTo(2);
    }

    @Test
    void aWorkerThatHoldsALayerTwiceCountsOnce() {
        serves("a", new Span(0, 3), new Span(0, 6));
        assertThat(readiness().holders()).isEqualTo(1);
    }
}
