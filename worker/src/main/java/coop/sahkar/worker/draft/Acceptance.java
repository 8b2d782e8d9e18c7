package coop.sahkar.worker.draft;

/** Measures how often a source's draft tokens are accepted, by the source's confidence in them. */
interface Acceptance {
    void record(int confidence, boolean accepted);

    /** Returns the probability that a draft token is accepted, given that all earlier ones are. */
    double probability(int confidence);
}
