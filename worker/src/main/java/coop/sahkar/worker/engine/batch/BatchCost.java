package coop.sahkar.worker.engine.batch;

/**
 * Learns a stage's batch time as a fixed part plus a part per row, by least squares over its recent
 * batches.
 */
public final class BatchCost {
    /** The weight of a new batch. */
    private static final double WEIGHT = 0.06;

    /** Larger batches use other kernels than drafts do, and only give the first estimate. */
    private static final int MAX_SAMPLE_ROWS = 48;

    /** With less variance in the number of rows, the slope would be noise. */
    private static final double MIN_VARIANCE = 0.5;

    /** The part of a batch's time per row, until batches of different sizes have been seen. */
    private static final double DEFAULT_ROW_SHARE = 0.5;

    private int samples;
    private double meanRows;
    private double meanNanos;
    private double variance;
    private double covariance;
    private double rowNanos;

    public void record(int rows, long nanos) {
        if (rowNanos == 0) {
            rowNanos = rows == 1 ? DEFAULT_ROW_SHARE * nanos : (double) nanos / rows;
        }
        if (rows > MAX_SAMPLE_ROWS) {
            return;
        }
        samples = Math.min(samples + 1, (int) (1 / WEIGHT));
        double weight = 1.0 / samples;
        double rowsOff = rows - meanRows;
        double nanosOff = nanos - meanNanos;
        meanRows += weight * rowsOff;
        meanNanos += weight * nanosOff;
        variance = (1 - weight) * (variance + weight * rowsOff * rowsOff);
        covariance = (1 - weight) * (covariance + weight * rowsOff * nanosOff);
        rowNanos =
                Math.min(
                        variance < MIN_VARIANCE ? rowNanos : Math.max(1, covariance / variance),
                        meanNanos / meanRows);
    }

    public boolean isKnown() {
        return samples > 0;
    }

    /** The time of a batch with one row. */
    public double batchNanos() {
        return meanNanos - (meanRows - 1) * rowNanos;
    }

    /** The time that each further row adds. */
    public double rowNanos() {
        return rowNanos;
    }
}
