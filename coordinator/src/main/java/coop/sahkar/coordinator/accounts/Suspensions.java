package coop.sahkar.coordinator.accounts;

import coop.sahkar.governance.Account;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.Moderation;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Optional;

/** What a caller reads who is refused by an operator's decision. */
final class Suspensions {
    private Suspensions() {}

    static String ofAccount(AccountRegistry registry, Account account) {
        return message(registry, "This account is suspended", account.suspension());
    }

    /** Returns the lockdown's message if it covers a guest who joined at this Unix time. */
    static Optional<String> ofLockdown(AccountRegistry registry, long joinedAtMillis) {
        Moderation.Lockdown lockdown = registry.moderation().lockdown();
        return lockdown.covers(joinedAtMillis)
                ? Optional.of(
                        message(
                                registry,
                                "The operators have paused the pool for visitors and new guests",
                                lockdown.reason()))
                : Optional.empty();
    }

    static String ofBlock(AccountRegistry registry, Moderation.AddressBlock block) {
        Instant end = Instant.ofEpochMilli(block.untilMillis()).truncatedTo(ChronoUnit.SECONDS);
        return message(
                registry,
                "Visitors and guests from your network are blocked until " + end,
                block.reason());
    }

    private static String message(AccountRegistry registry, String what, String reason) {
        String contact = registry.access().profile().contact();
        return "%s: %s. Questions go to the pool's operators%s."
                .formatted(
                        what,
                        reason.replaceFirst("\\.$", ""),
                        contact.isEmpty() ? "" : " (" + contact + ")");
    }
}
