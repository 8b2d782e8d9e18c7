package coop.sahkar.coordinator.limits;

import coop.sahkar.governance.Tier;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;
import org.jspecify.annotations.Nullable;

/** The rate limit counters of one account. Not thread-safe. */
final class AccountWindow {
    /** A reservation that is not settled within this time is presumed lost with its coordinator. */
    static final long RESERVATION_TTL_MILLIS = 15 * 60_000;

    /** The retry delay for a request that exceeds the account's concurrency limit. */
    private static final long SESSION_RETRY_MILLIS = 1_000;

    /**
     * Embedding requests have their own window, this many times as large as the tier's, because
     * clients send one request per chunk of a document.
     */
    private static final int EMBEDDING_REQUEST_FACTOR = 10;

    /** How many expired reservations are remembered, in case their generations are only slow. */
    private static final int MAX_OVERDUE = 64;

    private record Reservation(QuotaRequest request, long tokens, long atMillis) {
        long expiryMillis() {
            return atMillis
                    + (request.slot() ? QuotaRequest.SLOT_LEASE_MILLIS : RESERVATION_TTL_MILLIS);
        }
    }

    private final SlidingWindow requests = new SlidingWindow();
    private final SlidingWindow embeddingRequests = new SlidingWindow();
    private final SlidingWindow tokens = new SlidingWindow();
    private final Map<String, Reservation> reservations = new LinkedHashMap<>();

    /** Today's expired reservations, oldest first; their tokens still count. */
    private final SequencedMap<String, Reservation> overdue = new LinkedHashMap<>();

    /** The sum over the reservations, of which the guests' shared window has thousands. */
    private long reservedTokens;

    /** No reservation expires before this time. */
    private long nextExpiryMillis = Long.MAX_VALUE;

    private long day;
    private long dayTokens;

    AccountWindow(ClockReading now) {
        this.day = now.day();
    }

    /**
     * Raises today's token count to at least the persisted value, which an earlier leader may have
     * written. That value excludes reserved tokens.
     */
    void raiseDayUsageTo(long tokens, ClockReading now) {
        expire(now);
        dayTokens = Math.max(dayTokens, tokens + reservedTokens);
    }

    /** Reserves the request's quota against all limits, or nothing if any limit is exceeded. */
    LimitDecision acquire(QuotaRequest request, Tier tier, ClockReading now) {
        expire(now);
        if (request.slot()) {
            return acquireSlot(request, tier, now);
        }
        if (reservations.containsKey(request.id())) { // A retry, for example after a lost reply.
            return new LimitDecision.Granted(requestBudget(request, tier, now), tokens(tier, now));
        }
        Limit limit =
                request.workload() == Workload.EMBEDDING
                        ? Limit.EMBEDDING_REQUESTS_PER_MINUTE
                        : Limit.REQUESTS_PER_MINUTE;
        long wait = waitMillis(requestWindow(request), 1, requestLimit(request, tier), now);
        long tokenWait = waitMillis(tokens, request.tokens(), tier.tokensPerMinute(), now);
        if (tokenWait > wait) {
            limit = Limit.TOKENS_PER_MINUTE;
            wait = tokenWait;
        }
        wait = request.countsPerMinute() ? wait : 0;
        if (exceedsConcurrency(request, tier) && wait < SESSION_RETRY_MILLIS) {
            limit = Limit.CONCURRENT_SESSIONS;
            wait = SESSION_RETRY_MILLIS;
        }
        if (exceedsDailyTokens(request, tier.tokensPerDay()) && wait < now.millisToMidnight()) {
            limit = Limit.TOKENS_PER_DAY;
            wait = now.millisToMidnight();
        }
        if (wait > 0) {
            return new LimitDecision.Refused(
                    limit, wait, requestBudget(request, tier, now), tokens(tier, now));
        }
        recordGrant(request, now);
        return new LimitDecision.Granted(requestBudget(request, tier, now), tokens(tier, now));
    }

    /**
     * Grants or renews a slot. The daily limit is checked again, because earlier requests may have
     * used more than their estimates while this one waited.
     */
    private LimitDecision acquireSlot(QuotaRequest request, Tier tier, ClockReading now) {
        if (!reservations.containsKey(request.id())) {
            if (tier.tokensPerDay() > 0 && tokensToday(now) >= tier.tokensPerDay()) {
                return new LimitDecision.Refused(
                        Limit.TOKENS_PER_DAY, now.millisToMidnight(), Budget.NONE, Budget.NONE);
            }
            if (exceedsConcurrency(request, tier) && !isOnlyInteractiveSlot(request)) {
                return new LimitDecision.Refused(
                        Limit.CONCURRENT_SESSIONS, SESSION_RETRY_MILLIS, Budget.NONE, Budget.NONE);
            }
        }
        recordGrant(request, now);
        return new LimitDecision.Granted(Budget.NONE, Budget.NONE);
    }

    /** While a batch holds all of an account's slots, one chat may run beyond the limit. */
    private boolean isOnlyInteractiveSlot(QuotaRequest request) {
        return request.workload() == Workload.INTERACTIVE
                && reservations.values().stream()
                        .map(Reservation::request)
                        .noneMatch(held -> held.slot() && held.workload() == Workload.INTERACTIVE);
    }

