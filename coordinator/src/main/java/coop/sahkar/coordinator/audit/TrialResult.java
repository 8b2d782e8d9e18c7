package coop.sahkar.coordinator.audit;

/** The result of one layer check of a worker. */
sealed interface TrialResult {
    /** A witness computed the same result. */
    record Agreed() implements TrialResult {}

    /** The witnesses agree with each other, and the worker's result differs. */
    record Outvoted() implements TrialResult {}

    /**
     * The check proved nothing.
     *
     * @param reason a message for operators
     */
    record Inconclusive(String reason) implements TrialResult {}
}
