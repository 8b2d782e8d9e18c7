package coop.sahkar.coordinator.placement;

import static coop.sahkar.coordinator.placement.PlannerTest.model;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.proto.Span;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

/**
 * A model gets a longer context by a reload, from worker a to workers a and b. Another model has to
 * give up its shard on b for that.
 */
class ReloadTest {
    private static final int KV = 1024;
    private static final PlanModel GROWING = model("growing", 12, 0, 1);
    private static final PlanModel OTHER = model("other", 2, 0, 1);

    private static final AssignedShard OLD = new AssignedShard(GROWING.id(), new Span(0, 12), 64);
    private static final AssignedShard HEAD = new AssignedShard(GROWING.id(), new Span(0, 6), KV);
    private static final AssignedShard TAIL = new AssignedShard(GROWING.id(), new Span(6, 12), KV);
    private static final AssignedShard COPY = new AssignedShard(OTHER.id(), new Span(0, 2), KV);

    @Test
    void waitsAsAWholeWhileTheOtherModelDependsOnThatShard() {
        Plan plan = plan(COPY.withKvCells(KV / 2), List.of());

        assertThat(plan.of("a")).containsExactly(OLD);
        assertThat(plan.of("b")).containsExactly(COPY.withKvCells(KV / 2));
    }

    @Test
    void doesNotWaitForASpareToBeReplaced() {
        Plan plan = plan(COPY, List.of(COPY));

        assertThat(plan.assignments())
                .isEqualTo(
                        Map.of(
                                "a", List.of(HEAD),
                                "b", List.of(TAIL),
                                "c", List.of(COPY),
                                "d", List.of(COPY)));
    }

    /** Worker c is assigned the other model's primary chain, and d is idle. */
    private static Plan plan(AssignedShard servedByB, List<AssignedShard> servedByC) {
        Map<String, List<AssignedShard>> assigned =
                Map.of("a", List.of(OLD), "b", List.of(servedByB), "c", List.of(COPY));
        List<PlanWorker> workers =
                List.of(
                        workerFor("a", GROWING, HEAD, 2).serving(List.of(OLD)),
                        workerFor("b", GROWING, TAIL, 2).serving(List.of(servedByB)),
                        workerFor("c", OTHER, COPY, 4).serving(servedByC),
                        workerFor("d", OTHER, COPY, 1));
        return PlannerTest.plan(
                new Placement(1, 0, new TreeMap<>(assigned)), List.of(GROWING, OTHER), workers);
    }

    /** A worker that has the shard on its disk, and just enough memory for it. */
    private static PlanWorker workerFor(
            String id, PlanModel model, AssignedShard shard, int megabytesPerSecond) {
        long memory = PlanFixtures.costs(model).memoryBytes(shard.span(), shard.kvCells());
        return PlannerTest.worker(id, memory, megabytesPerSecond * 1_000_000L)
                .withOnDisk(List.of(new HeldShard(model.id(), shard.span())));
    }
}
