package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.coordinator.state.command.Command.Setting;
import coop.sahkar.coordinator.state.rules.RecordEntry.Action;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.Invitation;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.vote.Member;
import coop.sahkar.governance.vote.Motion;
import coop.sahkar.governance.vote.Proposal;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Predicate;

/**
 * Revokes what a former operator could still use: keys issued for others, key replacements and
 * invitations; a pure part of {@link Transition}.
 */
final class RecallRules {
    private RecallRules() {}

    /**
     * Completes an adopted proposal. If it removes the last operator, members may invite from then
     * on. Refusing it instead would let an operator escape a recall by removing the other
     * operators.
     */
    static PoolState afterVote(
            PoolState before, PoolState after, Proposal proposal, long atMillis) {
        if (!before.cluster().hasMemberRights()) {
            return after;
        }
        Actor vote = Actor.proposal(proposal.id(), atMillis);
        Motion.Kind kind = proposal.motion().kind();
        SortedSet<String> recalled = formerOperators(before, after);
        boolean tookRole = kind == Motion.Kind.RECALL || !recalled.isEmpty();
        if (kind == Motion.Kind.RECALL || kind == Motion.Kind.EXPEL) {
            recalled.add(
                    after.accounts().findByName(proposal.motion().subject()).orElseThrow().id());
        }
        PoolState state = after;
        do {
            state = demoteKeys(state, recalled);
        } while (recalled.addAll(formerOperators(after, state)));
        state = new ActionRecorder(after, state, vote).operators(state);
        if (tookRole && !state.accounts().hasOperator()) {
            state = letMembersInvite(state, vote);
        }
        for (String id : recalled) {
            // An account's first key stays valid unless its holder can recover another.
            Predicate<ApiKey> revocable =
                    key ->
                            key.allIssuers().contains(id)
                                    && (!key.isOwn()
                                            || canRecover(
                                                    after.governance().member(key.accountId())));
            state = revoke(state, id, revocable, atMillis);
        }
        return state;
    }

    /** Takes the operator role from the keys that any of these accounts may know. */
    private static PoolState demoteKeys(PoolState state, SortedSet<String> accountIds) {
        List<ApiKey> demoted =
                state.accounts().keys().values().stream()
                        .filter(key -> !Collections.disjoint(accountIds, key.allIssuers()))
                        .filter(key -> isOperatorKey(state, key))
                        .map(key -> key.withRole(Role.MEMBER))
                        .toList();
        return StateChange.withAccounts(state, state.accounts().withKeys(demoted));
    }

    private static PoolState letMembersInvite(PoolState before, Actor vote) {
        // Unused founder's links would work again in a pool without an operator.
        PoolState state =
                revokeInvitations(before, open -> open.createdBy().equals(Invitation.BY_FOUNDING));
        return state.accounts().access().membersInvite()
                ? state
                : MotionRules.changePolicy(
                                state, List.of(new Setting("members_invite", "on")), vote)
                        .state();
    }

    /**
     * Completes a command that revoked an account's last operator key. Operator keys and accounts'
     * first keys stay valid, so that an operator can hand over to a successor.
     */
    static PoolState afterCommand(PoolState before, PoolState after, long atMillis) {
        if (!before.cluster().hasMemberRights()) {
            return after;
        }
        PoolState state = after;
        for (String id : formerOperators(before, after)) {
            state =
                    revoke(
                            state,
                            id,
                            key -> key.issuedBy().equals(id) && !isOperatorKey(after, key),
                            atMillis);
        }
        return state;
    }

    /** Whether an account issued a key that a recall would revoke. */
    static boolean hasIssuedKeys(PoolState state, String accountId) {
        return state.cluster().hasMemberRights()
                && state.accounts().keys().values().stream()
                        .anyMatch(key -> key.isActive() && key.issuedBy().equals(accountId));
    }

    private static boolean canRecover(Member member) {
        return member.voting() && !member.devices().isEmpty();
    }

    /** Revokes the chosen keys, and a former operator's replacements and invitations. */
    private static PoolState revoke(
            PoolState before, String id, Predicate<ApiKey> chosen, long atMillis) {
        // The entries name no proposal, so a later vote can overturn each revocation.
        Actor actor =
                new Actor("", before.accounts().nameOf(id) + " is not an operator", "", atMillis);
        List<ApiKey> revoked =
                before.accounts().keys().values().stream()
                        .filter(chosen.and(ApiKey::isActive))
                        .map(key -> key.revoked(Math.max(1, actor.atMillis())))
                        .toList();
        PoolState state = StateChange.withAccounts(before, before.accounts().withKeys(revoked));
        // An invitation does not name the key that created it, so all later ones are revoked.
        SortedMap<String, Long> exposedSince = new TreeMap<>(Map.of(id, Long.MIN_VALUE));
        for (ApiKey key : revoked) {
            state = new ActionRecorder(before, state, actor).key(Action.REVOKE_KEY, key);
            exposedSince.merge(key.accountId(), key.createdAtMillis(), Math::min);
        }
        for (Map.Entry<String, Member> member : before.governance().members().entrySet()) {
            Optional<Member.Replacement> pending = member.getValue().replacement();
            if (pending.isPresent() && pending.get().issuers().contains(id)) {
                state = SigningKeyRules.cancelReplacement(state, member.getKey(), actor);
            }
        }
        return revokeInvitations(
                state,
                open ->
                        open.createdAtMillis()
                                >= exposedSince.getOrDefault(open.createdBy(), Long.MAX_VALUE));
    }

    private static PoolState revokeInvitations(PoolState state, Predicate<Invitation> chosen) {
        AccountRegistry registry = state.accounts();
        for (Invitation invitation : registry.invitations().values()) {
            if (invitation.usesLeft() > 0 && !invitation.revoked() && chosen.test(invitation)) {
                registry = registry.with(invitation.asRevoked());
            }
        }
        return StateChange.withAccounts(state, registry);
    }

    private static boolean isOperatorKey(PoolState state, ApiKey key) {
        Account account = Objects.requireNonNull(state.accounts().accounts().get(key.accountId()));
        return key.roleFor(account) == Role.OPERATOR;
    }

    private static SortedSet<String> formerOperators(PoolState before, PoolState after) {
        SortedSet<String> former = new TreeSet<>(before.accounts().operators());
        former.removeAll(after.accounts().operators());
        return former;
    }
}
