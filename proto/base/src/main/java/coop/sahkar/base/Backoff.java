package coop.sahkar.base;

import java.util.random.RandomGenerator;

/**
 * Capped exponential backoff.
 *
 * @param firstMillis the delay after the first failure
 * @param maxMillis the maximum delay
 */
public record Backoff(long firstMillis, long maxMillis) {
    private static final int MAX_DOUBLINGS = 30;

    public Backoff {
        if (firstMillis < 1 || maxMillis < firstMillis) {
            throw new IllegalArgumentException(
                    "invalid backoff range: " + firstMillis + ", " + maxMillis);
        }
    }

    /**
     * A random delay between half of the exponential delay and all of it.
     *
     * @param failures the number of consecutive failures, at least 1
     */
    public long millis(int failures, RandomGenerator random) {
        long ceiling = millis(failures);
        return ceiling / 2 + random.nextLong(ceiling / 2 + 1);
    }

    /** The delay without jitter, after this many consecutive failures. */
    public long millis(int failures) {
        long doubled =
                Math.min(maxMillis, firstMillis << Math.clamp(failures - 1, 0, MAX_DOUBLINGS));
        return doubled > 0 ? doubled : maxMillis;
    }
}
