package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.state.Experts;
import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.proto.memory.ModelFootprint;

/** Creates the planner's view of a model, with defaults for what few tests set. */
final class PlanModelFixture {
    private PlanModelFixture() {}

    static PlanModel of(
            String id,
            String name,
            ModelFootprint footprint,
            Cuts cuts,
            LlamaRelease oldestRelease,
            int minStages,
            boolean hasSource,
            long demand) {
        return new PlanModel(
                id,
                name,
                footprint,
                cuts,
                oldestRelease,
                minStages,
                hasSource,
                demand,
                Integer.MAX_VALUE,
                0,
                false,
                false,
                "",
                Experts.NONE,
                PlanModel.Absence.NONE,
                Workload.NONE);
    }
}
