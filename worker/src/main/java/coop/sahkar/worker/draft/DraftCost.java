package coop.sahkar.worker.draft;

import java.util.concurrent.TimeUnit;

/**
 * Estimates the cost of a round trip through the route with draft tokens, relative to one without.
 * Draft tokens are almost free when the network dominates, and each costs up to a whole round trip
 * when CPU compute dominates. Learned from observed round trips.
 */
final class DraftCost {
    /**
     * Assumed cost of an extra row, as a fraction of the compute time for one row, until measured.
     */
    private static final double DEFAULT_ROW_COST = 0.5;

    /** Weight of a new sample in the moving averages. */
    private static final double EWMA_WEIGHT = 0.125;

    /** A round trip slower than this multiple of the average is treated as an outlier. */
    private static final double OUTLIER_FACTOR = 4;

    private long lastTokenNanos;
    private double baselineNanos;
    private double rowCost = DEFAULT_ROW_COST;

    /**
     * Records the arrival of a round trip's first token.
     *
     * @param drafts number of draft tokens sent
     * @param computeMicros the stages' compute time; 0 if unknown
     */
    void recordRoundTrip(int drafts, int computeMicros, long nowNanos) {
        double nanos = nowNanos - lastTokenNanos;
        boolean measurable = lastTokenNanos != 0 && nanos > 0;
        lastTokenNanos = nowNanos;
        if (!measurable) {
            return;
        }
        if (drafts == 0) {
            boolean first = baselineNanos == 0;
            baselineNanos =
                    first
                            ? nanos
                            : ewma(baselineNanos, Math.min(nanos, OUTLIER_FACTOR * baselineNanos));
            if (computeMicros > 0) {
                double computeFraction =
                        TimeUnit.MICROSECONDS.toNanos(computeMicros) / baselineNanos;
                double prior = DEFAULT_ROW_COST * Math.min(1, computeFraction);
                rowCost = first ? prior : rowCost + (prior - rowCost) * EWMA_WEIGHT * EWMA_WEIGHT;
            }
        } else if (baselineNanos > 0
                && nanos < OUTLIER_FACTOR * baselineNanos * (1 + drafts * DEFAULT_ROW_COST)) {
            rowCost = ewma(rowCost, Math.max(0, nanos / baselineNanos - 1) / drafts);
        }
    }

    /** Restarts the timer without recording a sample. */
    void resetTimer(long nowNanos) {
        lastTokenNanos = nowNanos;
    }

    /** True once a round trip without draft tokens has been measured. */
    boolean hasBaseline() {
        return baselineNanos > 0;
    }

    /**
     * Converts a duration to baseline round trips; infinite if it is 0 (unknown) or there is no
     * baseline.
     */
    double toRoundTrips(long nanos) {
        return nanos > 0 && hasBaseline() ? nanos / baselineNanos : Double.POSITIVE_INFINITY;
    }

    /**
     * Returns the duration of a round trip with this many draft tokens, in baseline round trips.
     */
    double relativeCost(int drafts) {
        return 1 + drafts * rowCost;
    }

    private static double ewma(double average, double sample) {
        return average + (sample - average) * EWMA_WEIGHT;
    }
}
