package coop.sahkar.worker.engine;

/**
 * Finds out whether a head's sessions get on faster in more and narrower batches, or in fewer and
 * wider ones. Narrow ones keep every stage of the ring at work. Wide ones go through the weights
 * less often, which is worth more where stages share processors, or where a batch takes its time
 * however few rows it has. Confined to the engine's thread.
 */
final class BatchWidthTuner {
    /** A pace is measured while each session gets so many tokens. */
    private static final int ROUNDS = 4;

    /** One in so many measurements is of the width that was slower before. */
    private static final int LOOK_AGAIN = 16;

    private final double[] paces = new double[2];
    private int narrow = 1;
    private int wide = 1;
    private int current;
    private int measured;
    private int rows;

    /** Whether all sessions go round in the current width, so that its pace can be measured. */
    private boolean settled;

    private long sinceNanos;

    /** How many decode rows a batch has from now on, one of the two. */
    int of(int fewer, int more) {
        if (fewer != narrow || more != wide) {
            narrow = fewer;
            wide = more;
            paces[0] = 0;
            paces[1] = 0;
            measured = 0;
            go(0);
        }
        return current == 0 ? narrow : wide;
    }

    /**
     * A batch is fed.
     *
     * @param decodes its decode rows
     * @param sessions that decode
     */
    void fed(int decodes, int sessions, long nowNanos) {
        rows += decodes;
        if (narrow == wide || rows < (settled ? ROUNDS : 1) * sessions) {
            return;
        }
        if (settled && nowNanos > sinceNanos) {
            double pace = (double) rows / (nowNanos - sinceNanos);
            paces[current] = paces[current] == 0 ? pace : (paces[current] + pace) / 2;
            measured++;
            go(next());
        }
        settled |= rows >= sessions;
        rows = 0;
        sinceNanos = nowNanos;
    }

    private int next() {
        int other = 1 - current;
        if (paces[other] == 0) {
            return other;
        }
        int faster = paces[1] > paces[0] ? 1 : 0;
        return measured % LOOK_AGAIN == 0 ? 1 - faster : faster;
    }

    private void go(int width) {
        if (width != current || measured == 0) {
            settled = false;
            rows = 0;
        }
        current = width;
    }
}
