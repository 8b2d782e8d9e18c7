package coop.sahkar.worker.engine.batch;

/**
 * Sizes prefill chunks while other sessions are decoding. A token that arrives during a chunk waits
 * for it at every stage, so a chunk may take only as long as a few decode steps.
 */
final class PrefillPacer {
    /** A chunk's duration, in decode steps, unless far more sessions prefill than decode. */
    private static final int DECODE_STEPS = 2;

    /** Chunks are multiples of the matrix kernels' smallest tile. */
    private static final int TILE_ROWS = 4;

    /** The weight of a new batch in the moving averages. */
    private static final double WEIGHT = 0.25;

    private double decodeNanos;
    private double rowNanos;

    /** Records a batch; {@code hasPrefill} is false if all its rows were decode steps or drafts. */
    void onBatch(int rows, boolean hasPrefill, long nanos) {
        if (hasPrefill) {
            rowNanos = average(rowNanos, (double) nanos / rows);
        } else {
            decodeNanos = average(decodeNanos, (double) nanos);
        }
    }

    private static double average(double old, double sample) {
        return old == 0 ? sample : old + WEIGHT * (sample - old);
    }

    /**
     * Returns the most prefill rows for the next batch.
     *
     * @param decoding the stage's sessions that are past their prompts
     * @param prefilling its sessions with prompt rows waiting
     */
    int maxRows(int decoding, int prefilling) {
        if (decoding == 0 || decodeNanos == 0 || rowNanos == 0) {
            return Integer.MAX_VALUE;
        }
        double rows = Math.max(DECODE_STEPS, prefilling / decoding) * decodeNanos / rowNanos;
        return Math.max(TILE_ROWS, (int) rows / TILE_ROWS * TILE_ROWS);
    }
}
