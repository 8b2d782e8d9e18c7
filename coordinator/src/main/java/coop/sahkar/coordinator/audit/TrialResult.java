package coop.sahkar.coordinator.audit;

import java.util.Set;

/** What one trial found of a worker. */
sealed interface TrialResult {
    /** Another chain without it says the same. */
    record Agreed() implements TrialResult {}

    /** Chains without it all say the same, and it says something else. */
    record Outvoted() implements TrialResult {}

    /**
     * Some of those who took its place stand alone with their answer.
     *
     * @param others they
     */
    record OthersSuspected(Set<String> others) implements TrialResult {
        public OthersSuspected {
            others = Set.copyOf(others);
        }
    }

    /**
     * Nothing was found.
     *
     * @param why in a sentence
     */
    record Inconclusive(String why) implements TrialResult {}
}
