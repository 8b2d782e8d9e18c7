package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.coordinator.state.command.Command.ManageAccounts;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.Moderation.AddressBlock;
import coop.sahkar.governance.Role;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * State transitions that suspend, reinstate, admit and delete accounts; a pure part of {@link
 * Transition}.
 */
final class PeopleRules {
    // Others may share a network, so they do not read what the account's holder was told.
    private static final String AFTER_SANCTION =
            "an account that signed up from it was suspended or deleted";

    /** The reason of a block that no reinstatement lifts. */
    static final String AFTER_DELETION = "an account that signed up from it was deleted";

    private PeopleRules() {}

    static RuleResult manage(PoolState state, ManageAccounts command) {
        List<Account> accounts =
                command.accountIds().stream()
                        .distinct()
                        .flatMap(id -> Stream.ofNullable(state.accounts().accounts().get(id)))
                        .toList();
        if (accounts.isEmpty() || accounts.size() < command.accountIds().size()) {
            return RuleResult.refuse(
                    state, Reason.STALE, "one of these accounts no longer exists; try again");
        }
        RuleResult result =
                switch (command.action()) {
                    case SUSPEND -> suspend(state, accounts, command.reason());
                    case REINSTATE -> RuleResult.accept(reinstate(state, accounts));
                    case ADMIT -> admit(state, accounts);
                    case DELETE -> delete(state, accounts, command.atMillis());
                };
        return command.blockUntilMillis() == 0
                ? result
                : result.then(next -> blockNetworks(next, accounts, command));
    }

    /** An operator could otherwise lock out those who would recall them. */
    private static RuleResult suspend(PoolState state, List<Account> accounts, String reason) {
        Set<String> operators = state.accounts().operators();
        return accounts.stream()
                .filter(account -> operators.contains(account.id()))
                .findFirst()
                .map(operator ->
                        RuleResult.refuse(
                                state,
                                Reason.INVALID,
                                "%s is an operator; revoke their operator keys first, or propose to recall them"
                                        .formatted(operator.name())))
                .orElseGet(() ->
                        ModerationRules.requireReason(state, reason)
                                .then(next -> withSuspension(next, accounts, reason)));
    }

    /** Also lifts the blocks of their sign-up networks, unless another account has caused one. */
    static PoolState reinstate(PoolState before, List<Account> accounts) {
        PoolState state = withSuspension(before, accounts, "");
        for (Account account : accounts) {
            state = ReplayRules.reinstate(state, account);
        }
        Set<String> networks =
                accounts.stream()
                        .map(account -> account.guest().networkHash())
                        .collect(Collectors.toCollection(TreeSet::new));
        if (state.cluster().hasAccountSafety()) {
            state.accounts().accounts().values().stream()
                    .filter(other -> !other.suspension().isEmpty())
                    .forEach(other -> networks.remove(other.guest().networkHash()));
        }
        return ModerationRules.unblock(
                state,
                block -> networks.contains(block.hash()) && !block.reason().equals(AFTER_DELETION));
    }

    static PoolState withSuspension(PoolState state, List<Account> accounts, String reason) {
        return StateChange.withAccounts(
                state,
                state.accounts()
                        .withAccounts(
                                accounts.stream()
                                        .map(account -> account.withSuspension(reason))
                                        .toList()));
    }

    /** The vote follows the keys; see {@link ElectorateRules#followKeys}. */
    private static RuleResult admit(PoolState before, List<Account> accounts) {
        if (before.membersGovern()) {
            return RuleResult.refuse(
                    before,
                    Reason.INVALID,
                    "the members of this pool admit new ones; propose it with 'sahkar vote propose --reason TEXT --admit NAME'");
        }
        PoolState state = before;
        for (Account account : accounts) {
            if (!account.suspension().isEmpty()) {
                return RuleResult.refuse(
                        before,
                        Reason.INVALID,
                        "%s is suspended; reinstate the account first".formatted(account.name()));
            }
            if (state.accounts().keysOf(account.id()).stream()
                    .noneMatch(key ->
                            key.isActive() && key.isOwn() && key.roleFor(account) == Role.GUEST)) {
                return RuleResult.refuse(
                        before,
                        Reason.INVALID,
                        "%s is not a guest with an API key of their own".formatted(account.name()));
            }
            state = ElectorateRules.promote(state, account);
        }
        return RuleResult.accept(state);
    }

    private static RuleResult delete(PoolState state, List<Account> accounts, long atMillis) {
        Set<Account> guests = Set.copyOf(state.guests());
        return accounts.stream()
                .filter(account -> !guests.contains(account))
                .findFirst()
                .map(other ->
                        RuleResult.refuse(
                                state,
                                Reason.INVALID,
                                "%s is not a guest, and only guests' accounts can be deleted; suspend the account, or propose to expel its holder"
                                        .formatted(other.name())))
                .orElseGet(() -> RuleResult.accept(GuestRules.delete(state, accounts, atMillis)));
    }

    private static PoolState blockNetworks(
            PoolState state, List<Account> accounts, ManageAccounts command) {
        String reason =
                command.action() == ManageAccounts.Kind.DELETE && state.cluster().hasAccountSafety()
                        ? AFTER_DELETION
                        : AFTER_SANCTION;
        return ModerationRules.block(
                state,
                accounts.stream()
                        .map(account -> account.guest().networkHash())
                        .filter(hash -> !hash.isEmpty())
                        .map(hash ->
                                new AddressBlock(
                                        hash,
                                        0,
                                        "",
                                        reason,
                                        command.atMillis(),
                                        command.blockUntilMillis()))
                        .toList(),
                command.atMillis());
    }
}
