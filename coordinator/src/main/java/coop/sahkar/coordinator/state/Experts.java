package coop.sahkar.coordinator.state;

/**
 * The routed experts of a mixture of experts.
 *
 * @param weightShare their share of the layers' weights
 * @param usedShare the share of them that one token reads
 */
public record Experts(double weightShare, double usedShare) {
    /** A dense model. */
    public static final Experts NONE = new Experts(0, 1);

    public Experts {
        weightShare = weightShare > 0 ? Math.min(1, weightShare) : 0;
        usedShare = usedShare > 0 ? Math.min(1, usedShare) : 1;
    }

    /** Returns the share of the layers' weights that one token reads. */
    public double activeShare() {
        return 1 - weightShare * (1 - usedShare);
    }
}
