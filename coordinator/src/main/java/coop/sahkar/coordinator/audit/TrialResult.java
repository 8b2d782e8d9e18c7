package coop.sahkar.coordinator.audit;

import java.util.Set;

/** The result of one audit trial of a worker. */
sealed interface TrialResult {
    /** A route without the worker produced the same output. */
    record Agreed() implements TrialResult {}

    /** The routes without the worker agree with each other, and the worker's output differs. */
    record Outvoted() implements TrialResult {}

    /**
     * The output of the worker's replacements was the outlier.
     *
     * @param others those replacement workers
     */
    record OthersSuspected(Set<String> others) implements TrialResult {
        public OthersSuspected {
            others = Set.copyOf(others);
        }
    }

    /**
     * The trial proved nothing.
     *
     * @param reason a message for operators
     */
    record Inconclusive(String reason) implements TrialResult {}
}
