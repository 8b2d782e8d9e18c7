package coop.sahkar.worker.engine.batch;

/**
 * Measures whether a head's sessions decode faster in more, narrower batches or in fewer, wider
 * ones. Narrow batches keep every stage busy. Wide ones read the weights less often, which matters
 * more when stages share CPUs or a batch has a high fixed cost. Confined to the engine's thread.
 */
final class BatchWidthTuner {
    /** Tokens per session in one throughput sample. */
    private static final int ROUNDS = 4;

    /** One in this many samples retries the slower width. */
    private static final int EXPLORE_INTERVAL = 16;

    private final double[] throughputs = new double[2];
    private int narrow = 1;
    private int wide = 1;
    private int current;
    private int samples;
    private int rows;

    /** True once all sessions use the current width, so that its throughput can be measured. */
    private boolean settled;

    private long sinceNanos;

    /** Returns which of the two widths to use for decode rows from now on. */
    int choose(int narrowRows, int wideRows) {
        if (narrowRows != narrow || wideRows != wide) {
            narrow = narrowRows;
            wide = wideRows;
            throughputs[0] = 0;
            throughputs[1] = 0;
            samples = 0;
            switchTo(0);
        }
        return current == 0 ? narrow : wide;
    }

    /**
     * Records a batch.
     *
     * @param decodes its decode rows
     * @param sessions number of decoding sessions
     */
    void onBatch(int decodes, int sessions, long nowNanos) {
        rows += decodes;
        if (narrow == wide || rows < (settled ? ROUNDS : 1) * sessions) {
            return;
        }
        if (settled && nowNanos > sinceNanos) {
            double throughput = (double) rows / (nowNanos - sinceNanos);
            throughputs[current] =
                    throughputs[current] == 0
                            ? throughput
                            : (throughputs[current] + throughput) / 2;
            samples++;
            switchTo(next());
        }
        settled |= rows >= sessions;
        rows = 0;
        sinceNanos = nowNanos;
    }

    private int next() {
        int other = 1 - current;
        if (throughputs[other] == 0) {
            return other;
        }
        int faster = throughputs[1] > throughputs[0] ? 1 : 0;
        return samples % EXPLORE_INTERVAL == 0 ? 1 - faster : faster;
    }

    private void switchTo(int width) {
        if (width != current || samples == 0) {
            settled = false;
            rows = 0;
        }
        current = width;
    }
}
