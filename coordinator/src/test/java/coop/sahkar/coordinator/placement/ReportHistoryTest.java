package coop.sahkar.coordinator.placement;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.liveness.LeaseTable;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.ShardStatus.Phase;
import coop.sahkar.coordinator.liveness.ShardStatus.TokenTimings;
import coop.sahkar.coordinator.liveness.ShardStatusFixture;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.liveness.WorkerPresenceFixture;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PoolStateFixture;
import coop.sahkar.governance.Policy;
import coop.sahkar.proto.Span;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;
import org.junit.jupiter.api.Test;

class ReportHistoryTest {
    private static final ModelRecord MODEL =
            new ModelRecord(Fixtures.model("m", 6), List.of(), 1, 0);

    private final ReportHistory history = new ReportHistory();
    private PoolState pool = poolOf(MODEL);
    private long now = 1_000;

    @Test
    void theBackoffDoublesWithEachFailure() {
        long backoff = ReportHistory.FAILURE_BACKOFF_MILLIS;
        for (int times = 0; times < 5; times++) {
            observe(Phase.FAILED);
            assertThat(isBackedOffAfter(backoff - 1)).as("failure %s", times).isTrue();
            assertThat(isBackedOffAfter(1)).as("failure %s", times).isFalse();
            backoff *= 2;
        }
    }

    @Test
    void aRepeatedlyReportedFailureCountsOnce() {
        for (int i = 0; i < 100; i++) {
            observe(Phase.FAILED);
            now += 1_000;
        }
        observe(Phase.FAILED);
        assertThat(isBackedOffAfter(ReportHistory.FAILURE_BACKOFF_MILLIS)).isFalse();
    }

    @Test
    void theBackoffResetsAfterADayWithoutFailures() {
        observe(Phase.FAILED);
        assertThat(isBackedOffAfter(ReportHistory.FAILURE_BACKOFF_MILLIS)).isFalse();
        observe(Phase.FAILED);
        assertThat(isBackedOffAfter(ReportHistory.FAILURE_BACKOFF_MILLIS)).isTrue();
        assertThat(isBackedOffAfter(24 * 60 * 60 * 1_000L)).isFalse();
        observe(Phase.FAILED);
        assertThat(isBackedOffAfter(ReportHistory.FAILURE_BACKOFF_MILLIS)).isFalse();
    }

    @Test
    void withdrawingAModelClearsItsFailures() {
        observe(Phase.FAILED);
        assertThat(isBackedOffAfter(1)).isTrue();
        pool = PoolState.EMPTY;
        observe(Phase.FAILED);
        pool = poolOf(MODEL);
        assertThat(isBackedOffAfter(1)).isFalse();
    }

    @Test
    void aFailedPrefetchCountsAsAFailedShard() {
        LeaseTable leases = new LeaseTable(now);
        ShardStatus prefetch =
                ShardStatusFixture.of(
                        MODEL.id(),
                        new Span(2, 6),
                        Phase.FAILED,
                        0,
                        0,
                        "no source",
                        0,
                        0,
                        0,
                        0,
                        0,
                        0,
                        TokenTimings.UNKNOWN);
        leases.setPrefetches("w", leases.attached("w", now), List.of(prefetch));
        WorkerPresence worker = leases.presence("w", 1_000, 1_000, now);
        history.observe(
                PlacementSnapshotFixture.of(pool, new TreeMap<>(), new TreeSet<>(), true, now),
                List.of(worker));
        assertThat(worker.shards()).isEmpty();
        assertThat(history.failedShards().get("w"))
                .extracting(shard -> shard.span())
                .containsExactly(new Span(2, 6));
    }

    private static PoolState poolOf(ModelRecord model) {
        return PoolStateFixture.of(
                Policy.DEFAULT,
                new TreeMap<>(),
                new TreeMap<>(Map.of(model.id(), model)),
                PoolState.EMPTY.placement(),
                new TreeMap<>(),
                List.of());
    }

    private boolean isBackedOffAfter(long millis) {
        now += millis;
        observe(Phase.LOADING);
        return history.failedShards().containsKey("w");
    }

    private void observe(Phase phase) {
        ShardStatus shard =
                ShardStatusFixture.of(
                        MODEL.id(),
                        new Span(0, 2),
                        phase,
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
        WorkerPresence worker =
                WorkerPresenceFixture.of("w", State.CONNECTED, 0, List.of(shard), 0, Map.of());
        history.observe(
                PlacementSnapshotFixture.of(pool, new TreeMap<>(), new TreeSet<>(), true, now),
                List.of(worker));
    }
}
