package coop.sahkar.coordinator.limits;

import coop.sahkar.governance.Tier;
import java.util.LinkedHashMap;
import java.util.Map;

/** The rate limit counters of one account. Not thread-safe. */
final class AccountWindow {
    /** A reservation that is not settled within this time is presumed lost with its coordinator. */
    static final long RESERVATION_TTL_MILLIS = 15 * 60_000;

    /** The retry delay for a request that exceeds the account's concurrency limit. */
    private static final long SESSION_RETRY_MILLIS = 1_000;

    private record Reservation(QuotaRequest request, long tokens, long atMillis) {}

    private final SlidingWindow requests = new SlidingWindow();
    private final SlidingWindow tokens = new SlidingWindow();
    private final Map<String, Reservation> reservations = new LinkedHashMap<>();
    private long day;
    private long dayTokens;

    AccountWindow(ClockReading now) {
        this.day = now.day();
    }

    /**
     * Raises today's token count to at least the persisted value, which an earlier leader may have
     * written.
     */
    void raiseDayUsageTo(long tokens, ClockReading now) {
        expire(now);
        dayTokens = Math.max(dayTokens, tokens);
    }

    /** Reserves the request's quota against all limits, or nothing if any limit is exceeded. */
    LimitDecision acquire(QuotaRequest request, Tier tier, ClockReading now) {
        expire(now);
        if (reservations.containsKey(request.id())) { // A retry, for example after a lost reply.
            return new LimitDecision.Granted(requestBudget(tier, now), tokens(tier, now));
        }
        Limit limit = Limit.REQUESTS_PER_MINUTE;
        long wait = waitMillis(requests, 1, tier.requestsPerMinute(), now);
        long tokenWait = waitMillis(tokens, request.tokens(), tier.tokensPerMinute(), now);
        if (tokenWait > wait) {
            limit = Limit.TOKENS_PER_MINUTE;
            wait = tokenWait;
        }
        if (exceedsConcurrency(request, tier) && wait < SESSION_RETRY_MILLIS) {
            limit = Limit.CONCURRENT_SESSIONS;
            wait = SESSION_RETRY_MILLIS;
        }
        if (exceedsDailyTokens(request, tier) && wait < now.millisToMidnight()) {
            limit = Limit.TOKENS_PER_DAY;
            wait = now.millisToMidnight();
        }
        if (wait > 0) {
            return new LimitDecision.Refused(
                    limit, wait, requestBudget(tier, now), tokens(tier, now));
        }
        recordGrant(request, now);
        return new LimitDecision.Granted(requestBudget(tier, now), tokens(tier, now));
    }

    /** Counts a granted request without checking limits, such as one that the leader granted. */
    void recordGrant(QuotaRequest request, ClockReading now) {
        expire(now);
        requests.add(1, now.millis());
        tokens.add(request.tokens(), now.millis());
        dayTokens += request.tokens();
        reservations.put(request.id(), new Reservation(request, request.tokens(), now.millis()));
    }

    /** Replaces the reserved amount with the actual usage. */
    void settle(Settlement settlement, ClockReading now) {
        expire(now);
        Reservation reservation = reservations.remove(settlement.id());
        long reserved = reservation == null ? 0 : reservation.tokens();
        long delta = settlement.tokens() - reserved;
        dayTokens = Math.max(0, dayTokens + delta);
        if (delta > 0) {
            tokens.add(delta, now.millis());
        } else if (reservation != null) {
            tokens.refund(-delta, reservation.atMillis(), now.millis());
        }
        if (reservation != null && !settlement.countsAsRequest()) {
            requests.refund(1, reservation.atMillis(), now.millis());
        } else if (reservation == null
                && settlement
                        .countsAsRequest()) { // Another coordinator admitted the request locally.
            requests.add(1, now.millis());
        }
    }

    /** Returns the number of generations in progress. */
    int sessions(ClockReading now) {
        expire(now);
        return reservations.values().stream().mapToInt(r -> r.request().sessions()).sum();
    }

    long requestsThisMinute(ClockReading now) {
        return requests.used(now.millis());
    }

    long tokensThisMinute(ClockReading now) {
        return tokens.used(now.millis());
    }

    /** Returns today's tokens, excluding those reserved for generations in progress. */
    long tokensToday(ClockReading now) {
        expire(now);
        return Math.max(0, dayTokens - reservedTokens());
    }

    /** True if there is no usage to remember, so that the window can be evicted. */
    boolean isIdle(ClockReading now) {
        expire(now);
        return reservations.isEmpty()
                && dayTokens == 0
                && requests.used(now.millis()) == 0
                && tokens.used(now.millis()) == 0;
    }

    /**
     * Returns the wait until the amount fits. An amount above the limit itself is granted once the
     * window is empty.
     */
    private static long waitMillis(
            SlidingWindow window, long requested, long limit, ClockReading now) {
        return limit == 0
                ? 0
                : window.millisUntilAtMost(limit - Math.min(requested, limit), now.millis());
    }

    private boolean exceedsDailyTokens(QuotaRequest request, Tier tier) {
        long limit = tier.tokensPerDay();
        return limit > 0 && dayTokens > limit - Math.min(request.tokens(), limit);
    }

    private boolean exceedsConcurrency(QuotaRequest request, Tier tier) {
        int limit = tier.concurrentSessions();
        int running = reservations.values().stream().mapToInt(r -> r.request().sessions()).sum();
        return limit > 0
                && request.sessions() > 0
                && running > limit - Math.min(request.sessions(), limit);
    }

    private Budget requestBudget(Tier tier, ClockReading now) {
        return budget(requests, tier.requestsPerMinute(), now);
    }

    private Budget tokens(Tier tier, ClockReading now) {
        Budget minuteBudget = budget(tokens, tier.tokensPerMinute(), now);
        if (tier.tokensPerDay() == 0) {
            return minuteBudget;
        }
        long remaining = Math.max(0, tier.tokensPerDay() - dayTokens);
        return minuteBudget.isLimited() && minuteBudget.remaining() <= remaining
                ? minuteBudget
                : new Budget(tier.tokensPerDay(), remaining, now.millisToMidnight());
    }

    private static Budget budget(SlidingWindow window, long limit, ClockReading now) {
        if (limit == 0) {
            return Budget.NONE;
        }
        long remaining = Math.max(0, limit - window.used(now.millis()));
        return new Budget(limit, remaining, window.millisUntilAtMost(0, now.millis()));
    }

    private long reservedTokens() {
        return reservations.values().stream().mapToLong(Reservation::tokens).sum();
    }

    private void expire(ClockReading now) {
        if (now.day() > day) { // Setting the clock back does not start a new day.
            day = now.day();
            dayTokens = reservedTokens();
        }
        reservations.values().removeIf(r -> now.millis() - r.atMillis() >= RESERVATION_TTL_MILLIS);
    }
}
