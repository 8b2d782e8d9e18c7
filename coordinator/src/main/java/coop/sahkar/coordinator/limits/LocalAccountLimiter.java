package coop.sahkar.coordinator.limits;

import coop.sahkar.coordinator.state.PoolView;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongSupplier;
import java.util.function.ToLongFunction;

/**
 * Limits as this coordinator counts them: soft state. Losing it, as when another leads from now on,
 * costs what was counted of the last minute, and of the day what {@link DailyUsageWriter} had not
 * written down. Thread-safe.
 */
public final class LocalAccountLimiter implements AccountLimiter {
    private final PoolView pool;
    private final LongSupplier monotonicMillis;
    private final LongSupplier unixMillis;
    private final AccountWindows windows = new AccountWindows();

    /**
     * @param pool has the accounts and the limits of their tiers
     * @param monotonicMillis a clock that nobody sets
     * @param unixMillis Unix time
     */
    public LocalAccountLimiter(
            PoolView pool, LongSupplier monotonicMillis, LongSupplier unixMillis) {
        this.pool = pool;
        this.monotonicMillis = monotonicMillis;
        this.unixMillis = unixMillis;
    }

    @Override
    public CompletableFuture<LimitDecision> take(QuotaRequest wish) {
        return CompletableFuture.completedFuture(decide(wish));
    }

    /** The same, at once. */
    public synchronized LimitDecision decide(QuotaRequest wish) {
        ClockReading now = now();
        return windows.take(wish, pool.state().accounts().tierOf(wish.account()), now, before(now));
    }

    @Override
    public synchronized void settle(Settlement end) {
        ClockReading now = now();
        windows.settle(end, now, before(now));
    }

    /** Counts what the leader has granted, so as to know it should it be lost. */
    synchronized void note(QuotaRequest wish) {
        ClockReading now = now();
        windows.note(wish, now, before(now));
    }

    /** What is remembered, the account heard of last at the end. */
    public synchronized List<UsageSnapshot> used() {
        ClockReading now = now();
        List<UsageSnapshot> used = new ArrayList<>();
        windows.all()
                .forEach((account, window) ->
                        used.add(
                                new UsageSnapshot(
                                        account,
                                        window.requestsThisMinute(now),
                                        window.tokensThisMinute(now),
                                        window.tokensToday(now),
                                        window.sessions(now))));
        return used;
    }

    /** Days since 1970, UTC. */
    long day() {
        return now().day();
    }

    private ToLongFunction<String> before(ClockReading now) {
        return account -> pool.state().accounts().dayUsage().tokens(account, now.day());
    }

    private ClockReading now() {
        return new ClockReading(monotonicMillis.getAsLong(), unixMillis.getAsLong());
    }
}
