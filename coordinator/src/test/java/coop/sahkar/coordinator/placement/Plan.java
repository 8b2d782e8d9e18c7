package coop.sahkar.coordinator.placement;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Placement;
import java.util.List;
import java.util.SortedMap;

/** A fresh target and its first step, which must pass the coordinator's check. */
record Plan(Target target, Step step) {

    static Plan next(PlanInput input) {
        return next(input, LoadOrder.EMPTY, Activity.IDLE);
    }

    static Plan next(PlanInput input, LoadOrder order, Activity activity) {
        Target target = Target.of(input, order, Target.NONE);
        Step step = new StepBuilder(target, input, activity).build();
        Placement next = new Placement(1, 0, step.assignments());
        assertThat(ProposalCheck.violation(input, next, order.models()::contains))
                .as("from %s to %s", input.current(), next)
                .isEmpty();
        return new Plan(target, step);
    }

    SortedMap<String, List<AssignedShard>> assignments() {
        return step.assignments();
    }

    List<AssignedShard> of(String workerId) {
        return assignments().getOrDefault(workerId, List.of());
    }

    SortedMap<String, List<HeldShard>> prefetches() {
        return step.prefetches();
    }

    SortedMap<String, String> shortfalls() {
        return target.shortfalls();
    }
}
