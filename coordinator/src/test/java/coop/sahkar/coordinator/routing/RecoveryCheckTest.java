package coop.sahkar.coordinator.routing;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.ShardStatus.Phase;
import coop.sahkar.coordinator.liveness.ShardStatus.TokenTimings;
import coop.sahkar.coordinator.liveness.ShardStatusFixture;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.Reach;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.liveness.WorkerPresenceFixture;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PoolStateFixture;
import coop.sahkar.governance.Policy;
import coop.sahkar.proto.Span;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

class RecoveryCheckTest {
    private static final String MODEL = "m@d";
    private static final Span FIRST = new Span(0, 3);
    private static final Span SECOND = new Span(3, 6);
    private static final int SILENT = 2 * Policy.DEFAULT.reportIntervalMillis();

    private final Map<String, WorkerPresence> workers = new TreeMap<>();

    private static WorkerPresence worker(
            String id, State state, Reach reach, long lastReportMillis, Span span, Phase phase) {
        ShardStatus shard =
                ShardStatusFixture.of(
                        MODEL, span, phase, 0, 0, "", 0, 0, 0, 0, 0, 0, TokenTimings.UNKNOWN);
        return WorkerPresenceFixture.of(
                id, state, lastReportMillis, List.of(shard), 1, Map.of(), reach, "", List.of(), 0);
    }

    private void setFirstWorker(
            State state, Reach reach, long lastReportMillis, Span span, Phase phase) {
        workers.put("a", worker("a", state, reach, lastReportMillis, span, phase));
    }

    private boolean isRecovering(String shortfall) {
        workers.put("b", worker("b", State.CONNECTED, Reach.DIRECT, SILENT, SECOND, Phase.SERVING));
        TreeMap<String, List<AssignedShard>> assigned = new TreeMap<>();
        assigned.put("a", List.of(new AssignedShard(MODEL, FIRST, 64)));
        assigned.put("b", List.of(new AssignedShard(MODEL, SECOND, 64)));
        assigned.put("other", List.of(new AssignedShard("another@d", FIRST, 64)));
        PoolState state =
                PoolStateFixture.of(
                        Policy.DEFAULT,
                        new TreeMap<>(),
                        new TreeMap<>(),
                        new Placement(1, 0, assigned),
                        new TreeMap<>(),
                        List.of());
        return RecoveryCheck.isRecovering(
                state, MODEL, id -> Objects.requireNonNull(workers.get(id)), shortfall, SILENT);
    }

    @ParameterizedTest
    @EnumSource(Phase.class)
    void recoveringWhileAShardIsFetchedOrLoaded(Phase phase) {
        setFirstWorker(State.CONNECTED, Reach.DIRECT, SILENT, FIRST, phase);
        assertThat(isRecovering("")).isEqualTo(phase != Phase.SERVING && phase != Phase.FAILED);
    }

    @Test
    void recoveringUntilAWorkerHoldsItsAssignment() {
        setFirstWorker(State.CONNECTED, Reach.DIRECT, SILENT, new Span(0, 2), Phase.SERVING);
        assertThat(isRecovering("")).isTrue();
    }

    @ParameterizedTest
    @EnumSource(State.class)
    void recoveringWhileAnAssignedWorkerIsNotConnected(State state) {
        setFirstWorker(state, Reach.DIRECT, SILENT, FIRST, Phase.SERVING);
        assertThat(isRecovering("")).isEqualTo(state != State.CONNECTED);
    }

    @Test
    void recoveringWhileAWorkerIsSilentOrBeingProbed() {
        setFirstWorker(State.CONNECTED, Reach.DIRECT, 0, FIRST, Phase.SERVING);
        assertThat(isRecovering("")).isFalse();
        setFirstWorker(State.CONNECTED, Reach.DIRECT, -1, FIRST, Phase.SERVING);
        assertThat(isRecovering("")).isTrue();
        setFirstWorker(State.CONNECTED, Reach.TESTING, SILENT, FIRST, Phase.SERVING);
        assertThat(isRecovering("")).isTrue();
    }

    @Test
    void notRecoveringIfTheModelDoesNotFit() {
        setFirstWorker(State.GONE, Reach.DIRECT, 0, FIRST, Phase.SERVING);
        assertThat(isRecovering("2 GB are missing.")).isFalse();
    }
}
