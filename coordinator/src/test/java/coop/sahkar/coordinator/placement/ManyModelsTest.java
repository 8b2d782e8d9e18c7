package coop.sahkar.coordinator.placement;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.testing.FootprintFixture;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Tiny models, whose KV caches and buffers far outweigh their weights, on two workers. */
class ManyModelsTest {
    private static final long GIB = 1L << 30;
    private static final int KV_POSITIONS = 16_384;
    private static final int MIN_KV_POSITIONS = 256;

    private static final ModelFootprint TINY =
            FootprintFixture.of(
                    List.of(290_000L, 290_000L),
                    200_000,
                    200_000,
                    false,
                    1280,
                    256,
                    ShardBuffers.of(320, 320, 1));

    private final List<PlanModel> models = new ArrayList<>();
    private Placement placement = Placement.EMPTY;

    /** Publishes more models, and plans until the placement is stable. */
    private Plan publish(int count, long workerBytes) {
        for (int i = 0; i < count; i++) {
            String name = "tiny-" + models.size();
            models.add(
                    PlanModelFixture.of(
                            name + "@1",
                            name,
                            TINY,
                            new Cuts(2, 1),
                            LlamaRelease.B4916,
                            2,
                            true,
                            1));
        }
        List<PlanWorker> workers =
                List.of(
                        PlannerTest.worker("a", workerBytes, GIB),
                        PlannerTest.worker("b", workerBytes, GIB));
        for (int round = 0; round < 4; round++) {
            List<PlanWorker> serving = PlannerTest.serving(placement, workers);
            Plan plan =
                    Plan.next(
                            new PlanInput(
                                    serving,
                                    List.of(),
                                    models,
                                    placement,
                                    KV_POSITIONS,
                                    MIN_KV_POSITIONS));
            PlanRules.check(plan, models, workers);
            if (plan.assignments().equals(placement.assignments())) {
                return plan;
            }
            placement = PlannerTest.adopted(plan);
        }
        throw new AssertionError("the placement does not settle with " + models.size() + " models");
    }

    @Test
    void aFullPoolNamesTheMissingMemoryAndHowToFreeIt() {
        assertThat(publish(66, 2 * GIB).shortfalls()).isEmpty();
        assertThat(publish(1, 2 * GIB).shortfalls().get("tiny-66@1"))
                .contains("needs 32.5 MiB more memory", "sahkar models unpin");
        models.removeFirst();
        assertThat(publish(0, 2 * GIB).shortfalls()).isEmpty();
    }

    /** A worker rejects a larger assignment, and would never load another model. */
    @Test
    void noWorkerIsAssignedMoreShardsThanItAccepts() {
        int limit = Limits.MAX_ASSIGNED_SHARDS;
        publish(limit - 1, 64 * GIB);
        assertThat(publish(1, 64 * GIB).shortfalls()).isEmpty();
        Plan plan = publish(1, 64 * GIB);
        assertThat(plan.assignments().values())
                .extracting(List::size)
                .containsExactly(limit, limit);
        assertThat(plan.shortfalls().get("tiny-256@1")).contains("maximum of 256 shards");
    }
}
