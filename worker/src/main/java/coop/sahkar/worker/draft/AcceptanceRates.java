package coop.sahkar.worker.draft;

/**
 * Estimates one generation's draft token acceptance rate, bucketed by a confidence score. Starts
 * from typical rates as priors.
 */
final class AcceptanceRates implements Acceptance {
    /** The prior counts as this many observations. */
    private static final double PRIOR_WEIGHT = 4;

    /** Each observation scales the weight of earlier ones by this factor. */
    private static final double DECAY = 0.97;

    private final int[] bucketStarts;
    private final double[] priors;
    private final double[] totalCounts;
    private final double[] acceptedCounts;
    private double mean;

    private AcceptanceRates(int[] bucketStarts, double[] priors, double mean) {
        this.bucketStarts = bucketStarts;
        this.priors = priors;
        this.totalCounts = new double[bucketStarts.length];
        this.acceptedCounts = new double[bucketStarts.length];
        this.mean = mean;
    }

    /**
     * Creates rates for prompt lookup, where confidence is the length of the matching n-gram: short
     * matches are often coincidental. The minimum length is {@link PromptLookup#NGRAM}.
     */
    static AcceptanceRates forPromptLookup() {
        return new AcceptanceRates(
                new int[] {0, 4, 6, 9, 16}, new double[] {0.25, 0.4, 0.6, 0.75, 0.85}, 0.5);
    }

    /** Creates rates for a draft model, where confidence is its token probability in percent. */
    static AcceptanceRates forDraftModel() {
        return new AcceptanceRates(
                new int[] {0, 30, 50, 70, 85, 95},
                new double[] {0.2, 0.35, 0.5, 0.65, 0.8, 0.9},
                0.7);
    }

    @Override
    public void record(int confidence, boolean accepted) {
        int bucket = bucket(confidence);
        totalCounts[bucket] = totalCounts[bucket] * DECAY + 1;
        acceptedCounts[bucket] = acceptedCounts[bucket] * DECAY + (accepted ? 1 : 0);
        mean = mean * DECAY + (accepted ? 1 - DECAY : 0);
    }

    @Override
    public double probability(int confidence) {
        int bucket = bucket(confidence);
        return (acceptedCounts[bucket] + PRIOR_WEIGHT * priors[bucket])
                / (totalCounts[bucket] + PRIOR_WEIGHT);
    }

    /** Returns the acceptance probability of a token that has not been drafted yet. */
    double mean() {
        return mean;
    }

    private int bucket(int confidence) {
        int bucket = bucketStarts.length - 1;
        while (confidence < bucketStarts[bucket]) {
            bucket--;
        }
        return bucket;
    }
}