    /** Counts a granted request without checking limits, such as one that the leader granted. */
    void recordGrant(QuotaRequest request, ClockReading now) {
        expire(now);
        if (!request.slot() && !request.extension() && request.countsPerMinute()) {
            requestWindow(request).add(1, now.millis());
        }
        long added = unreservedTokens(request);
        tokens.add(request.countsPerMinute() ? added : 0, now.millis());
        dayTokens += added;
        Reservation reservation =
                new Reservation(request, heldTokens(request.id()) + added, now.millis());
        release(request.id());
        overdue.remove(request.id());
        reservations.put(request.id(), reservation);
        reservedTokens += reservation.tokens();
        nextExpiryMillis = Math.min(nextExpiryMillis, reservation.expiryMillis());
    }

    /**
     * Returns how many of an extension's tokens do not fit a daily limit, of which 0 is unlimited.
     */
    long excessTokens(QuotaRequest extension, long limit, ClockReading now) {
        expire(now);
        long added = unreservedTokens(extension);
        return limit == 0 ? 0 : Math.clamp(dayTokens + added - limit, 0, added);
    }

    private long unreservedTokens(QuotaRequest request) {
        return Math.max(0, request.tokens() - heldTokens(request.id()));
    }

    private long heldTokens(String requestId) {
        Reservation held = reservations.getOrDefault(requestId, overdue.get(requestId));
        return held == null ? 0 : held.tokens();
    }

    /** Replaces the reserved amount with the actual usage. */
    void settle(Settlement settlement, ClockReading now) {
        expire(now);
        Reservation reservation = release(settlement.id());
        if (reservation == null) {
            reservation = overdue.remove(settlement.id());
        }
        if (reservation != null && reservation.request().slot()) {
            return;
        }
        long reserved = reservation == null ? 0 : reservation.tokens();
        long delta = settlement.tokens() - reserved;
        dayTokens = Math.max(0, dayTokens + delta);
        if (reservation != null && !reservation.request().countsPerMinute()) {
            return;
        }
        if (delta > 0) {
            tokens.add(delta, now.millis());
        } else if (reservation != null) {
            tokens.refund(-delta, reservation.atMillis(), now.millis());
        }
        if (reservation != null && !settlement.countsAsRequest()) {
            requestWindow(reservation.request()).refund(1, reservation.atMillis(), now.millis());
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
        return requests.used(now.millis()) + embeddingRequests.used(now.millis());
    }

    long tokensThisMinute(ClockReading now) {
        return tokens.used(now.millis());
    }

    /** Returns today's tokens, excluding those reserved for generations in progress. */
    long tokensToday(ClockReading now) {
        expire(now);
        return Math.max(0, dayTokens - reservedTokens);
    }

    /** True if there is no usage to remember, so that the window can be evicted. */
    boolean isIdle(ClockReading now) {
        expire(now);
        return reservations.isEmpty()
                && dayTokens == 0
                && requestsThisMinute(now) == 0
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

    /** True if the request is reserved already. */
    boolean holds(String requestId) {
        return reservations.containsKey(requestId);
    }

    /** True if the request does not fit a daily limit, of which 0 is unlimited. */
    boolean exceedsDailyTokens(QuotaRequest request, long limit) {
        return limit > 0 && dayTokens > limit - Math.min(request.tokens(), limit);
    }

    private boolean exceedsConcurrency(QuotaRequest request, Tier tier) {
        int limit = tier.concurrentSessions();
        int running = reservations.values().stream().mapToInt(r -> r.request().sessions()).sum();
        return limit > 0
                && request.sessions() > 0
                && running > limit - Math.min(request.sessions(), limit);
    }

    private SlidingWindow requestWindow(QuotaRequest request) {
        return request.workload() == Workload.EMBEDDING ? embeddingRequests : requests;
    }

    private static long requestLimit(QuotaRequest request, Tier tier) {
        long factor = request.workload() == Workload.EMBEDDING ? EMBEDDING_REQUEST_FACTOR : 1;
        return factor * tier.requestsPerMinute();
    }

    private Budget requestBudget(QuotaRequest request, Tier tier, ClockReading now) {
        return budget(requestWindow(request), requestLimit(request, tier), now);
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

    private @Nullable Reservation release(String requestId) {
        Reservation reservation = reservations.remove(requestId);
        reservedTokens -= reservation == null ? 0 : reservation.tokens();
        return reservation;
    }

    private void expire(ClockReading now) {
        if (now.day() > day) { // Setting the clock back does not start a new day.
            day = now.day();
            dayTokens = reservedTokens;
            overdue.clear();
        }
        if (now.millis() < nextExpiryMillis) {
            return;
        }
        nextExpiryMillis = Long.MAX_VALUE;
        for (Reservation reservation : List.copyOf(reservations.values())) {
            if (now.millis() < reservation.expiryMillis()) {
                nextExpiryMillis = Math.min(nextExpiryMillis, reservation.expiryMillis());
                continue;
            }
            release(reservation.request().id());
            if (!reservation.request().slot()) {
                overdue.put(reservation.request().id(), reservation);
            }
        }
        while (overdue.size() > MAX_OVERDUE) {
            overdue.pollFirstEntry();
        }
    }
}
