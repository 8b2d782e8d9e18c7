package coop.sahkar.coordinator.placement;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.liveness.GpuMemory;
import coop.sahkar.coordinator.liveness.WorkerTraits;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import java.util.List;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

/** Tests how the planner accounts for GPU memory and draft models. */
class GpuAndDraftMemoryTest {
    private static final int KV = 256;
    private static final long SPEED = 1_000_000;
    private static final Span WHOLE = new Span(0, 6);
    private static final PlanModel SIX = PlannerTest.model("six", 6, 0, 1);
    private static final PlanModel IN_TWO = PlannerTest.model("six", 6, 2, 1);
    private static final SpanCosts COSTS = PlanFixtures.costs(SIX);

    @Test
    void gpuMemoryCounts() {
        PlanWorker small = PlannerTest.worker("a", COSTS.memoryBytes(WHOLE, KV) / 2, SPEED);
        assertThat(plan(SIX, small).shortfalls()).containsOnlyKeys(SIX.id());
        PlanWorker withGpu =
                small.withGpus(new GpuMemory(COSTS.memoryBytes(WHOLE, KV), 10 * SPEED));
        assertThat(plan(SIX, withGpu).shortfalls()).isEmpty();
    }

    @Test
    void aWorkerGetsOnlyWhatFitsItsGpuDespiteSpareRam() {
        long blocks = COSTS.weightBytes(new Span(1, 3));
        PlanWorker withGpu =
                PlannerTest.worker("a", 100 * SPEED, SPEED / 4)
                        .withGpus(
                                new GpuMemory(
                                        blocks
                                                + SIX.footprint()
                                                        .cacheBytes(
                                                                new Span(1, 3), KV, KvMode.LEGACY)
                                                + SIX.footprint()
                                                        .computeBytes(
                                                                new Span(1, 3),
                                                                KV,
                                                                ShardBuffers.MAX_ROWS),
                                        40 * SPEED));
        PlanWorker plain = PlannerTest.worker("b", 100 * SPEED, 4 * SPEED);
        Plan plan = plan(IN_TWO, withGpu, plain);
        assertThat(plan.assignments().values())
                .extracting(parts -> parts.getFirst().span().length())
                .containsExactly(2, 4);
    }

    @Test
    void aBrieflyOfflineWorkerKeepsItsGpuShards() {
        List<AssignedShard> assigned = List.of(shard(0, 6));
        TreeMap<String, List<AssignedShard>> placed = new TreeMap<>();
        placed.put("a", assigned);
        PlanWorker away =
                new PlanWorker(
                        "a",
                        1,
                        SPEED,
                        LlamaRelease.B4916,
                        assigned,
                        List.of(),
                        false,
                        List.of(),
                        0,
                        GpuMemory.NONE,
                        WorkerTraits.NONE,
                        new TreeMap<>());
        PlanWorker other = PlannerTest.worker("b", 100 * SPEED, SPEED);
        Plan plan =
                Plan.next(
                        new PlanInput(
                                List.of(away, other),
                                List.of(),
                                List.of(SIX),
                                new Placement(1, 0, placed),
                                KV,
                                KV));
        assertThat(plan.assignments().get("a")).isEqualTo(assigned);
    }

    @Test
    void theHeadIsPlacedWhereTheDraftModelFits() {
        long half = COSTS.memoryBytes(new Span(0, 3), KV) + COSTS.memoryBytes(new Span(3, 6), KV);
        // With room for both halves, it would hold a spare, to which the draft model yields.
        PlanWorker small = PlannerTest.worker("a", half - 1, SPEED);
        PlanWorker large = PlannerTest.worker("b", 2 * half, SPEED);
        assertThat(head(plan(IN_TWO, small, large))).isEqualTo("a");
        assertThat(head(plan(IN_TWO.withDraftBytes(half), small, large))).isEqualTo("b");
    }

    @Test
    void aDraftModelNeverPreventsPlacement() {
        PlanWorker only = PlannerTest.worker("a", COSTS.memoryBytes(WHOLE, KV), SPEED);
        Plan plan = plan(SIX.withDraftBytes(1000), only);
        assertThat(plan.shortfalls()).isEmpty();
        assertThat(plan.assignments().get("a")).containsExactly(shard(0, 6));
    }

    private static Plan plan(PlanModel model, PlanWorker... workers) {
        return Plan.next(
                new PlanInput(
                        List.of(workers), List.of(), List.of(model), Placement.EMPTY, KV, KV));
    }

    private static String head(Plan plan) {
        return plan.target().primary(IN_TWO.id()).getFirst().workerId();
    }

    private static AssignedShard shard(int first, int end) {
        return new AssignedShard(SIX.id(), new Span(first, end), KV);
    }
}
