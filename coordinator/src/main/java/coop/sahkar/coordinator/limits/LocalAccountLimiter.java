package coop.sahkar.coordinator.limits;

import coop.sahkar.coordinator.state.PoolView;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.DailyUsage;
import coop.sahkar.governance.Tier;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongSupplier;
import java.util.function.ToLongFunction;

/**
 * Enforces account limits from this coordinator's in-memory counters (soft state). Losing them, as
 * in a leader change, loses the last minute's counts and the daily usage that {@link
 * DailyUsageWriter} had not yet persisted. Thread-safe.
 */
public final class LocalAccountLimiter implements AccountLimiter {
    private final PoolView pool;
    private final LongSupplier monotonicMillis;
    private final LongSupplier unixMillis;
    private final AccountWindows windows = new AccountWindows();
    private final GuestCeiling guests = new GuestCeiling();

    /**
     * Creates a limiter with empty counters.
     *
     * @param pool provides the accounts and their tier limits
     * @param monotonicMillis a monotonic clock
     * @param unixMillis Unix time
     */
    public LocalAccountLimiter(
            PoolView pool, LongSupplier monotonicMillis, LongSupplier unixMillis) {
        this.pool = pool;
        this.monotonicMillis = monotonicMillis;
        this.unixMillis = unixMillis;
    }

    @Override
    public CompletableFuture<LimitDecision> acquire(QuotaRequest request) {
        return CompletableFuture.completedFuture(decide(request));
    }

    /** Synchronously reserves quota for a request, or refuses it. */
    public synchronized LimitDecision decide(QuotaRequest request) {
        ClockReading now = now();
        AccountRegistry accounts = pool.state().accounts();
        if (request.extension()) {
            return extend(request, accounts, now);
        }
        if (guests.refuses(request, accounts, now)) {
            return new LimitDecision.Refused(
                    Limit.GUEST_TOKENS_PER_DAY, now.millisToMidnight(), Budget.NONE, Budget.NONE);
        }
        LimitDecision decision =
                windows.acquire(
                        request, accounts.tierOf(request.account()), now, persistedDayTokens(now));
        if (decision instanceof LimitDecision.Granted) {
            guests.recordGrant(request, accounts, now);
        }
        return decision;
    }

    private LimitDecision extend(QuotaRequest request, AccountRegistry accounts, ClockReading now) {
        Tier tier = accounts.tierOf(request.account());
        long denied =
                Math.max(
                        guests.excessTokens(request, accounts, now),
                        windows.excessTokens(request, tier, now, persistedDayTokens(now)));
        var granted = new LimitDecision.Granted(Budget.NONE, Budget.NONE, denied);
        recordGrant(request, granted);
        return granted;
    }

    @Override
    public synchronized void settle(Settlement settlement) {
        ClockReading now = now();
        windows.settle(settlement, now, persistedDayTokens(now));
        guests.settle(settlement, pool.state().accounts(), now);
    }

    /**
     * Counts a granted request. A follower counts what the leader granted, so that its own counts
     * are usable if the leader fails.
     */
    synchronized void recordGrant(QuotaRequest asked, LimitDecision.Granted granted) {
        QuotaRequest request =
                asked.extension()
                        ? asked.extendedTo(asked.tokens() - granted.deniedTokens())
                        : asked;
        ClockReading now = now();
        windows.recordGrant(request, now, persistedDayTokens(now));
        guests.recordGrant(request, pool.state().accounts(), now);
    }

    /**
     * Returns the usage of all accounts, also from before a restart, least recently active first.
     */
    public synchronized List<UsageSnapshot> usage() {
        ClockReading now = now();
        List<UsageSnapshot> usage = new ArrayList<>();
        var tracked = windows.all();
        DailyUsage saved = pool.state().accounts().dayUsage();
        saved.tokens()
                .forEach((account, tokens) -> {
                    if (saved.day() == now.day() && !tracked.containsKey(account)) {
                        usage.add(new UsageSnapshot(account, 0, 0, tokens, 0));
                    }
                });
        tracked.forEach((account, window) ->
                usage.add(
                        new UsageSnapshot(
                                account,
                                window.requestsThisMinute(now),
                                window.tokensThisMinute(now),
                                Math.max(window.tokensToday(now), saved.tokens(account, now.day())),
                                window.sessions(now))));
        return usage;
    }

    /** Returns the current epoch day (UTC). */
    long day() {
        return now().day();
    }

    private ToLongFunction<String> persistedDayTokens(ClockReading now) {
        return account -> pool.state().accounts().dayUsage().tokens(account, now.day());
    }

    private ClockReading now() {
        return new ClockReading(monotonicMillis.getAsLong(), unixMillis.getAsLong());
    }
}
