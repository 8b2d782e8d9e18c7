package coop.sahkar.worker.draft;

/**
 * Corrects a source's probabilities by how often its candidates were right in one generation, so
 * that a poor draft model soon costs nothing and a good one is trusted further.
 */
final class Calibration implements Acceptance {
    private static final double[] BUCKET_STARTS = {0, 0.05, 0.25, 0.6, 0.9};

    /** The assumption that probabilities are right counts as this many accepted tokens. */
    private static final double PRIOR_WEIGHT = 3;

    private static final double DECAY = 0.995;
    private static final double MAX_PROBABILITY = 0.99;

    private final double[] expected = new double[BUCKET_STARTS.length];
    private final double[] accepted = new double[BUCKET_STARTS.length];

    /** The confidence is a probability in percent. */
    @Override
    public void record(int confidence, boolean wasAccepted) {
        observe(confidence / 100.0, wasAccepted);
    }

    @Override
    public double probability(int confidence) {
        return correct(confidence / 100.0);
    }

    void observe(double probability, boolean wasAccepted) {
        int bucket = bucket(probability);
        expected[bucket] = expected[bucket] * DECAY + probability;
        accepted[bucket] = accepted[bucket] * DECAY + (wasAccepted ? 1 : 0);
    }

    double correct(double probability) {
        int bucket = bucket(probability);
        return Math.min(
                MAX_PROBABILITY,
                probability
                        * (accepted[bucket] + PRIOR_WEIGHT)
                        / (expected[bucket] + PRIOR_WEIGHT));
    }

    private static int bucket(double probability) {
        int bucket = BUCKET_STARTS.length - 1;
        while (bucket > 0 && probability < BUCKET_STARTS[bucket]) {
            bucket--;
        }
        return bucket;
    }
}
