package coop.sahkar.client.routing;

import java.time.Duration;

/**
 * Controls how a client selects providers, retries and fails over.
 *
 * @param preference the order in which eligible providers are tried
 * @param retries the maximum number of retries per provider and request, for retryable failures; a
 *     wait that the provider states for a rate limit or a full queue is not counted
 * @param backoff the delay before the first retry; doubled each time, with jitter
 * @param waitAtMost the maximum total time that a request waits for providers in cooldown or at
 *     their limits
 * @param attemptsAtMost the maximum number of attempts per request, across all providers
 * @param rests whether a failed provider gets a cooldown, as long as its retry delay if it states
 *     one
 * @param mayTrain whether to use providers that train on request data or whose terms are unknown
 * @param mayContinue whether another provider may continue a partially delivered response
 */
public record Policy(
        Preference preference,
        int retries,
        Duration backoff,
        Duration waitAtMost,
        int attemptsAtMost,
        boolean rests,
        boolean mayTrain,
        boolean mayContinue) {
    /** The order in which providers are tried. */
    public enum Preference {
        /** Configuration order. */
        ORDER,
        /** Lowest expected cost first. */
        COST,
        /** Lowest observed time to first token first; untried providers come before all others. */
        LATENCY
    }

    /**
     * Configuration order, two retries and up to ten seconds of waiting; no training and no
     * continuation.
     */
    public static final Policy FALLBACK =
            new Policy(
                    Preference.ORDER,
                    2,
                    Duration.ofMillis(250),
                    Duration.ofSeconds(10),
                    12,
                    true,
                    false,
                    false);

    /**
     * Waits up to ten minutes for rate limits and full queues, and retries for about a minute in an
     * outage; for a pool alone.
     */
    public static final Policy PATIENT =
            new Policy(
                    Preference.ORDER,
                    8,
                    Duration.ofMillis(250),
                    Duration.ofMinutes(10),
                    1_000,
                    false,
                    false,
                    false);

    /** A single attempt without cooldowns. */
    public static final Policy ONCE =
            new Policy(
                    Preference.ORDER,
                    0,
                    Duration.ofMillis(250),
                    Duration.ZERO,
                    1,
                    false,
                    false,
                    false);

    public Policy {
        if (retries < 0
                || attemptsAtMost < 1
                || backoff.isZero()
                || backoff.isNegative()
                || waitAtMost.isNegative()) {
            throw new IllegalArgumentException(
                    "a policy needs at least one attempt, a positive backoff, and non-negative retries and waiting time");
        }
    }

    public Policy prefer(Preference newPreference) {
        return new Policy(
                newPreference,
                retries,
                backoff,
                waitAtMost,
                attemptsAtMost,
                rests,
                mayTrain,
                mayContinue);
    }

    /** Returns a copy with this many retries, and at least the attempts that they need. */
    public Policy retries(int count) {
        return new Policy(
                preference,
                count,
                backoff,
                waitAtMost,
                (int) Math.min(Integer.MAX_VALUE, Math.max(attemptsAtMost, count + 1L)),
                rests,
                mayTrain,
                mayContinue);
    }

    public Policy backoff(Duration initial) {
        return new Policy(
                preference,
                retries,
                initial,
                waitAtMost,
                attemptsAtMost,
                rests,
                mayTrain,
                mayContinue);
    }

    public Policy waitAtMost(Duration maxWait) {
        return new Policy(
                preference,
                retries,
                backoff,
                maxWait,
                attemptsAtMost,
                rests,
                mayTrain,
                mayContinue);
    }

    /** Returns a copy that allows providers that train, or may train, on request data. */
    public Policy allowTraining() {
        return new Policy(
                preference, retries, backoff, waitAtMost, attemptsAtMost, rests, true, mayContinue);
    }

    /** Returns a copy that lets another provider continue a partially delivered response. */
    public Policy allowContinuing() {
        return new Policy(
                preference, retries, backoff, waitAtMost, attemptsAtMost, rests, mayTrain, true);
    }
}
