package coop.sahkar.deploy.cli.model;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.deploy.cli.worker.DrainCommand;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.proto.v1.SpanMessage;
import coop.sahkar.proto.v1.WorkerHello;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class LayerCoverageTest {
    private static final ShardState SERVING = ShardState.SHARD_STATE_SERVING;

    @Test
    void listsLayersThatWouldBeMissingWithoutAWorker() {
        PoolStatus.Builder pool = pool(6);
        pool.addWorkers(worker("a", true, 0, 4, SERVING));
        pool.addWorkers(worker("b", true, 2, 6, SERVING));
        pool.addWorkers(worker("c", true, 0, 6, ShardState.SHARD_STATE_LOADING));
        pool.addWorkers(worker("d", false, 0, 6, SERVING));
        LayerCoverage coverage = new LayerCoverage(pool.build());
        assertThat(coverage.servedOnlyBy("a")).asString().isEqualTo("[layers 0-1 of tiny]");
        assertThat(coverage.servedOnlyBy("b")).asString().isEqualTo("[layers 4-5 of tiny]");
        assertThat(coverage.servedOnlyBy("c")).isEmpty();
        assertThat(coverage.unreplicated()).asString().isEqualTo("[layers 0-1, 4-5 of tiny]");
        assertThat(coverage.missing()).isEmpty();
    }

    @Test
    void listsMissingLayers() {
        PoolStatus.Builder pool = pool(3);
        assertThat(new LayerCoverage(pool.build()).missing())
                .asString()
                .isEqualTo("[layers 0-2 of tiny]");
        pool.addWorkers(worker("a", true, 0, 2, SERVING));
        assertThat(new LayerCoverage(pool.build()).missing())
                .asString()
                .isEqualTo("[layers 2 of tiny]");
    }

    @Test
    void drainReportsMissingLayersBeforeAndAfter() {
        PoolStatus alone = pool(6).addWorkers(worker("a", true, 0, 6, SERVING)).build();
        PoolStatus both = alone.toBuilder().addWorkers(worker("b", true, 0, 4, SERVING)).build();
        PoolStatus left = pool(6).addWorkers(worker("b", true, 0, 4, SERVING)).build();
        assertThat(DrainCommand.unreplicatedWarning(both, "b")).isEmpty();
        assertThat(DrainCommand.unreplicatedWarning(both, "a").orElseThrow())
                .contains("layers 4-5 of tiny");
        assertThat(DrainCommand.resultMessage(Optional.of(both), Optional.of(alone), "b"))
                .isEqualTo("The worker has left");
        assertThat(DrainCommand.resultMessage(Optional.of(both), Optional.of(left), "a"))
                .startsWith("The worker has left, and no worker serves layers 4-5 of tiny now");
        assertThat(DrainCommand.resultMessage(Optional.of(both), Optional.of(both), "a"))
                .as("the coordinator has not noticed the exit yet")
                .contains("layers 4-5 of tiny");
        assertThat(DrainCommand.resultMessage(Optional.of(left), Optional.of(left), "c"))
                .as("missing before, too")
                .isEqualTo("The worker has left");
        assertThat(DrainCommand.resultMessage(Optional.of(both), Optional.empty(), "a"))
                .contains("no coordinator is reachable");
    }

    private static PoolStatus.Builder pool(int blocks) {
        return PoolStatus.newBuilder()
                .addModels(ModelCoverage.newBuilder().setModelId("tiny@1").setBlockCount(blocks));
    }

    private static WorkerStatus worker(
            String id, boolean present, int first, int end, ShardState state) {
        return WorkerStatus.newBuilder()
                .setHello(WorkerHello.newBuilder().setWorkerId(id))
                .setPresent(present)
                .addShards(
                        ShardReport.newBuilder()
                                .setModelId("tiny@1")
                                .setState(state)
                                .setSpan(SpanMessage.newBuilder().setFirst(first).setEnd(end)))
                .build();
    }
}
