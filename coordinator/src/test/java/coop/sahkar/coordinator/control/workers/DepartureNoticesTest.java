package coop.sahkar.coordinator.control.workers;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerStandings;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.proto.v1.PoolNotice;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.proto.v1.WorkerHello;
import coop.sahkar.proto.v1.WorkerReport;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** When the pool prepares for a worker's departure, and what it tells the leaving worker. */
class DepartureNoticesTest {

    private static final WorkerStandings MEMBERS = new WorkerStandings(PoolState.EMPTY);
    private static final long GB = 1_000_000_000;

    private final StopNotice notice = new StopNotice();

    private boolean isDue(long shardBytes, int handoverSeconds, int stopsInSeconds) {
        return notice.isDue(
                WorkerReport.newBuilder()
                        .addShards(ShardReport.newBuilder().setBytesTotal(shardBytes))
                        .setHandoverSeconds(handoverSeconds)
                        .setStopsInSeconds(stopsInSeconds)
                        .build(),
                Map.of());
    }

    @ParameterizedTest
    @CsvSource({"1, 0, 1800", "13, 0, 5200", "13, 1570, 6770", "81, 7200, 21600"})
    void theNoticeFollowsWhatMustMove(long gigabytes, int handoverSeconds, int seconds) {
        assertThat(isDue(gigabytes * GB, handoverSeconds, seconds + 1)).isFalse();
        assertThat(isDue(gigabytes * GB, handoverSeconds, seconds)).isTrue();
        assertThat(isDue(0, 0, seconds - 1)).as("after the shard has moved").isTrue();
        assertThat(isDue(gigabytes * GB, handoverSeconds, 0)).as("no end").isFalse();
    }

    private static WorkerStatus.Builder worker(String id, String model, ShardState state) {
        return WorkerStatus.newBuilder()
                .setHello(WorkerHello.newBuilder().setWorkerId(id))
                .setPresent(true)
                .addShards(
                        ShardReport.newBuilder()
                                .setModelId(model)
                                .setState(state)
                                .setBytesDone(GB)
                                .setBytesTotal(28 * GB));
    }

    @Test
    void aLeavingWorkerLearnsTheProgressOfItsOwnModelsOnly() {
        PoolStatus status =
                PoolStatus.newBuilder()
                        .addWorkers(
                                worker("a", "large", ShardState.SHARD_STATE_SERVING)
                                        .setPresent(false)
                                        .setLeaving(true))
                        .addWorkers(worker("b", "large", ShardState.SHARD_STATE_FETCHING))
                        .addWorkers(worker("c", "other", ShardState.SHARD_STATE_FETCHING))
                        .addWorkers(worker("d", "other", ShardState.SHARD_STATE_LOADING))
                        .build();
        PoolNotices notices = new PoolNotices("pool", AccountRegistry.EMPTY, status);

        PoolNotice leaving = notices.of("a", MEMBERS, Set.of());
        assertThat(leaving.getReplacementBytes()).isEqualTo(27 * GB);
        assertThat(leaving.getReplacementLoading()).isFalse();
        assertThat(notices.of("b", MEMBERS, Set.of()).getReplacementBytes()).isZero();
    }

    @ParameterizedTest
    @CsvSource({"21, 0", "19, 1"})
    void aModelDependsOnAWorkerOnlyIfTheOthersCannotHoldItAtAll(
            long otherGigabytes, int dependent) {
        PoolStatus.Builder status = PoolStatus.newBuilder();
        status.addModelsBuilder()
                .setModelId("large@1")
                .setMinBytes(20 * GB)
                .setNeededBytes(30 * GB);
        status.addWorkersBuilder()
                .setPresent(true)
                .getHelloBuilder()
                .setWorkerId("a")
                .setMemoryBytes(16 * GB);
        status.addWorkersBuilder()
                .setPresent(true)
                .getHelloBuilder()
                .setWorkerId("b")
                .setMemoryBytes(otherGigabytes * GB);
        assertThat(
                        new PoolNotices("pool", AccountRegistry.EMPTY, status.build())
                                .of("a", MEMBERS, Set.of())
                                .getDependentModelsList())
                .hasSize(dependent);
    }
}
