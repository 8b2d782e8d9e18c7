package coop.sahkar.client.routing;

import coop.sahkar.client.provider.Failure;
import coop.sahkar.client.provider.FailureKind;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * The recent health of one (provider, model) pair.
 *
 * @param cooldownUntilMillis when its cooldown ends
 * @param statedByProvider whether the provider requested the cooldown; otherwise it is still tried
 *     as a last resort
 * @param cooldownCause the kind of failure that caused the cooldown
 * @param consecutiveFailures the number of consecutive failures
 * @param firstTextMillis the exponentially weighted average time to first text; 0 without a sample
 */
record Standing(
        long cooldownUntilMillis,
        boolean statedByProvider,
        @Nullable FailureKind cooldownCause,
        int consecutiveFailures,
        double firstTextMillis) {
    static final Standing NEW = new Standing(Long.MIN_VALUE, false, null, 0, 0);

    private static final double EWMA_WEIGHT = 0.3;
    private static final int MAX_DOUBLINGS = 6;

    /** A timeout starts with a longer cooldown, since every request that finds it out waits. */
    private static final int TIMEOUT_DOUBLINGS = 4;

    /** A refused connection costs little to try again, and its provider may be back soon. */
    private static final int MAX_NETWORK_DOUBLINGS = 3;

    private static final long BASE_COOLDOWN_MILLIS = 1_000;
    private static final long MINUTE_MILLIS = 60_000;
    private static final long DAY_MILLIS = 24 * 60 * MINUTE_MILLIS;

    Standing afterFailure(Failure failure, long nowMillis) {
        long retryAfterMillis = failure.retryAfter().map(Duration::toMillis).orElse(0L);
        boolean hasRetryAfter = retryAfterMillis > 0;
        long cooldown =
                hasRetryAfter
                        ? Math.min(retryAfterMillis, DAY_MILLIS)
                        : defaultCooldownMillis(failure, consecutiveFailures);
        long until = Math.max(cooldownUntilMillis, nowMillis + cooldown);
        return new Standing(
                until,
                hasRetryAfter || (statedByProvider && cooldownUntilMillis > nowMillis),
                failure.kind(),
                consecutiveFailures + 1,
                firstTextMillis);
    }

    /** Starts a cooldown because a successful response reported an exhausted rate limit. */
    Standing afterExhaustion(long millis, long nowMillis) {
        return new Standing(
                Math.max(cooldownUntilMillis, nowMillis + Math.min(millis, DAY_MILLIS)),
                true,
                FailureKind.RATE,
                consecutiveFailures,
                firstTextMillis);
    }

    Standing afterFirstText(long latencyMillis) {
        double average =
                firstTextMillis == 0
                        ? latencyMillis
                        : firstTextMillis + EWMA_WEIGHT * (latencyMillis - firstTextMillis);
        return new Standing(
                cooldownUntilMillis, statedByProvider, cooldownCause, 0, Math.max(1, average));
    }

    private static long defaultCooldownMillis(Failure failure, int failuresBefore) {
        return switch (failure.kind()) {
            case AUTH, NOT_FOUND -> 10 * MINUTE_MILLIS;
            case QUOTA -> 60 * MINUTE_MILLIS;
            case RATE -> 10 * BASE_COOLDOWN_MILLIS;
            case TIMEOUT -> doubled(TIMEOUT_DOUBLINGS + failuresBefore, MAX_DOUBLINGS);
            case NETWORK ->
                    doubled(
                            failuresBefore,
                            failure.again() ? MAX_NETWORK_DOUBLINGS : MAX_DOUBLINGS);
            case OVERLOAD, MID_STREAM, BROKEN -> doubled(failuresBefore, MAX_DOUBLINGS);
            case BAD_REQUEST, CONTEXT, CANCELLED, DEADLINE -> 0;
        };
    }

    private static long doubled(int times, int atMost) {
        return BASE_COOLDOWN_MILLIS << Math.min(times, atMost);
    }
}
