package coop.sahkar.coordinator.placement;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.liveness.WorkerTraits;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.testing.FootprintFixture;
import java.util.Collections;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** KV caches take unused memory, and give it back. */
class ExtraCacheTest {
    private static final long MB = 1_000_000;
    private final PlannedPool pool = new PlannedPool(Distances.NONE);

    /** Has 360 MB of weights, and 671 MB of KV cache per 16,384 cells. */
    private static PlanModel model(String name, int minStages, int sessionPositions) {
        ModelFootprint footprint =
                FootprintFixture.of(
                        Collections.nCopies(32, 10 * MB),
                        40 * MB,
                        40 * MB,
                        true,
                        3840,
                        1280,
                        ShardBuffers.of(960, 49_152, 15));
        return PlanFixtures.denseModel(
                name,
                name,
                footprint,
                new Cuts(32, 1),
                LlamaRelease.B4916,
                minStages,
                true,
                1,
                sessionPositions,
                0,
                false,
                "llama");
    }

    private static List<PlanWorker> workers(long megabytes, String... ids) {
        return Stream.of(ids)
                .map(id ->
                        new PlanWorker(id, megabytes * MB, 4000 * MB, LlamaRelease.B4916)
                                .withTraits(WorkerTraits.of(Capability.values())))
                .toList();
    }

    private void settle(List<PlanWorker> workers, PlanModel... models) {
        pool.models = List.of(models);
        assertThat(pool.settle(workers).plan.shortfalls()).isEmpty();
    }

    private static List<Integer> cells(Placement placement) {
        return placement.assignments().values().stream()
                .flatMap(List::stream)
                .map(AssignedShard::kvCells)
                .toList();
    }

    @Test
    void freeMemoryHoldsFourLongestSessions() {
        settle(workers(32_000, "a"), model("m", 0, 65_536));
        assertThat(cells(pool.placement)).containsExactly(262_144);
    }

    @Test
    void asMuchAgainStaysFreeForThePrefixCache() {
        settle(workers(13_000, "a"), model("m", 0, 65_536));
        assertThat(cells(pool.placement)).containsExactly(131_072);
    }

    @Test
    void aLoweredPolicySizeIsRespected() {
        pool.kvPositions = 8192;
        settle(workers(32_000, "a"), model("m", 0, 8192));
        assertThat(cells(pool.placement)).containsExactly(8192);
    }

    @Test
    void secondReplicasGetTheirMemoryWithoutAReload() {
        for (int megabytes = 1000; megabytes <= 8000; megabytes += 250) {
            pool.placement = Placement.EMPTY;
            settle(workers(megabytes, "a", "b", "c"), model("m", 3, 16_384));
            assertThat(cells(pool.placement)).as("%d MB", megabytes).hasSize(6);
            pool.steps
                    .getFirst()
                    .assignments()
                    .forEach((worker, first) ->
                            assertThat(pool.placement.of(worker)).containsAll(first));
        }
        assertThat(cells(pool.placement)).contains(65_536);
    }

    @Test
    void laterModelsTakeTheMemoryBack() {
        List<PlanWorker> one = workers(3900, "a");
        settle(one, model("m", 0, 8192));
        assertThat(cells(pool.placement)).containsExactly(32_768);

        settle(one, model("m", 0, 8192), model("n", 0, 8192), model("o", 0, 8192));

        assertThat(cells(pool.placement)).containsExactly(16_384, 16_384, 16_384);
    }

    @Test
    void replicasGiveMemoryBackOneAtATime() {
        List<PlanWorker> two = workers(3900, "a", "b");
        settle(two, model("m", 0, 8192));
        assertThat(cells(pool.placement)).containsExactly(32_768, 32_768);

        settle(
                two,
                model("m", 0, 8192),
                model("n", 0, 8192),
                model("o", 2, 8192),
                model("p", 2, 8192));

        assertThat(cells(pool.steps.getFirst())).containsOnlyOnce(32_768);
        assertThat(cells(pool.placement)).doesNotContain(32_768);
    }

    @Test
    void noContextShrinksForAnotherModel() {
        List<PlanWorker> one = workers(3500, "a");
        settle(one, model("m", 0, 65_536));
        Placement before = pool.placement;

        pool.models = List.of(model("m", 0, 65_536), model("n", 0, 8192));

        assertThat(pool.settle(one).plan.shortfalls()).containsOnlyKeys("n");
        assertThat(pool.placement).isEqualTo(before);
        assertThat(cells(before)).containsExactly(65_536);
    }

    @Test
    void aRaisedContextReloadsOneReplicaAtATime() {
        List<PlanWorker> two = workers(2500, "a", "b");
        settle(two, model("m", 0, 4096));
        settle(two, model("m", 0, 32_768));

        assertThat(pool.steps)
                .map(ExtraCacheTest::cells)
                .containsExactly(List.of(32_768, 16_384), List.of(32_768, 32_768));
    }
}
