package coop.sahkar.coordinator.placement;

import static coop.sahkar.coordinator.placement.PlannerTest.adopted;
import static coop.sahkar.coordinator.placement.PlannerTest.equal;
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
    /** A publisher that is interrupted leaves workers that fetch for ever. */
    @Test
    void whatNobodyHasIsNamedThoughWorkersAreToFetchIt() {
        PlanModel here = model("six", 6, 0, 1);
        PlanModel gone = unsourced(here);
        Placement told = adopted(plan(Placement.EMPTY, List.of(here), equal("a")));
        assertThat(lost(told, here, equal("a"))).isEmpty();
        assertThat(plan(told, List.of(gone), equal("a")).shortfalls()).isEmpty();
        assertThat(lost(told, gone, equal("a")).get(here.id()))
                .contains("layers 0 to 5", "no publisher offers them", "publish the file again");
        assertThat(lost(told, gone, serving(told, equal("a")))).isEmpty();
    }

    private static SortedMap<String, String> lost(
            Placement told, PlanModel model, List<PlanWorker> workers) {
        return ShortfallMessages.explainUnavailable(
                new PlanInput(workers, List.of(model), told, 4096, 64));
    }
}
