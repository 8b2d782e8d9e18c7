package coop.sahkar.coordinator.accounts;

import com.google.common.math.IntMath;
import coop.sahkar.proto.Problem;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.function.LongSupplier;

/** Limits attempts per address or account in fixed windows, on this coordinator. Thread-safe. */
public final class AttemptLimiter {
    /** At the limit, the oldest window is forgotten. */
    static final int MAX_WINDOWS = 10_000;

    private record Window(long endMillis, int attempts) {}

    private final int maxAttempts;
    private final long windowMillis;
    private final String what;
    private final LongSupplier clockMillis;
    private final LinkedHashMap<String, Window> windows = new LinkedHashMap<>();

    /** Thrown when the limit is reached. */
    public static final class LimitedException extends RuntimeException {
        private static final long serialVersionUID = 1;

        private final int retryAfterMillis;

        LimitedException(String what, long retryAfterMillis) {
            super(
                    "Too many %s; try again in %d min."
                            .formatted(what, Math.ceilDiv(retryAfterMillis, 60_000)));
            this.retryAfterMillis = Math.toIntExact(retryAfterMillis);
        }

        public int retryAfterMillis() {
            return retryAfterMillis;
        }

        public Problem problem() {
            return new Problem(
                    Problem.Kind.RATE_LIMITED, String.valueOf(getMessage()), "", retryAfterMillis);
        }
    }

    /**
     * Creates the limiter.
     *
     * @param what the attempts, in the plural, for the error message
     */
    public AttemptLimiter(int maxAttempts, Duration window, String what, LongSupplier clockMillis) {
        this.maxAttempts = maxAttempts;
        this.windowMillis = window.toMillis();
        this.what = what;
        this.clockMillis = clockMillis;
    }

    /** Throws {@link LimitedException} if no attempt is left, without counting one. */
    public synchronized void check(String key) {
        Window window = windows.get(key);
        long now = clockMillis.getAsLong();
        if (window != null && now < window.endMillis() && window.attempts() >= maxAttempts) {
            throw new LimitedException(what, window.endMillis() - now);
        }
    }

    /** Counts an attempt, or throws {@link LimitedException} if none is left. */
    public synchronized void acquire(String key) {
        check(key);
        add(key, 1);
    }

    /** Counts attempts that have been made, even beyond the limit. */
    public synchronized void add(String key, int attempts) {
        long now = clockMillis.getAsLong();
        Window window = windows.get(key);
        if (window != null && now < window.endMillis()) {
            windows.put(
                    key,
                    new Window(
                            window.endMillis(), IntMath.saturatedAdd(window.attempts(), attempts)));
            return;
        }
        windows.putLast(key, new Window(now + windowMillis, attempts));
        if (windows.size() > MAX_WINDOWS) {
            windows.pollFirstEntry();
        }
    }
}
