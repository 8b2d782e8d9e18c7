package coop.sahkar.worker.stage;

/**
 * How long a stage takes for a batch. llama.cpp has other kernels for wide batches than for narrow
 * ones, so each kind has its own terms.
 *
 * @param minWideRows the rows of the smallest wide batch
 * @param maxRows the rows of the largest batch
 * @param measured false while the terms are only assumed
 */
public record StageTimes(Terms narrow, Terms wide, int minWideRows, int maxRows, boolean measured) {
    /** In a wide batch, llama.cpp computes attention in tiles of this many rows. */
    public static final int TILE_ROWS = 64;

    /** The most rows of a batch in any stage. */
    public static final int MAX_ROWS = 4096;

    /**
     * The terms of a batch's time.
     *
     * @param batchNanos whatever its size
     * @param rowNanos for each row
     * @param attentionNanos for each row and each position before it
     */
    public record Terms(double batchNanos, double rowNanos, double attentionNanos) {
        /** Returns the time that a row adds at this context depth. */
        public double rowNanosAt(double depth) {
            return rowNanos + depth * attentionNanos;
        }
    }

    /** Returns the time for these rows at this context depth, in as few batches as hold them. */
    public double nanos(int rows, double depth) {
        int batches = Math.ceilDiv(rows, maxRows);
        int each = Math.ceilDiv(rows, batches);
        Terms terms = each < minWideRows ? narrow : wide;
        return rows * terms.rowNanos
                + batches * (terms.batchNanos + attentionRows(each) * depth * terms.attentionNanos);
    }

    /** Returns the rows for which a batch computes attention: a partial tile costs a full one. */
    public static int attentionRows(int rows) {
        return rows < TILE_ROWS ? rows : Math.ceilDiv(rows, TILE_ROWS) * TILE_ROWS;
    }
}
