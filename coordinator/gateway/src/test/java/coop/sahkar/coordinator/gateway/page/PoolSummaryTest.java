package coop.sahkar.coordinator.gateway.page;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.model.capacity.StatusFields;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.ModelStatus;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.ReachState;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.proto.v1.SpanMessage;
import coop.sahkar.proto.v1.WorkerHello;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class PoolSummaryTest {
    private static final ModelStatus MODEL =
            ModelStatus.newBuilder().setModelId("m@1").setName("m").setBlockCount(10).build();

    @Test
    void aModelListsItsLayerRangesWithReplicaCounts() {
        PoolStatus status =
                PoolStatus.newBuilder()
                        .addWorkers(worker("a", 0, 4, ShardState.SHARD_STATE_SERVING))
                        .addWorkers(worker("b", 2, 8, ShardState.SHARD_STATE_SERVING))
                        .addWorkers(worker("c", 0, 10, ShardState.SHARD_STATE_LOADING))
                        .addWorkers(
                                worker("d", 0, 10, ShardState.SHARD_STATE_SERVING).toBuilder()
                                        .setReach(ReachState.REACH_STATE_TESTING))
                        .build();
        assertThat(coverage(status))
                .isEqualTo(
                        List.of(
                                List.of(0, 2, 1),
                                List.of(2, 4, 2),
                                List.of(4, 8, 1),
                                List.of(8, 10, 0)));
        assertThat(coverage(PoolStatus.getDefaultInstance())).isEqualTo(List.of(List.of(0, 10, 0)));
    }

    @Test
    void idleWorkersShowTheReason() {
        PoolStatus status =
                PoolStatus.newBuilder()
                        .addWorkers(worker("z", 0, 4, ShardState.SHARD_STATE_SERVING))
                        .addWorkers(
                                WorkerStatus.newBuilder()
                                        .setHello(WorkerHello.newBuilder().setWorkerId("y"))
                                        .setPresent(true)
                                        .setReach(ReachState.REACH_STATE_DIRECT))
                        .addWorkers(
                                WorkerStatus.newBuilder()
                                        .setHello(WorkerHello.newBuilder().setWorkerId("x"))
                                        .setPresent(true)
                                        .setReach(ReachState.REACH_STATE_UNREACHABLE))
                        .addWorkers(
                                WorkerStatus.newBuilder()
                                        .setHello(WorkerHello.newBuilder().setWorkerId("w"))
                                        .setExcluded("it computed wrongly"))
                        .build();
        assertThat(activities(status))
                .containsExactly("serving", "unreachable", "waiting", "excluded");
        ModelCoverage.Builder model = ModelCoverage.newBuilder().setModelId("m@1");
        assertThat(activities(status.toBuilder().addModels(model).build())).contains("spare");
        model.addMissing(SpanMessage.newBuilder().setFirst(4).setEnd(8));
        assertThat(activities(status.toBuilder().addModels(model).build())).contains("waiting");
        WorkerListing listing = new WorkerListing(status, id -> id, id -> id, _ -> 0);
        assertThat(listing.page(0, 10, "Z").get("total")).isEqualTo(1);
        assertThat(listing.page(0, 10, "excluded").toString()).contains("machine=w,");
    }

    @Test
    void gpuMemoryCountsAsContributed() {
        WorkerStatus.Builder worker = worker("a", 0, 4, ShardState.SHARD_STATE_SERVING).toBuilder();
        worker.getHelloBuilder().setMemoryBytes(4_000);
        PoolStatus status = PoolStatus.newBuilder().addWorkers(worker.setCardBytes(24_000)).build();
        assertThat(PoolSummary.workerTotals(status)).containsEntry("lent_bytes", 28_000L);
        assertThat(new WorkerListing(status, id -> id, id -> id, _ -> 0).page(0, 1, "").toString())
                .contains("memory_bytes=28000, card_bytes=24000");
        assertThat(StatusFields.of(status).toString())
                .contains("memory_bytes=28000, card_bytes=24000");
    }

    @Test
    void relayedWorkersAreCountedAndFoundWhileTheyAreOnline() {
        WorkerStatus.Builder relayed =
                worker("b", 0, 4, ShardState.SHARD_STATE_SERVING).toBuilder()
                        .setReach(ReachState.REACH_STATE_RELAYED);
        PoolStatus status =
                PoolStatus.newBuilder()
                        .addWorkers(worker("a", 0, 4, ShardState.SHARD_STATE_SERVING))
                        .addWorkers(relayed.build())
                        .addWorkers(
                                relayed.setPresent(false)
                                        .setHello(WorkerHello.newBuilder().setWorkerId("c")))
                        .build();
        assertThat(PoolSummary.workerTotals(status)).containsEntry("relayed", 1);
        Map<String, Object> found =
                new WorkerListing(status, id -> id, id -> id, _ -> 0).page(0, 10, "relayed");
        assertThat(found).containsEntry("total", 1);
        assertThat(found.toString()).contains("machine=b,", "relayed=true");
    }

    private static List<Object> activities(PoolStatus status) {
        WorkerListing listing = new WorkerListing(status, id -> id, id -> id, _ -> 0);
        List<Object> activities = new ArrayList<>();
        for (Object machine : (List<?>) listing.page(0, 10, "").getOrDefault("data", List.of())) {
            activities.add(((Map<?, ?>) machine).get("doing"));
        }
        return activities;
    }

    private static Object coverage(PoolStatus status) {
        return PoolSummary.models(status, List.of(MODEL)).getFirst().getOrDefault("holders", "");
    }

    private static WorkerStatus worker(String id, int first, int end, ShardState state) {
        return WorkerStatus.newBuilder()
                .setHello(WorkerHello.newBuilder().setWorkerId(id))
                .setPresent(true)
                .setReach(ReachState.REACH_STATE_DIRECT)
                .addShards(
                        ShardReport.newBuilder()
                                .setModelId("m@1")
                                .setSpan(SpanMessage.newBuilder().setFirst(first).setEnd(end))
                                .setState(state))
                .build();
    }
}
