package coop.sahkar.worker.engine.session;

import java.util.Arrays;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicLongArray;

/** The exact median of the most recent durations. Single writer, any number of readers. */
final class SlidingMedian {
    private static final int WINDOW = 256;

    private final AtomicLongArray nanos = new AtomicLongArray(WINDOW);
    private final AtomicLong count = new AtomicLong();

    void record(long duration) {
        long written = count.get();
        nanos.set((int) (written % WINDOW), duration);
        count.set(written + 1);
    }

    /** The median in microseconds; 0 when there is none. */
    int medianMicros() {
        long[] samples = new long[(int) Math.min(WINDOW, count.get())];
        if (samples.length == 0) {
            return 0;
        }
        for (int i = 0; i < samples.length; i++) {
            samples[i] = nanos.get(i);
        }
        Arrays.sort(samples);
        return Math.clamp(samples[samples.length / 2] / 1_000, 0, Integer.MAX_VALUE);
    }
}
