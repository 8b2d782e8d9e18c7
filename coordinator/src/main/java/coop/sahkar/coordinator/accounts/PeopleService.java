package coop.sahkar.coordinator.accounts;

import coop.sahkar.coordinator.accounts.AccountService.Reason;
import coop.sahkar.coordinator.accounts.AccountService.RefusedException;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.ManageAccounts;
import coop.sahkar.coordinator.state.command.Command.ManageAccounts.Kind;
import coop.sahkar.governance.Account;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Changes the tiers of accounts, and suspends, admits and deletes them. Throws and blocks like
 * {@link AccountService}.
 */
public final class PeopleService extends AdminServiceBase {
    /** Larger groups are selected by a filter. It also limits a change of tiers. */
    public static final int MAX_NAMES = 1000;

    /** The accounts that an action applies to. */
    public sealed interface Selection {
        /** Accounts by name or id; the action is refused unless it is valid for each. */
        record Named(List<String> names) implements Selection {}

        /** The matching accounts to which the action applies. */
        record Matching(PeopleFilter filter) implements Selection {}
    }

    public PeopleService(AccountService accounts) {
        super(accounts.log, accounts.random, accounts.unixMillis);
    }

    /** Moves accounts to a tier, and returns them. */
    public List<Account> changeTier(Caller caller, Selection selection, String tier) {
        if (tier.isBlank()) {
            throw new RefusedException(
                    Reason.INVALID, "Name the tier; 'sahkar policy' lists them.");
        }
        List<Account> accounts = select(log.latest(), selection, Optional.empty());
        if (accounts.size() > MAX_NAMES) {
            throw new RefusedException(
                    Reason.INVALID,
                    "At most %d accounts change their tier at once, and %d are selected."
                            .formatted(MAX_NAMES, accounts.size()));
        }
        // What refuses one of these commands refuses the first that changes anything.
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
     * deleting the accounts of an invitation revokes it too.
     *
     * @param reason for a suspension, what the accounts' holders read
     * @param block how long the networks that they signed up from are blocked; zero for no block
     */
    public List<Account> manage(
            Caller caller, Kind action, Selection selection, String reason, Duration block) {
        String text = ModerationService.oneLine(reason);
        if (action == Kind.SUSPEND && text.isEmpty()) {
            throw new RefusedException(
                    Reason.INVALID,
                    "Give a reason for the suspension, which those affected will read.");
        }
        if (action != Kind.SUSPEND && action != Kind.DELETE && !block.isZero()) {
            throw new RefusedException(
                    Reason.INVALID, "Only a suspension or a deletion blocks addresses.");
        }
        PoolState state = log.latest();
        List<Account> accounts = select(state, selection, Optional.of(action));
        if (action == Kind.REINSTATE && selection instanceof Selection.Matching) {
            requireOneReason(accounts);
        }
        Function<List<Account>, List<Command>> commands =
                selected -> {
                    long now = unixMillis.getAsLong();
                    List<String> ids = selected.stream().map(Account::id).toList();
                    long blockUntil = block.isZero() ? 0 : now + block.toMillis();
                    return ids.isEmpty()
                            ? List.of()
                            : List.of(new ManageAccounts(action, ids, text, blockUntil, now));
                };
        if (selection instanceof Selection.Matching(var filter)
                && filter.revokesInvitation(action)
                && state.accounts().findInvitation(filter.invitation()).isPresent()) {
            Command revoke = new Command.RevokeInvitation(filter.invitation());
            rehearse(
                    caller,
                    Stream.concat(Stream.of(revoke), commands.apply(accounts).stream()).toList());
            act(caller, revoke);
            // The link admitted new accounts until now.
            accounts =
                    new PeopleDirectory(log.latest(), unixMillis.getAsLong())
                            .find(filter, Optional.of(action));
        }
        commands.apply(accounts).forEach(command -> act(caller, command));
        return accounts;
    }

    /** Ending the suspension of a group must not end one that an account has for itself. */
    private static void requireOneReason(List<Account> accounts) {
        List<Account> fewest =
                accounts.stream()
                        .collect(Collectors.groupingBy(Account::suspension))
                        .values()
                        .stream()
                        .min(Comparator.comparingInt(List::size))
                        .orElse(accounts);
        if (fewest.size() < accounts.size()) {
            throw new RefusedException(
                    Reason.INVALID,
                    "These accounts are suspended for different reasons, such as %s for \"%s\". Name the accounts, or make exceptions until one reason is left."
                            .formatted(fewest.getFirst().name(), fewest.getFirst().suspension()));
        }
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

    private List<Account> select(PoolState state, Selection selection, Optional<Kind> action) {
        PeopleDirectory directory = new PeopleDirectory(state, unixMillis.getAsLong());
        return switch (selection) {
            case Selection.Named(var names) -> {
                if (names.isEmpty() || names.size() > MAX_NAMES) {
                    throw new RefusedException(
                            Reason.INVALID, "Name 1 to %d accounts.".formatted(MAX_NAMES));
                }
                yield directory.named(names);
            }
            case Selection.Matching(var filter) -> {
                requireInvitation(state, filter.invitation());
                yield directory.find(filter, action);
            }
        };
    }

    /** An invitation that the pool has dropped is still known by its accounts. */
    private static void requireInvitation(PoolState state, String id) {
        if (!id.isEmpty()
                && state.accounts().findInvitation(id).isEmpty()
                && state.accounts().accounts().values().stream()
                        .noneMatch(account -> account.guest().invitationId().equals(id))) {
            throw new RefusedException(
                    Reason.INVALID,
                    "There is no such invitation; 'sahkar invite list' shows the ids.");
        }
    }
}
