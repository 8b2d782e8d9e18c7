package coop.sahkar.worker.engine.session;

import java.util.concurrent.atomic.AtomicLongArray;

/**
 * A log-linear histogram of durations with eight buckets per octave, so quantiles are accurate to
 * 13 percent. Single writer, any number of readers.
 */
final class Histogram {
    private static final int STEPS_LOG2 = 3;
    private static final int STEPS = 1 << STEPS_LOG2;
    private static final int BUCKETS = (Integer.SIZE - STEPS_LOG2) * STEPS;

    private final AtomicLongArray counts = new AtomicLongArray(BUCKETS);

    /** Counts one duration; negative ones count as 0. */
    void record(long micros) {
        counts.incrementAndGet(bucketOf(Math.clamp(micros, 0, Integer.MAX_VALUE)));
    }

    long count() {
        long total = 0;
        for (int i = 0; i < BUCKETS; i++) {
            total += counts.get(i);
        }
        return total;
    }

    /**
     * Returns the duration that the given fraction of samples does not exceed; 0 if there are none.
     */
    int quantile(double fraction) {
        long rank = (long) Math.ceil(fraction * count());
        long seen = 0;
        for (int i = 0; i < BUCKETS && rank > 0; i++) {
            seen += counts.get(i);
            if (seen >= rank) {
                return highestOf(i);
            }
        }
        return 0;
    }

    private static int bucketOf(int micros) {
        if (micros < STEPS) {
            return micros;
        }
        int octave = Integer.SIZE - 1 - Integer.numberOfLeadingZeros(micros) - STEPS_LOG2;
        return octave * STEPS + (micros >>> octave);
    }

    private static int highestOf(int bucket) {
        if (bucket < 2 * STEPS) {
            return bucket;
        }
        int octave = bucket / STEPS - 1;
        long lowest = (long) (bucket - octave * STEPS) << octave;
        return (int) Math.min(Integer.MAX_VALUE, lowest + (1L << octave) - 1);
    }
}
