package coop.sahkar.worker.stage;

/**
 * What batches and rows cost in one or more stages and on their outgoing links.
 *
 * @param branches the most leaves of a draft tree that every stage has room for; 0 for no tree
 * @param batchMicros the time of a batch with one row, summed over the stages
 * @param rowMicros the time to compute and transmit a further row, summed over the stages
 * @param maxBatchMicros the longest time of a batch with one row
 * @param maxComputeRowMicros the longest time to compute a further row
 * @param maxLinkRowMicros the longest time to transmit a row
 */
public record RouteCost(
        int branches,
        int batchMicros,
        int rowMicros,
        int maxBatchMicros,
        int maxComputeRowMicros,
        int maxLinkRowMicros) {
    /** The cost of no stages. */
    public static final RouteCost ZERO = new RouteCost(Integer.MAX_VALUE, 0, 0, 0, 0, 0);

    /** The same, for a generation that sends no draft trees. */
    public static final RouteCost NO_DRAFTS = new RouteCost(0, 0, 0, 0, 0, 0);

    /** Returns the cost of one stage and its link. */
    public static RouteCost ofStage(
            int branches, double batchNanos, double computeRowNanos, double linkRowNanos) {
        return new RouteCost(
                branches,
                micros(batchNanos),
                micros(computeRowNanos + linkRowNanos),
                micros(batchNanos),
                micros(computeRowNanos),
                micros(linkRowNanos));
    }

    private static int micros(double nanos) {
        return (int) (nanos / 1_000);
    }

    public RouteCost plus(RouteCost other) {
        return new RouteCost(
                Math.min(branches, other.branches),
                sum(batchMicros, other.batchMicros),
                sum(rowMicros, other.rowMicros),
                Math.max(maxBatchMicros, other.maxBatchMicros),
                Math.max(maxComputeRowMicros, other.maxComputeRowMicros),
                Math.max(maxLinkRowMicros, other.maxLinkRowMicros));
    }

    private static int sum(int one, int other) {
        return Math.clamp((long) one + other, 0, Integer.MAX_VALUE);
    }
}
