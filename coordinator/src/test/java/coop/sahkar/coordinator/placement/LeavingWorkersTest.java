package coop.sahkar.coordinator.placement;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;
import java.util.TreeSet;
import org.junit.jupiter.api.Test;

/** Tests that a leaving worker serves until its replacements do, and no longer. */
class LeavingWorkersTest {
    private static final int KV = 1024;
    private static final PlanModel SIX = PlannerTest.model("six", 6, 3, 1);

    @Test
    void keepsServingUntilAReplacementServes() {
        Placement current = place("a", 0, "b", 2, "c", 4);
        Plan first =
                plan(
                        current,
                        List.of(serving("a", 0), serving("b", 2), idle("d")),
                        serving("c", 4));
        assertThat(spans(first)).containsExactly("a [0, 2)", "b [2, 4)", "c [4, 6)", "d [4, 6)");

        Placement meanwhile = adopted(first);
        Plan same =
                plan(
                        meanwhile,
                        List.of(serving("a", 0), serving("b", 2), idle("d")),
                        serving("c", 4));
        assertThat(same.assignments()).isEqualTo(first.assignments());

        Plan then =
                plan(
                        meanwhile,
                        List.of(serving("a", 0), serving("b", 2), serving("d", 4)),
                        serving("c", 4));
        assertThat(spans(then)).containsExactly("a [0, 2)", "b [2, 4)", "d [4, 6)");
    }

    @Test
    void leavesImmediatelyIfAReplicaServes() {
        Placement current = place("a", 0, "b", 2, "c", 4, "d", 4);
        Plan plan =
                plan(
                        current,
                        List.of(serving("a", 0), serving("b", 2), serving("d", 4)),
                        serving("c", 4));
        assertThat(spans(plan)).containsExactly("a [0, 2)", "b [2, 4)", "d [4, 6)");
    }

    @Test
    void waitsForItsReplicaToServe() {
        Placement current = place("a", 0, "b", 2, "c", 4, "d", 4);
        Plan plan =
                plan(
                        current,
                        List.of(serving("a", 0), serving("b", 2), idle("d")),
                        serving("c", 4));
        assertThat(spans(plan)).containsExactly("a [0, 2)", "b [2, 4)", "c [4, 6)", "d [4, 6)");
    }

    @Test
    void waitsForItsReplicaToLoadTheAssignedKvCache() {
        Placement current = place("a", 0, "b", 2, "c", 4, "d", 4);
        AssignedShard smaller = new AssignedShard(SIX.id(), new Span(4, 6), KV / 2);
        PlanWorker lagging = worker("d", memoryForTwoLayers(), smaller);
        Plan plan =
                plan(current, List.of(serving("a", 0), serving("b", 2), lagging), serving("c", 4));
        assertThat(spans(plan)).containsExactly("a [0, 2)", "b [2, 4)", "c [4, 6)", "d [4, 6)");
    }

    @Test
    void leavesImmediatelyIfNoWorkerHasMemoryForItsShard() {
        Placement current = place("a", 0, "b", 2, "c", 4);
        Plan plan = plan(current, List.of(serving("a", 0), serving("b", 2)), serving("c", 4));
        assertThat(spans(plan)).containsExactly("a [0, 2)", "b [2, 4)");
        assertThat(plan.shortfalls()).containsKey(SIX.id());
    }

    @Test
    void isNotReassignedAShardThatItGaveUp() {
        Placement without = place("a", 0, "b", 2);
        Plan plan =
                plan(
                        without,
                        List.of(serving("a", 0), serving("b", 2), idle("d")),
                        serving("c", 4));
        assertThat(spans(plan)).containsExactly("a [0, 2)", "b [2, 4)", "d [4, 6)");
    }

