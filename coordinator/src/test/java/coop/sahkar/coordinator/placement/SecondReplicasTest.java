package coop.sahkar.coordinator.placement;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.Span;
import coop.sahkar.testing.FootprintFixture;
import java.util.Collections;
import java.util.List;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Tests that a real model's spans get second replicas on workers with just enough memory. */
class SecondReplicasTest {
    private static final long MB = 1_000_000;

    /** SmolLM2-360M-Instruct in Q8_0. */
    private static final PlanModel SMALL = model(8192);

    /** The same, with a longer context. */
    private static final PlanModel LONG = model(32_768);

    private static PlanModel model(int sessionPositions) {
        return PlanFixtures.denseModel(
                "small@" + "0".repeat(64),
                "small",
                FootprintFixture.of(
                        Collections.nCopies(32, 10_452_480L),
                        50_135_040,
                        50_135_040,
                        true,
                        3840,
                        1280,
                        ShardBuffers.of(960, 49_152, 15)),
                new Cuts(32, 1),
                LlamaRelease.B4916,
                3,
                true,
                1,
                sessionPositions,
                0,
                false,
                "llama");
    }

    @Test
    void everySpanHasTwoReplicas() {
        Plan plan = settled(workers(880, "a", "b", "c", "d", "e"));
        assertThat(holders(plan)).hasSize(3).allSatisfy((_, ids) -> assertThat(ids).hasSize(2));
        assertThat(cells(plan))
                .as("KV cache for the longest session")
                .allMatch(cells -> cells >= 8192);
    }

    @Test
    void aSecondReplicaWithASmallerKvCacheIsBetterThanNone() {
        Plan plan = settled(workers(620, "a", "b", "c", "d", "e"));
        assertThat(holders(plan)).hasSize(3).allSatisfy((_, ids) -> assertThat(ids).hasSize(2));
        assertThat(cells(plan)).contains(8192).anyMatch(cells -> cells < 8192);
    }

    @Test
    void theLongestSessionFitsIfMemoryAllows() {
        Plan plan = settled(LONG, workers(2000, "a", "b", "c", "d", "e"));
        assertThat(cells(plan)).hasSizeGreaterThan(5).allMatch(cells -> cells == 32_768);
    }

    @Test
    void theWantedContextTakesPriorityOverSecondReplicas() {
        Placement placement =
                PlannerTest.adopted(settled(LONG, workers(880, "a", "b", "c", "d", "e")));

        assertThat(
                        placement.assignments().values().stream()
                                .flatMap(List::stream)
                                .filter(shard -> shard.kvCells() == 32_768)
                                .map(AssignedShard::span)
                                .toList())
                .matches(spans -> Chains.minStages(32, List.copyOf(spans)) > 0);
    }

    private static List<Integer> cells(Plan plan) {
        return plan.assignments().values().stream()
                .flatMap(List::stream)
                .map(AssignedShard::kvCells)
                .toList();
    }

    @Test
    void threeMultiStageWorkersEachHoldASecondSpan() {
        List<PlanWorker> three = workers(880, "a", "b", "c");
        Plan plan = settled(three);
        assertThat(holders(plan)).hasSize(3).allSatisfy((_, ids) -> assertThat(ids).hasSize(2));
        assertThat(plan.assignments().values()).allSatisfy(shards -> assertThat(shards).hasSize(2));
    }

    private static List<PlanWorker> workers(long megabytes, String... ids) {
        return Stream.of(ids)
                .map(id -> new PlanWorker(id, megabytes * MB, 4000 * MB, LlamaRelease.B4916))
                .toList();
    }

    /** Plans from an empty placement until the plan stops changing. */
    private static Plan settled(List<PlanWorker> workers) {
        return settled(SMALL, workers);
    }

    private static Plan settled(PlanModel model, List<PlanWorker> workers) {
        Placement current = Placement.EMPTY;
        for (int step = 1; step < 5; step++) {
            Placement served = current;
            List<PlanWorker> serving =
                    workers.stream().map(w -> w.serving(served.of(w.id()))).toList();
            Plan plan = plan(model, serving, current);
            PlanRules.check(plan, List.of(model), workers);
            if (plan.assignments().equals(current.assignments())) {
                return plan;
            }
            current = new Placement(step, step - 1, plan.assignments());
        }
        throw new AssertionError("the placement does not converge: " + current);
    }

    private static Plan plan(PlanModel model, List<PlanWorker> workers, Placement current) {
        return Plan.next(new PlanInput(workers, List.of(), List.of(model), current, 16_384, 256));
    }

    private static SortedMap<Span, SortedSet<String>> holders(Plan plan) {
        SortedMap<Span, SortedSet<String>> holders = new TreeMap<>();
        plan.assignments()
                .forEach((worker, shards) ->
                        shards.forEach(shard ->
                                holders.computeIfAbsent(shard.span(), _ -> new TreeSet<>())
                                        .add(worker)));
        return holders;
    }
}
