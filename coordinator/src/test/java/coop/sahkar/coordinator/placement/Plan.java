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
        return towards(Target.of(input, order, Target.NONE), input, order, activity);
    }

    /** Returns the next step to the same target, or a fresh plan if there is none. */
    Plan advance(PlanInput input) {
        Plan further = towards(target, input, LoadOrder.EMPTY, Activity.IDLE);
        boolean reached =
                further.assignments().equals(input.current().assignments())
                        && further.prefetches().isEmpty();
        return reached ? next(input) : further;
    }

    /** Returns the workers once they have downloaded this step's prefetches. */
    List<PlanWorker> downloaded(List<PlanWorker> workers) {
        return workers.stream()
                .map(worker -> worker.withOnDisk(prefetches().getOrDefault(worker.id(), List.of())))
                .toList();
    }

    private static Plan towards(
            Target target, PlanInput input, LoadOrder order, Activity activity) {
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
