package coop.sahkar.coordinator.accounts;

import coop.sahkar.governance.Account;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.Moderation;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Optional;

/** What a caller reads who is refused by an operator's decision. */
public final class Suspensions {
    private Suspensions() {}

    static String ofAccount(AccountRegistry registry, Account account) {
        return message(registry, "This account is suspended", account.suspension());
    }

    /** Returns what a suspended account's worker reads, without a final period. */
    public static String ofMachine(String reason) {
        return "this machine's account is suspended: %s. Only the pool's operators or a vote can reinstate it"
                .formatted(withoutPeriod(reason));
    }

    /** Returns the notice for a worker that the lockdown covers. */
    public static String ofLockedOutMachine(AccountRegistry registry) {
        return message(
                registry,
                "This machine gets no work until the lockdown ends",
                registry.moderation().lockdown().reason());
    }

    /** Returns the lockdown's message if it covers a guest who joined at this Unix time. */
    static Optional<String> ofLockdown(AccountRegistry registry, long joinedAtMillis) {
        Moderation.Lockdown lockdown = registry.moderation().lockdown();
        return lockdown.covers(joinedAtMillis)
                ? Optional.of(
                        message(
                                registry,
                                "The operators have paused the pool for visitors and "
                                        + (lockdown.sinceMillis() == 0 ? "guests" : "new guests"),
                                lockdown.reason()))
                : Optional.empty();
    }

    static String ofBlock(AccountRegistry registry, Moderation.AddressBlock block) {
        Instant end = Instant.ofEpochMilli(block.untilMillis()).truncatedTo(ChronoUnit.SECONDS);
        return message(
                registry,
                "Visitors and new guests from your network are blocked until " + end,
                block.reason());
    }

    private static String message(AccountRegistry registry, String what, String reason) {
        String contact = registry.access().profile().contact();
        return "%s: %s. Questions go to the pool's operators%s."
                .formatted(
                        what,
                        withoutPeriod(reason),
                        contact.isEmpty() ? "" : " (" + withoutPeriod(contact) + ")");
    }

    private static String withoutPeriod(String text) {
        return text.replaceFirst("\\.$", "");
    }
}
