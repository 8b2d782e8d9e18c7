package coop.sahkar.coordinator.limits;

import coop.sahkar.governance.Tier;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.function.ToLongFunction;

/** The rate limit counters of all accounts, in a bounded LRU map. Not thread-safe. */
final class AccountWindows {
    /** Beyond this size, the least recently used account is evicted. */
    static final int MAX_ACCOUNTS = 16_384;

    /** The maximum number of entries checked for eviction on each insertion. */
    private static final int MAX_SWEEP = 4;

    private final Map<String, AccountWindow> windows = new LinkedHashMap<>(16, 0.75f, true);

    /**
     * Reserves the request's quota against all limits, or nothing if any limit is exceeded.
     *
     * @param persistedDayTokens returns an account's persisted token usage for today
     */
    LimitDecision acquire(
            QuotaRequest request,
            Tier tier,
            ClockReading now,
            ToLongFunction<String> persistedDayTokens) {
        return windowFor(request.account(), now, persistedDayTokens).acquire(request, tier, now);
    }

    /** Returns how many of an extension's tokens exceed the tier's daily limit. */
    long excessTokens(
            QuotaRequest extension,
            Tier tier,
            ClockReading now,
            ToLongFunction<String> persistedDayTokens) {
        return windowFor(extension.account(), now, persistedDayTokens)
                .excessTokens(extension, tier.tokensPerDay(), now);
    }

    /** Counts a granted request without checking limits. */
    void recordGrant(
            QuotaRequest request, ClockReading now, ToLongFunction<String> persistedDayTokens) {
        windowFor(request.account(), now, persistedDayTokens).recordGrant(request, now);
    }

    /** Replaces the reserved amount with the actual usage. */
    void settle(
            Settlement settlement, ClockReading now, ToLongFunction<String> persistedDayTokens) {
        windowFor(settlement.account(), now, persistedDayTokens).settle(settlement, now);
    }

    /** Returns the windows of all tracked accounts, by account id. */
    Map<String, AccountWindow> all() {
        return windows;
    }

    private AccountWindow windowFor(
            String account, ClockReading now, ToLongFunction<String> persistedDayTokens) {
        AccountWindow window = windows.get(account);
        if (window == null) {
            evict(now);
            window = new AccountWindow(now);
            windows.put(account, window);
        }
        window.raiseDayUsageTo(persistedDayTokens.applyAsLong(account), now);
        return window;
    }

    private void evict(ClockReading now) {
        Iterator<AccountWindow> eldest = windows.values().iterator();
        for (int i = 0; i < MAX_SWEEP && eldest.hasNext(); i++) {
            if (eldest.next().isIdle(now) || windows.size() >= MAX_ACCOUNTS) {
                eldest.remove();
            }
        }
    }
}
