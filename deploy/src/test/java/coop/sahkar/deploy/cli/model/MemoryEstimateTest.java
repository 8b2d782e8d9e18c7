package coop.sahkar.deploy.cli.model;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.model.capacity.ModelSize;
import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.WorkerHello;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.Collections;
import org.junit.jupiter.api.Test;

class MemoryEstimateTest {
    private static final long GIB = 1L << 30;

    /** Ten layers of 1 GiB each. */
    private static ModelSize model(int grain) {
        return ModelSize.of(
                new ModelFootprint(
                        Collections.nCopies(10, GIB),
                        0,
                        0,
                        false,
                        0,
                        0,
                        ShardBuffers.of(64, 1000, 1)),
                new Cuts(10, grain),
                8192,
                1);
    }

    private static WorkerStatus.Builder worker(long gib) {
        return WorkerStatus.newBuilder()
                .setPresent(true)
                .setHello(WorkerHello.newBuilder().setMemoryBytes(gib * GIB));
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
        assertThat(describe(1)).contains("about 10.1 GiB").contains("No worker is connected");
        assertThat(describe(1, worker(12).setPresent(false))).contains("No worker is connected");
        assertThat(describe(1, worker(4), worker(3)))
                .contains("; 2 workers lend 7.0 GiB. It needs 3.1 GiB more.");
        assertThat(describe(1, worker(8), worker(8))).endsWith("; 2 workers lend 16.0 GiB.");
        assertThat(describe(1, worker(4).setCardBytes(8 * GIB)))
                .as("GPU memory counts, too")
                .endsWith("; 1 worker lends 12.0 GiB.");
    }

    @Test
    void onlyPinnedModelsOfOtherNamesKeepTheirMemory() {
        PoolStatus.Builder pool = PoolStatus.newBuilder().addWorkers(worker(16));
        pool.addModelsBuilder().setModelId("other@1").setNeededBytes(9 * GIB).setPinned(true);
        pool.addModelsBuilder().setModelId("large@1").setNeededBytes(GIB).setPinned(true);
        pool.addModelsBuilder().setModelId("idle@1").setNeededBytes(5 * GIB);
        assertThat(MemoryEstimate.describe(model(1), "large", pool.build()))
                .endsWith("pinned models keep 9.0 GiB. It needs 3.1 GiB more.");
        pool.getWorkersBuilder(0).getHelloBuilder().setMemoryBytes(8 * GIB);
        assertThat(MemoryEstimate.describe(model(1), "large", pool.build()))
                .contains("lends 8.0 GiB, of which pinned models keep 8.0 GiB");
    }

    @Test
    void reportsAPartThatFitsNoWorker() {
        assertThat(describe(5, worker(4), worker(4), worker(4)))
                .contains("The model is ready once a single worker lends 5.1 GiB");
    }
}
