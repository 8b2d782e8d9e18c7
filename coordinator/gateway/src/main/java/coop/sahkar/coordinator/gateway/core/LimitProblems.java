package coop.sahkar.coordinator.gateway.core;

import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.limits.Limit;
import coop.sahkar.coordinator.limits.LimitDecision;
import coop.sahkar.governance.Tier;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SpokenTime;

/** The errors of a caller that has reached a limit. Each says how to get more. */
public final class LimitProblems {
    private LimitProblems() {}

    /** The caller has reached a limit of its tier, or the one that guests and visitors share. */
    public static Problem rateLimited(
            GatewayPool pool, Caller caller, LimitDecision.Refused refused) {
        Tier tier = caller.tier();
        long allowed =
                switch (refused.limit()) {
                    case REQUESTS_PER_MINUTE -> tier.requestsPerMinute();
                    case EMBEDDING_REQUESTS_PER_MINUTE -> refused.requests().limit();
                    case TOKENS_PER_MINUTE -> tier.tokensPerMinute();
                    case TOKENS_PER_DAY -> tier.tokensPerDay();
                    case GUEST_TOKENS_PER_DAY -> pool.access().guests().tokensPerDay();
                    case CONCURRENT_SESSIONS -> tier.concurrentSessions();
                };
        boolean shared = refused.limit() == Limit.GUEST_TOKENS_PER_DAY;
        return problem(
                "The limit of %d %s for %s is reached"
                        .formatted(
                                allowed,
                                refused.limit().label(),
                                shared
                                        ? "all guests and visitors together"
                                        : "tier '%s'".formatted(tier.name())),
                (int) Math.min(Integer.MAX_VALUE, refused.retryAfterMillis()),
                shared
                        ? askOperators(pool, "Members do not share it; ask the pool's operators")
                        : howToGetMore(pool, caller));
    }

    /**
     * The account runs as many requests as it may, and no more can wait.
     *
     * @param limit describes the concurrency limit
     */
    public static Problem accountQueueFull(
            GatewayPool pool, Caller caller, String limit, int retryMillis) {
        return problem(
                "The limit of %s is reached, and your account's queue is full".formatted(limit),
                retryMillis,
                howToGetMore(pool, caller));
    }

    private static Problem problem(String cause, int retryMillis, String advice) {
        return new Problem(
                Problem.Kind.RATE_LIMITED,
                "%s; try again in %s. %s".formatted(cause, SpokenTime.of(retryMillis), advice),
                "",
                retryMillis);
    }

    private static String howToGetMore(GatewayPool pool, Caller caller) {
        if (caller.isOperator()) {
            return "'sahkar policy' shows and changes the limits.";
        }
        if (caller.authenticated()) {
            return askOperators(pool, "For higher limits, ask the pool's operators");
        }
        if (!pool.access().openSignup()) {
            return askOperators(
                    pool, "An API key has its own limits; ask the pool's operators for one");
        }
        String scheme = pool.transport().tls().isPresent() ? "https://" : "http://";
        String url =
                pool.coordinators().stream()
                        .findFirst()
                        .map(address -> scheme + address)
                        .orElse("URL");
        return "A free API key has its own limits; get one on the pool's page, or with 'sahkar join %s'."
                .formatted(url);
    }

    private static String askOperators(GatewayPool pool, String advice) {
        String contact = pool.access().profile().contact();
        return contact.isEmpty() ? advice + "." : advice + ": " + contact;
    }
}
