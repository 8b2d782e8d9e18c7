package coop.sahkar.coordinator.placement;

import static coop.sahkar.coordinator.placement.PlannerTest.adopted;
import static coop.sahkar.coordinator.placement.PlannerTest.equalWorkers;
import static coop.sahkar.coordinator.placement.PlannerTest.model;
import static coop.sahkar.coordinator.placement.PlannerTest.plan;
import static coop.sahkar.coordinator.placement.PlannerTest.serving;
import static coop.sahkar.coordinator.placement.PlannerTest.unsourced;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.state.Placement;
import java.util.List;
import java.util.SortedMap;
import org.junit.jupiter.api.Test;

class ShortfallMessagesTest {
    /** After an interrupted publish, workers would try to fetch their shards forever. */
    @Test
    void layersWithoutASourceAreReportedEvenIfAssigned() {
        PlanModel sourced = model("six", 6, 0, 1);
        PlanModel withoutSource = unsourced(sourced);
        Placement placement = adopted(plan(Placement.EMPTY, List.of(sourced), equalWorkers("a")));
        assertThat(explain(placement, sourced, equalWorkers("a"))).isEmpty();
        assertThat(plan(placement, List.of(withoutSource), equalWorkers("a")).shortfalls())
                .isEmpty();
        assertThat(explain(placement, withoutSource, equalWorkers("a")).get(sourced.id()))
                .contains("layers 0 to 5", "no publisher offers them", "publish the file again");
        assertThat(explain(placement, withoutSource, serving(placement, equalWorkers("a"))))
                .isEmpty();
    }

    private static SortedMap<String, String> explain(
            Placement placement, PlanModel model, List<PlanWorker> workers) {
        return ShortfallMessages.explainUnavailable(
                new PlanInput(workers, List.of(), List.of(model), placement, 4096, 64));
    }
}
