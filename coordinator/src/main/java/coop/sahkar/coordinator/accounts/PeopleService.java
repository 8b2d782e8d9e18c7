package coop.sahkar.coordinator.accounts;

import coop.sahkar.coordinator.accounts.AccountService.Reason;
import coop.sahkar.coordinator.accounts.AccountService.RefusedException;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.ManageAccounts;
import coop.sahkar.coordinator.state.command.Command.ManageAccounts.Kind;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.AccountRegistry;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * Changes the tiers of accounts, and suspends, admits and deletes them. Throws and blocks like
 * {@link AccountService}.
 */
public final class PeopleService extends AdminServiceBase {
    /** Larger groups are selected by their invitation or their age. */
    public static final int MAX_NAMES = 1000;

    /** The accounts that an action applies to. */
    public sealed interface Selection {
        /** Accounts by name or id. */
        record Named(List<String> names) implements Selection {}

        /** The accounts that an invitation has created. */
        record Invited(String invitationId) implements Selection {}

        /** The guests who signed up at or after a Unix time. */
        record GuestsSince(long millis) implements Selection {}
    }

    public PeopleService(AccountService accounts) {
        super(accounts.log, accounts.random, accounts.unixMillis);
    }

    /** Moves accounts to a tier, and returns them. */
    public List<Account> changeTier(Caller caller, Selection.Named selection, String tier) {
        if (tier.isBlank()) {
            throw new RefusedException(
                    Reason.INVALID, "Name the tier; 'sahkar policy' lists them.");
        }
        List<Account> accounts = select(log.latest(), selection);
        for (Account account : accounts) {
            act(
                    caller,
                    new Command.ChangeAccount(
                            account.id(),
                            account.name(),
                            Optional.empty(),
                            tier.strip(),
                            unixMillis.getAsLong()));
        }
        return accounts;
    }

    /**
     * Applies an action to all selected accounts or to none, and returns them. Suspending or
     * deleting the accounts of an invitation revokes it first.
     *
     * @param reason for a suspension, what the accounts' holders read
     * @param block how long the networks that they signed up from are blocked; zero for no block
     */
    public List<Account> manage(
            Caller caller, Kind action, Selection selection, String reason, Duration block) {
        boolean removes = action == Kind.SUSPEND || action == Kind.DELETE;
        String text = ModerationService.oneLine(reason);
        if (action == Kind.SUSPEND && text.isEmpty()) {
            throw new RefusedException(
                    Reason.INVALID,
                    "Give a reason for the suspension, which those affected will read.");
        }
        if (!removes && !block.isZero()) {
            throw new RefusedException(
                    Reason.INVALID, "Only a suspension or a deletion blocks addresses.");
        }
        if (removes
                && selection instanceof Selection.Invited(String id)
                && log.latest().accounts().findInvitation(id).isPresent()) {
            act(caller, new Command.RevokeInvitation(id));
        }
        List<Account> accounts = select(log.latest(), selection);
        long now = unixMillis.getAsLong();
        if (!accounts.isEmpty()) {
            act(
                    caller,
                    new ManageAccounts(
                            action,
                            accounts.stream().map(Account::id).toList(),
                            text,
                            block.isZero() ? 0 : now + block.toMillis(),
                            now));
        }
        return accounts;
    }

    /** Deletes the caller's own account. */
    public void deleteOwn(Caller caller) {
        if (!caller.isGuest() || !caller.hasOwnKey()) {
            throw new RefusedException(
                    Reason.FORBIDDEN,
                    "Only a guest's own API key deletes an account; a member's name and votes are part of the public record.");
        }
        act(
                caller,
                new ManageAccounts(
                        Kind.DELETE, List.of(caller.account()), "", 0, unixMillis.getAsLong()));
    }

    private static List<Account> select(PoolState state, Selection selection) {
        return switch (selection) {
            case Selection.Named(var names) -> named(state.accounts(), names);
            case Selection.Invited(String id) -> invited(state.accounts(), id);
            case Selection.GuestsSince(long millis) ->
                    state.guests().stream()
                            .filter(guest -> guest.createdAtMillis() >= millis)
                            .toList();
        };
    }

    private static List<Account> named(AccountRegistry registry, List<String> names) {
        if (names.isEmpty() || names.size() > MAX_NAMES) {
            throw new RefusedException(
                    Reason.INVALID, "Name 1 to %d accounts.".formatted(MAX_NAMES));
        }
        return names.stream()
                .map(String::strip)
                .map(name ->
                        registry.findByRecordName(name)
                                .or(() -> registry.findByName(AccountNames.normalize(name)))
                                .orElseThrow(() -> unknown(name)))
                .distinct()
                .toList();
    }

    private static RefusedException unknown(String name) {
        return new RefusedException(
                Reason.INVALID,
                "No account is called %s; 'sahkar people' lists them."
                        .formatted(name.matches(Account.NAME_REGEX) ? name : "that"));
    }

    private static List<Account> invited(AccountRegistry registry, String id) {
        List<Account> accounts =
                registry.accounts().values().stream()
                        .filter(account ->
                                !id.isEmpty() && account.guest().invitationId().equals(id))
                        .toList();
        if (accounts.isEmpty() && registry.findInvitation(id).isEmpty()) {
            throw new RefusedException(
                    Reason.INVALID,
                    "There is no such invitation; 'sahkar invite list' shows the ids.");
        }
        return accounts;
    }
}
