package coop.sahkar.coordinator.routing;

/** What the last plan means for requests. */
public interface PlanOutcome {
    /**
     * Returns the problem that keeps a model from being served and needs a human; empty if none.
     */
    String reason(String modelId);

    /** True if the model accepts no new requests, because another one waits for its memory. */
    boolean isDraining(String modelId);

    /** True if the placement no longer changes. */
    boolean isFrozen();
}
