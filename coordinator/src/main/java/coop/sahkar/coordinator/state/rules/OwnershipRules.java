package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.JoinTokenRecord;
import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.coordinator.state.command.Command.EnrolNode;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.Role;
import java.util.Comparator;
import java.util.Optional;
import java.util.SortedMap;

/** The limits on an account's machines and join tokens; a pure part of {@link Transition}. */
public final class OwnershipRules {
    /** The limit for members. Operators have none, and that of guests is a policy setting. */
    public static final int MAX_MACHINES_PER_MEMBER = 32;

    /** A further token replaces the account's oldest unused one. */
    public static final int MAX_TOKENS_PER_ACCOUNT = 8;

    private OwnershipRules() {}

    /** Returns why an account may not add another machine; empty if it may. */
    public static Optional<Refusal> checkCapacity(PoolState state, String accountId) {
        AccountRegistry registry = state.accounts();
        Account account = registry.accounts().get(accountId);
        if (account != null && !account.suspension().isEmpty()) {
            return Optional.of(
                    new Refusal(
                            Reason.INVALID, "this account is suspended: " + account.suspension()));
        }
        if (registry.hasActiveKey(accountId, Role.OPERATOR)) {
            return Optional.empty();
        }
        int limit =
                registry.hasActiveKey(accountId, Role.MEMBER)
                        ? MAX_MACHINES_PER_MEMBER
                        : registry.hasActiveKey(accountId, Role.GUEST)
                                ? registry.access().guestMachines()
                                : 0;
        return state.members().ownedBy(accountId).size() < limit
                ? Optional.empty()
                : Optional.of(
                        new Refusal(
                                Reason.INVALID,
                                "this account may have %s machines and can add no more; remove one first, or ask an operator"
                                        .formatted(limit)));
    }

    /** Returns why a node may not join the account of its token; empty if it may. */
    public static Optional<Refusal> checkEnrolment(PoolState state, EnrolNode enrol) {
        JoinTokenRecord token = state.members().tokens().get(enrol.tokenHash());
        NodeRecord existing = state.members().nodes().get(enrol.node().key());
        return token == null
                        || token.owner().isEmpty()
                        || (existing != null && existing.owner().equals(token.owner()))
                ? Optional.empty()
                : checkCapacity(state, token.owner());
    }

    /** Makes room for one more token of an account. */
    static void dropOldestToken(SortedMap<String, JoinTokenRecord> tokens, String accountId) {
        tokens.values().stream()
                .filter(token -> token.owner().equals(accountId))
                .sorted(Comparator.comparingLong(JoinTokenRecord::expiresAtMillis).reversed())
                .skip(MAX_TOKENS_PER_ACCOUNT - 1)
                .toList()
                .forEach(token -> tokens.remove(token.hash()));
    }
}
