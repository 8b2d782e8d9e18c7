package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.JoinTokenRecord;
import coop.sahkar.coordinator.state.Membership;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.coordinator.state.command.Command.RecoverGuest;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.Invitation;
import coop.sahkar.governance.Role;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * State transitions for the recovery code from a guest's sign-up; a pure part of {@link
 * Transition}.
 */
final class RecoveryRules {
    private RecoveryRules() {}

    static RuleResult recover(PoolState state, RecoverGuest command) {
        Account account = state.accounts().accounts().get(command.accountId());
        if (account == null
                || (account.role() != Role.GUEST
                        && (command.oldHash().isEmpty() || !state.cluster().hasAccountSafety()))
                || !account.suspension().isEmpty()
                || !account.guest().recoveryHash().equals(command.oldHash())
                || !command.newHash().matches(AccountRules.HASH)) {
            return RuleResult.refuse(
                    state,
                    Reason.STALE,
                    "this account or its recovery code has just changed; try again");
        }
        PoolState renewed = withCode(state, account, command.newHash());
        RuleResult result =
                command.key()
                        .map(key -> replaceKeys(renewed, account, key))
                        .orElse(RuleResult.accept(renewed));
        return result.refusal() == null ? result : new RuleResult(state, result.refusal());
    }

    /** Replaces the hash of an account's code; an empty one ends the code. */
    static PoolState withCode(PoolState state, Account account, String hash) {
        return StateChange.withAccounts(
                state,
                state.accounts().with(account.withGuest(account.guest().withRecoveryHash(hash))));
    }

    private static RuleResult replaceKeys(PoolState state, Account account, ApiKey key) {
        boolean admitted = account.role() != Role.GUEST;
        Optional<Role> role = DeviceRules.roleAtSignIn(state, account);
        if (admitted && role.isEmpty()) {
            return DeviceRules.noLongerAMember(state);
        }
        long now = key.createdAtMillis();
        List<ApiKey> lost =
                state.accounts().keysOf(account.id()).stream()
                        .filter(ApiKey::isActive)
                        .filter(old ->
                                old.roleFor(account) == Role.GUEST || (admitted && old.isOwn()))
                        .map(old -> old.revoked(now))
                        .toList();
        AccountRegistry registry =
                GuestRules.markActive(
                        state.accounts().withKeys(lost),
                        List.of(account.id()),
                        GuestRules.day(now));
        PoolState next = StateChange.withAccounts(state, registry);
        return AccountRules.addKey(
                state.cluster().hasAccountSafety() ? endGrants(next, account.id(), now) : next,
                admitted ? key.withRole(role.orElseThrow()) : key);
    }

    /** Ends the join tokens, invitations and key replacement that a lost key may have created. */
    private static PoolState endGrants(PoolState state, String accountId, long nowMillis) {
        Membership members = state.members();
        SortedMap<String, JoinTokenRecord> tokens = new TreeMap<>(members.tokens());
        tokens.values().removeIf(token -> token.owner().equals(accountId));
        AccountRegistry registry = state.accounts();
        for (Invitation invitation : state.accounts().invitations().values()) {
            if (invitation.createdBy().equals(accountId)) {
                registry = registry.with(invitation.asRevoked());
            }
        }
        return SigningKeyRules.cancelReplacement(
                StateChange.withMembers(
                        StateChange.withAccounts(state, registry),
                        new Membership(
                                tokens, members.nodes(), members.revoked(), members.excluded())),
                accountId,
                new Actor(accountId, "", "", nowMillis));
    }
}
