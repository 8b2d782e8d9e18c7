package coop.sahkar.coordinator.control;

import coop.sahkar.coordinator.placement.PlanInput;
import coop.sahkar.coordinator.placement.PlanWorker;
import coop.sahkar.coordinator.routing.PlanOutcome;
import coop.sahkar.coordinator.routing.ReplacementFailure;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolView;
import coop.sahkar.model.gguf.UntestedArchitectures;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;

/**
 * A plan's outcome, with the remedy for an untested architecture that no worker knows. The planner
 * has no table of architectures, so it cannot tell that such a model needs a newer llama.cpp, and
 * no newer Sahkar.
 */
public final class UnknownArchitectures implements PlanOutcome {
    private final PlanOutcome plan;
    private final PoolView pool;
    private final Supplier<Optional<PlanInput>> input;

    /**
     * Wraps an outcome.
     *
     * @param input the planner's latest input; empty before the first plan
     */
    public UnknownArchitectures(
            PlanOutcome plan, PoolView pool, Supplier<Optional<PlanInput>> input) {
        this.plan = plan;
        this.pool = pool;
        this.input = input;
    }

    /** Empty unless the architecture is untested, and none of the online workers announces it. */
    static Optional<String> explain(String architecture, PlanInput input) {
        List<PlanWorker> workers = input.workers();
        if (!UntestedArchitectures.contains(architecture)
                || workers.isEmpty()
                || workers.stream()
                        .anyMatch(
                                worker -> worker.traits().architectures().contains(architecture))) {
            return Optional.empty();
        }
        return Optional.of(
                "No online worker has a llama.cpp that knows the architecture %s. On an up-to-date worker, run \"sahkar llama\" and restart it, or start it with a newer llama.cpp: \"sahkar worker --llama DIR\"."
                        .formatted(architecture));
    }

    @Override
    public String reason(String modelId) {
        String reason = plan.reason(modelId);
        ModelRecord model = reason.isEmpty() ? null : pool.state().models().get(modelId);
        return model == null
                ? reason
                : input.get()
                        .flatMap(last -> explain(model.manifest().architecture(), last))
                        .orElse(reason);
    }

    @Override
    public boolean isDraining(String modelId) {
        return plan.isDraining(modelId);
    }

    @Override
    public boolean isMoving(String modelId) {
        return plan.isMoving(modelId);
    }

    @Override
    public Optional<ReplacementFailure> failure(ModelRecord model) {
        return plan.failure(model);
    }

    @Override
    public boolean isFrozen() {
        return plan.isFrozen();
    }
}
