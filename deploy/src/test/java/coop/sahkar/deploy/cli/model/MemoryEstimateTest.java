package coop.sahkar.deploy.cli.model;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.SpanMessage;
import coop.sahkar.proto.v1.WorkerHello;
import coop.sahkar.proto.v1.WorkerStatus;
import coop.sahkar.worker.gguf.ModelSizes;
import java.util.Collections;
import org.junit.jupiter.api.Test;

class MemoryEstimateTest {
    private static final long GIB = 1L << 30;

    /** Ten layers of 1 GiB each. */
    private static ModelSizes model(int grain) {
        return new ModelSizes(
                new ModelFootprint(
                        Collections.nCopies(10, GIB),
                        0,
                        0,
                        false,
                        0,
                        0,
                        ShardBuffers.of(64, 1000, 1)),
                new Cuts(10, grain));
    }

    private static WorkerStatus.Builder worker(long gib) {
        return WorkerStatus.newBuilder()
                .setPresent(true)
                .setHello(WorkerHello.newBuilder().setMemoryBytes(gib * GIB));
    }

    private static ShardReport shard(String id, long gib) {
        return ShardReport.newBuilder()
                .setModelId(id)
                .setSpan(SpanMessage.newBuilder().setEnd(4))
                .setBytesTotal(gib * GIB)
                .build();
    }

    private static String describe(int grain, WorkerStatus.Builder... workers) {
        PoolStatus.Builder pool = PoolStatus.newBuilder();
        for (WorkerStatus.Builder one : workers) {
            pool.addWorkers(one);
        }
        return MemoryEstimate.describe(model(grain), "large", pool.build());
    }

    @Test
    void reportsTheMissingMemory() {
        assertThat(describe(1)).contains("about 10.0 GiB").contains("No worker is connected");
        assertThat(describe(1, worker(12).setPresent(false))).contains("No worker is connected");
        assertThat(describe(1, worker(4), worker(3)))
                .contains(
                        "; 2 workers lend 7.0 GiB. The model is ready once workers lend 3.0 GiB more.");
        assertThat(describe(1, worker(8), worker(8))).endsWith("; 2 workers lend 16.0 GiB.");
        assertThat(describe(1, worker(4).setCardBytes(8 * GIB)))
                .as("GPU memory counts, too")
                .endsWith("; 1 worker lends 12.0 GiB.");
    }

    @Test
    void replicasOfOtherModelsAndShardsOfThisModelCountAsFree() {
        WorkerStatus.Builder busy = worker(8).addShards(shard("other@1", 5));
        assertThat(describe(1, busy, busy))
                .contains("lend 16.0 GiB, of which other models use 5.0 GiB")
                .doesNotContain("is ready once workers lend");
        WorkerStatus.Builder own = worker(8).addShards(shard("large@1", 5));
        assertThat(describe(1, own, own)).doesNotContain("other models");
    }

    @Test
    void kvCachesAndBuffersOfOtherModelsCount() {
        PoolStatus pool =
                PoolStatus.newBuilder()
                        .addWorkers(worker(16).addShards(shard("other@1", 1)))
                        .addModels(
                                ModelCoverage.newBuilder()
                                        .setModelId("other@1")
                                        .setMemoryBytes(9 * GIB))
                        .addModels(
                                ModelCoverage.newBuilder()
                                        .setModelId("large@1")
                                        .setMemoryBytes(GIB))
                        .build();
        assertThat(MemoryEstimate.describe(model(1), "large", pool))
                .endsWith(
                        "other models use 9.0 GiB. The model is ready once workers lend 3.0 GiB more.");
    }

    @Test
    void reportsAPartThatFitsNoWorker() {
        assertThat(describe(5, worker(4), worker(4), worker(4)))
                .contains("The model is ready once a single worker lends 5.0 GiB");
    }
}
