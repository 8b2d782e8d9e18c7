package coop.sahkar.model.store.piece;

import coop.sahkar.base.Backoff;

/**
 * Concurrency, timeout and retry settings for downloads.
 *
 * @param parallelism the number of pieces fetched concurrently
 * @param stallMillis a source that sends nothing for this long has stalled
 * @param maxFailuresPerSource consecutive failures after which a source is abandoned
 * @param firstBackoffMillis the backoff after a source's first failure; doubles with each further
 *     one
 * @param maxBackoffMillis the maximum backoff
 * @param speedCheckAfterMillis how long a read runs before its speed is compared with other sources
 */
public record FetchPolicy(
        int parallelism,
        int stallMillis,
        int maxFailuresPerSource,
        int firstBackoffMillis,
        int maxBackoffMillis,
        int speedCheckAfterMillis) {

    /** A read switches to another source that is this many times faster. */
    public static final int TOO_SLOW_FACTOR = 4;

    /** Defaults for home connections: four parallel pieces, a 20 s stall timeout, five failures. */
    public static final FetchPolicy DEFAULT = builder().build();

    public FetchPolicy {
        if (parallelism < 1
                || stallMillis < 1
                || maxFailuresPerSource < 1
                || firstBackoffMillis < 1
                || maxBackoffMillis < firstBackoffMillis
                || speedCheckAfterMillis < 1) {
            throw new IllegalArgumentException("fetch policy values are out of range");
        }
    }

    /** Returns the backoff after {@code failures} consecutive failures. */
    public long backoffMillis(int failures) {
        return new Backoff(firstBackoffMillis, maxBackoffMillis).millis(failures);
    }

    public static Builder builder() {
        return new Builder();
    }

    /** Overrides individual defaults. */
    public static final class Builder {
        private int parallelism = 4;
        private int stallMillis = 20_000;
        private int maxFailuresPerSource = 5;
        private int firstBackoffMillis = 500;
        private int maxBackoffMillis = 15_000;
        private int speedCheckAfterMillis = 3000;

        private Builder() {}

        public Builder parallelism(int value) {
            parallelism = value;
            return this;
        }

        public Builder stallMillis(int value) {
            stallMillis = value;
            return this;
        }

        public Builder maxFailuresPerSource(int value) {
            maxFailuresPerSource = value;
            return this;
        }

        public Builder firstBackoffMillis(int value) {
            firstBackoffMillis = value;
            return this;
        }

        public Builder maxBackoffMillis(int value) {
            maxBackoffMillis = value;
            return this;
        }

        public Builder speedCheckAfterMillis(int value) {
            speedCheckAfterMillis = value;
            return this;
        }

        public FetchPolicy build() {
            return new FetchPolicy(
                    parallelism,
                    stallMillis,
                    maxFailuresPerSource,
                    firstBackoffMillis,
                    maxBackoffMillis,
                    speedCheckAfterMillis);
        }
    }
}