    @Test
    void waitsWhileTheModelIsResharded() {
        Placement current = place("a", 0, "b", 2, "c", 4);
        PlanWorker large = worker("b", 3 * memoryForTwoLayers(), shard(2));
        Placement end = servedThroughout(current, List.of(serving("a", 0), large), serving("c", 4));
        assertThat(end.assignments()).containsOnlyKeys("a", "b");
    }

    /** A remaining worker holds two stages, so the model needs no resharding. */
    @Test
    void leavesWithoutAGapIfAMultiStageWorkerCoversIt() {
        TreeMap<String, List<AssignedShard>> parts = new TreeMap<>();
        parts.put("a", List.of(shard(0)));
        parts.put("b", List.of(shard(2), shard(4)));
        parts.put("c", List.of(shard(4)));
        List<PlanWorker> workers =
                List.of(serving("a", 0), worker("b", 2 * memoryForTwoLayers(), shard(2), shard(4)));
        PlanWorker leaver = serving("c", 4);
        Placement end = servedThroughout(new Placement(1, 0, parts), workers, leaver);
        assertThat(end.assignments()).containsOnlyKeys("a", "b");
    }

    /**
     * Adopts successive plans until the leaver is unassigned, and asserts that a complete chain
     * serves at every step.
     */
    private static Placement servedThroughout(
            Placement first, List<PlanWorker> others, PlanWorker leaver) {
        Placement current = first;
        List<PlanWorker> workers = others;
        for (int step = 0; step < 6 && current.assignments().containsKey(leaver.id()); step++) {
            Plan plan = plan(current, workers, leaver);
            assertThat(plan.shortfalls()).isEmpty();
            List<Span> served = new ArrayList<>();
            Placement next = adopted(plan);
            for (PlanWorker worker : workers) {
                worker.serving().stream()
                        .filter(next.of(worker.id())::contains)
                        .forEach(shard -> served.add(shard.span()));
            }
            next.of(leaver.id()).forEach(shard -> served.add(shard.span()));
            assertThat(Chains.minStages(6, new TreeSet<>(served))).isPositive();
            workers = workers.stream().map(w -> w.serving(next.of(w.id()))).toList();
            current = next;
        }
        return current;
    }

    private static Plan plan(Placement current, List<PlanWorker> workers, PlanWorker leaver) {
        return Plan.next(new PlanInput(workers, List.of(leaver), List.of(SIX), current, KV, KV));
    }

    private static PlanWorker idle(String id) {
        return worker(id, memoryForTwoLayers());
    }

    private static PlanWorker serving(String id, int first) {
        return worker(id, memoryForTwoLayers(), shard(first));
    }

    private static PlanWorker worker(String id, long memoryBytes, AssignedShard... serving) {
        return new PlanWorker(id, memoryBytes, 1_000_000, LlamaRelease.B4916)
                .serving(List.of(serving));
    }

    /** Enough for two layers, but not for three. */
    private static long memoryForTwoLayers() {
        return PlanFixtures.costs(SIX).memoryBytes(new Span(4, 6), KV) + 10_000;
    }

    private static AssignedShard shard(int first) {
        return new AssignedShard(SIX.id(), new Span(first, first + 2), KV);
    }

    /** Builds a placement from pairs of worker id and first layer; each worker gets two layers. */
    private static Placement place(Object... idsAndFirsts) {
        TreeMap<String, List<AssignedShard>> assignments = new TreeMap<>();
        for (int i = 0; i < idsAndFirsts.length; i += 2) {
            assignments.put(
                    (String) idsAndFirsts[i], List.of(shard((Integer) idsAndFirsts[i + 1])));
        }
        return new Placement(1, 0, assignments);
    }

    private static Placement adopted(Plan plan) {
        return new Placement(2, 1, new TreeMap<>(plan.assignments()));
    }

    private static List<String> spans(Plan plan) {
        List<String> spans = new ArrayList<>();
        plan.assignments().forEach((id, all) -> all.forEach(s -> spans.add(id + " " + s.span())));
        return spans;
    }
}
