package coop.sahkar.base;

import java.util.random.RandomGenerator;

/**
 * Capped exponential backoff with jitter.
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
        int doublings = Math.min(failures - 1, MAX_DOUBLINGS);
        long doubled = Math.min(maxMillis, firstMillis << doublings);
        long ceiling = doubled > 0 ? doubled : maxMillis;
        return ceiling / 2 + random.nextLong(ceiling / 2 + 1);
    }
}
