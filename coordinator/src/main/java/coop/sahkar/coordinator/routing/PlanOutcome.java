package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.state.ModelRecord;
import java.util.Optional;

/** What the last plan means for requests. */
public interface PlanOutcome {
    /**
     * Returns the problem that keeps a model from being served and needs a human; empty if none.
     */
    String reason(String modelId);

    /** True if the model accepts no new requests, because it is about to be unloaded. */
    boolean isDraining(String modelId);

    /** True if the model is changing its shards, rather than giving way to another. */
    default boolean isMoving(String modelId) {
        return false;
    }

    /**
     * Returns why a replacement is no longer being loaded; empty if it is, or is no replacement.
     */
    default Optional<ReplacementFailure> failure(ModelRecord model) {
        return Optional.empty();
    }

    /** True if the placement no longer changes. */
    boolean isFrozen();
}
