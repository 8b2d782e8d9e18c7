package coop.sahkar.coordinator.limits;

import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.DailyUsage;
import coop.sahkar.governance.Role;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * The daily tokens that all guests and visitors share. A new leader starts from the sum of the
 * guests' persisted usage; visitors' usage is not persisted. Not thread-safe.
 */
final class GuestCeiling {
    private @Nullable AccountWindow window;
    private DailyUsage summed = DailyUsage.NONE;
    private long persistedTokens;

    /** True for the account of a guest, or the address of a visitor. */
    private static boolean covers(AccountRegistry accounts, String accountId) {
        Account account = accounts.accounts().get(accountId);
        return account == null ? !accountId.equals(Actor.HOST) : account.role() == Role.GUEST;
    }

    /** True if a new request does not fit below the ceiling. */
    boolean refuses(QuotaRequest request, AccountRegistry accounts, ClockReading now) {
        if (!counts(request, accounts)) {
            return false;
        }
        AccountWindow shared = window(accounts, now);
        return !shared.holds(request.id())
                && shared.exceedsDailyTokens(request, accounts.access().guests().tokensPerDay());
    }

    /** Returns how many of an extension's tokens do not fit below the ceiling. */
    long excessTokens(QuotaRequest extension, AccountRegistry accounts, ClockReading now) {
        long ceiling = accounts.access().guests().tokensPerDay();
        return counts(extension, accounts)
                ? window(accounts, now).excessTokens(extension, ceiling, now)
                : 0;
    }

    void recordGrant(QuotaRequest request, AccountRegistry accounts, ClockReading now) {
        if (counts(request, accounts)) {
            window(accounts, now).recordGrant(request, now);
        }
    }

    /** A guest who became a member meanwhile still frees the reservation. */
    void settle(Settlement settlement, AccountRegistry accounts, ClockReading now) {
        if (covers(accounts, settlement.account())
                || (window != null && window.holds(settlement.id()))) {
            window(accounts, now).settle(settlement, now);
        }
    }

    private static boolean counts(QuotaRequest request, AccountRegistry accounts) {
        return !request.slot() && covers(accounts, request.account());
    }

    @SuppressWarnings("ReferenceEquality")
    private AccountWindow window(AccountRegistry accounts, ClockReading now) {
        if (window == null) {
            window = new AccountWindow(now);
        }
        if (summed != accounts.dayUsage()) {
            summed = accounts.dayUsage();
            persistedTokens =
                    summed.tokens().entrySet().stream()
                            .filter(usage -> covers(accounts, usage.getKey()))
                            .mapToLong(Map.Entry::getValue)
                            .sum();
        }
        window.raiseDayUsageTo(summed.day() == now.day() ? persistedTokens : 0, now);
        return window;
    }
}
