package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.state.Experts;
import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.ModelFootprint;
import java.util.List;

/** Creates the planner's inputs with defaults for the fields that a test does not need. */
final class PlanFixtures {
    private PlanFixtures() {}

    static PlanModel denseModel(
            String id,
            String name,
            ModelFootprint footprint,
            Cuts cuts,
            LlamaRelease release,
            int minStages,
            boolean hasSource,
            long demand,
            int sessionPositions,
            long draftBytes,
            boolean onDemand,
            String architecture) {
        return new PlanModel(
                id,
                name,
                footprint,
                cuts,
                release,
                minStages,
                hasSource,
                demand,
                sessionPositions,
                draftBytes,
                draftBytes > 0,
                onDemand,
                architecture,
                Experts.NONE,
                PlanModel.Absence.NONE,
                Workload.NONE);
    }

    /** Returns a model's costs on workers without flash attention. */
    static SpanCosts costs(PlanModel model) {
        return new SpanCosts(model.withDraftBytes(0), List.of(KvMode.LEGACY));
    }
}
