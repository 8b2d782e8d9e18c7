package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.coordinator.state.rules.RecordEntry.EntryType;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.Governance;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.vote.Member;
import java.util.List;
import java.util.Optional;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.function.Predicate;

/**
 * State transitions that change who has a vote and who is an operator; a pure part of {@link
 * Transition}.
 */
public final class ElectorateRules {
    private ElectorateRules() {}

    /** Returns the ids of the accounts that hold a member's key but have no vote. */
    public static SortedSet<String> candidates(PoolState state) {
        SortedSet<String> candidates = new TreeSet<>();
        for (ApiKey key : state.accounts().keys().values()) {
            Member member = state.governance().member(key.accountId());
            if (!member.voting()
                    && (key.isOwn() || !member.devices().isEmpty())
                    && VoteRules.isMemberKey(state, key)) {
                candidates.add(key.accountId());
            }
        }
        return candidates;
    }

    /**
     * Until the members decide, the electorate follows the API keys: an account joins with a
     * member's key of its own, and leaves when it has neither such a key nor a signing key.
     */
    static PoolState followKeys(PoolState before, long atMillis) {
        if (before.membersGovern()) {
            return before;
        }
        PoolState state = before;
        Actor actor = Actor.system(atMillis);
        for (String id : candidates(before)) {
            state = setVoting(state, id, true, actor);
        }
        SortedSet<String> withKeys = VoteRules.keyHolders(before, Long.MAX_VALUE);
        for (String id : before.governance().voters()) {
            if (!withKeys.contains(id) && before.governance().member(id).devices().isEmpty()) {
                state = setVoting(state, id, false, actor);
            }
        }
        return state;
    }

    static RuleResult admit(PoolState before, List<String> names, Actor actor) {
        PoolState state = before;
        for (String name : names) {
            Account account = state.accounts().findByName(name).orElse(null);
            if (account == null) {
                return unknownAccount(before, name);
            }
            if (state.governance().member(account.id()).voting()) {
                continue;
            }
            state = promote(state, account);
            if (!candidates(state).contains(account.id())) {
                return RuleResult.refuse(
                        before,
                        Reason.INVALID,
                        "%s holds no personal API key of their own; send them an invitation"
                                .formatted(name));
            }
            state = setVoting(state, account.id(), true, actor);
        }
        return state.governance().members().equals(before.governance().members())
                ? RuleResult.refuse(before, Reason.INVALID, "everyone named has a vote already")
                : RuleResult.accept(state);
    }

    /** Makes a guest's own keys those of a member. */
    static PoolState promote(PoolState before, Account account) {
        PoolState state = changeRole(before, account, Role.GUEST, Role.MEMBER, ApiKey::isOwn);
        return account.role() == Role.GUEST && state.cluster().managesGuests()
                ? GuestRules.admit(state, account.id())
                : state;
    }

    /** Takes the member's vote, API keys and operator role. */
    static RuleResult expel(PoolState state, Account account, Actor actor) {
        if (!state.governance().member(account.id()).voting()) {
            return notAMember(state, account);
        }
        if (state.membersGovern()
                && state.governance().voters().size() <= PolicyRules.MIN_MEMBERS) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "the members cannot decide with fewer than %s; admit another first"
                            .formatted(PolicyRules.MIN_MEMBERS));
        }
        PoolState next = demote(state, account);
        AccountRegistry registry = next.accounts();
        for (ApiKey key : registry.keysOf(account.id())) {
            registry =
                    key.isActive()
                            ? registry.with(key.revoked(Math.max(1, actor.atMillis())))
                            : registry;
        }
        return RuleResult.accept(
                setVoting(StateChange.withAccounts(next, registry), account.id(), false, actor));
    }

    static RuleResult appoint(PoolState state, Account account) {
        if (!state.governance().member(account.id()).voting()) {
            return notAMember(state, account);
        }
        if (state.accounts().operators().contains(account.id())) {
            return RuleResult.refuse(
                    state, Reason.INVALID, "%s is an operator already".formatted(account.name()));
        }
        PoolState next = changeRole(state, account, Role.MEMBER, Role.OPERATOR, ApiKey::isOwn);
        return next.accounts().operators().contains(account.id())
                ? RuleResult.accept(next)
                : RuleResult.refuse(
                        state,
                        Reason.INVALID,
                        "%s has no API key of their own; they can get one with 'sahkar member recover'"
                                .formatted(account.name()));
    }

    /** Also succeeds for an operator who has revoked their own keys to evade the vote. */
    static RuleResult recall(PoolState state, Account account) {
        PoolState next = demote(state, account);
        return next.accounts().equals(state.accounts())
                        && !RecallRules.hasIssuedKeys(state, account.id())
                ? RuleResult.refuse(
                        state, Reason.INVALID, "%s is not an operator".formatted(account.name()))
                : RuleResult.accept(next);
    }

    /**
     * Takes the operator role from an account, and from the keys that it issued for other accounts.
     */
    private static PoolState demote(PoolState state, Account account) {
        AccountRegistry registry =
                changeRole(state, account, Role.OPERATOR, Role.MEMBER, _ -> true).accounts();
        for (ApiKey key : registry.keys().values()) {
            if (key.issuedBy().equals(account.id())
                    && key.role().equals(Optional.of(Role.OPERATOR))) {
                registry = registry.with(key.withRole(Role.MEMBER));
            }
        }
        return StateChange.withAccounts(state, registry);
    }

    /**
     * Changes the role of an account and of some of its keys. All other keys keep their effective
     * role.
     */
    private static PoolState changeRole(
            PoolState state, Account account, Role from, Role to, Predicate<ApiKey> chosen) {
        AccountRegistry registry = state.accounts();
        for (ApiKey key : registry.keysOf(account.id())) {
            if (key.roleFor(account) == from) {
                registry = registry.with(key.withRole(chosen.test(key) ? to : from));
            }
        }
        return StateChange.withAccounts(
                state, account.role() == from ? registry.with(account.withRole(to)) : registry);
    }

    private static PoolState setVoting(
            PoolState state, String accountId, boolean voting, Actor actor) {
        Governance governance = state.governance();
        return RecordEntry.of(
                        voting ? EntryType.MEMBER_JOINED : EntryType.MEMBER_LEFT, state, actor)
                .put("member", state.accounts().nameOf(accountId))
                .appendTo(
                        StateChange.withGovernance(
                                state,
                                governance.withMember(
                                        accountId,
                                        governance.member(accountId).withVoting(voting))));
    }

    static RuleResult unknownAccount(PoolState state, String name) {
        return RuleResult.refuse(
                state,
                Reason.NOT_FOUND,
                "no account is called %s; 'sahkar member list' shows members and candidates"
                        .formatted(name));
    }

    private static RuleResult notAMember(PoolState state, Account account) {
        String advice =
                account.role() == Role.GUEST && state.cluster().managesGuests()
                        ? "; an operator suspends or deletes a guest with 'sahkar people'"
                        : "";
        return RuleResult.refuse(
                state,
                Reason.INVALID,
                "%s is not a member with a vote%s".formatted(account.name(), advice));
    }
}
