package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.coordinator.state.rules.RecordEntry.EntryType;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.vote.KeyApproval;
import coop.sahkar.governance.vote.Member;
import coop.sahkar.governance.vote.Member.Replacement;
import coop.sahkar.governance.vote.Motion;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.governance.vote.VotingRules;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import tools.jackson.databind.JsonNode;

/**
 * The members' approval of a signing-key replacement that was requested with an API key from
 * another account; a pure part of {@link Transition}.
 */
final class KeyApprovalRules {
    private KeyApprovalRules() {}

    /** The account ids that vote on an approval, and the rules of that vote. */
    record Electorate(SortedSet<String> voters, VotingRules rules) {}

    /**
     * Whether an API key may displace a pending request. The member's own key always may, and an
     * account's first key outranks one that was issued later.
     */
    static boolean mayDisplace(PoolState state, ApiKey key, Replacement pending) {
        return key.allIssuers().isEmpty()
                || (key.isOwn()
                        && state.accounts()
                                .findKey(pending.apiKeyId())
                                .filter(other -> !other.isOwn())
                                .isPresent());
    }

    /** Holds an account's pending replacement until the members approve it. */
    static PoolState requireApproval(
            PoolState state, String accountId, List<String> issuers, long atMillis) {
        if (issuers.isEmpty()) {
            return state;
        }
        Replacement pending = state.governance().member(accountId).replacement().orElseThrow();
        return RecordEntry.of(EntryType.APPROVAL_REQUIRED, atMillis)
                .put("member", state.accounts().nameOf(accountId))
                .put("device", pending.key().id())
                .putTexts("issuers", issuers.stream().map(state.accounts()::nameOf).toList())
                .appendTo(with(state, accountId, pending.requiringApproval(issuers)));
    }

    static RuleResult approve(PoolState state, Proposal proposal, long atMillis) {
        String name = KeyApproval.member(proposal.motion().subject());
        Account account = state.accounts().findByName(name).orElse(null);
        if (account == null) {
            return ElectorateRules.unknownAccount(state, name);
        }
        Replacement pending = pendingFor(state, account, proposal).orElse(null);
        if (pending == null) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "no such key replacement of %s awaits approval; 'sahkar member list' shows the pending ones"
                            .formatted(name));
        }
        if (proposal.filing().isEmpty() && electorate(state, proposal).voters().isEmpty()) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "no member is independent of both %s and the issuer of the API key; invite another member, or request the replacement with a key from another operator"
                            .formatted(name));
        }
        return RuleResult.accept(
                RecordEntry.of(
                                EntryType.REPLACEMENT_APPROVED,
                                state,
                                Actor.proposal(proposal.id(), atMillis))
                        .put("member", name)
                        .put("device", pending.key().id())
                        .appendTo(with(state, account.id(), pending.asApproved())));
    }

    /** Cancels the replacement, if a rejected proposal was about one. */
    static PoolState onRejected(PoolState state, Proposal proposal, long atMillis) {
        if (proposal.motion().kind() != Motion.Kind.APPROVE_KEY) {
            return state;
        }
        Account account = subject(state, proposal);
        return pendingFor(state, account, proposal).isEmpty()
                ? state
                : SigningKeyRules.cancelReplacement(state, account.id(), Actor.system(atMillis));
    }

    /** A device id is too short to bind a key, so a later request never matches a proposal. */
    private static Optional<Replacement> pendingFor(
            PoolState state, Account account, Proposal proposal) {
        int filedAt = proposal.filing().map(Proposal.Filing::entry).orElse(Integer.MAX_VALUE);
        return state.governance()
                .member(account.id())
                .replacement()
                .filter(pending -> pending.needsApproval() && pending.entry() < filedAt)
                .filter(pending ->
                        KeyApproval.subject(account.name(), pending.key().id())
                                .equals(proposal.motion().subject()));
    }

    /** Returns who votes on a new approval; no voters if none would be independent. */
    static Electorate electorate(PoolState state, Proposal proposal) {
        Account account = subject(state, proposal);
        Replacement pending = pendingFor(state, account, proposal).orElseThrow();
        SortedSet<String> voters = state.governance().voters();
        voters.remove(account.id());
        // An operator who can issue operator keys could make any member an issuer, to exclude them.
        if (state.membersGovern()
                || pending.issuers().stream().filter(id -> voters.contains(id)).count() == 1) {
            voters.removeIf(id -> pending.issuers().contains(id));
        }
        if (state.membersGovern()) {
            return new Electorate(voters, KeyApproval.MAJORITY);
        }
        Set<String> dependent = dependents(state.accounts(), pending.issuers());
        long requestedAt = pending.effectiveAtMillis() - Member.REPLACEMENT_WAIT.toMillis();
        SortedSet<String> established =
                createdUntil(state, voters, requestedAt - KeyApproval.MIN_MEMBERSHIP.toMillis());
        if (!dependent.containsAll(established)) {
            return new Electorate(established, KeyApproval.NO_OBJECTION);
        }
        SortedSet<String> all = createdUntil(state, voters, requestedAt);
        return new Electorate(
                dependent.containsAll(all) ? new TreeSet<>() : all, KeyApproval.UNANIMITY);
    }

    /**
     * Returns the issuers and the accounts whose first key they created. Any operator may be behind
     * an issuer that has no account.
     */
    private static Set<String> dependents(AccountRegistry registry, List<String> issuers) {
        List<String> accounts =
                issuers.stream().filter(id -> registry.accounts().containsKey(id)).toList();
        Set<String> dependent = new TreeSet<>(accounts);
        registry.keys().values().stream()
                .filter(key -> key.isOwn() && !Collections.disjoint(key.issuers(), accounts))
                .forEach(key -> dependent.add(key.accountId()));
        if (accounts.size() < issuers.size()) {
            dependent.addAll(registry.operators());
        }
        return dependent;
    }

    private static SortedSet<String> createdUntil(
            PoolState state, SortedSet<String> ids, long latestMillis) {
        SortedSet<String> found = new TreeSet<>();
        state.accounts().accounts().values().stream()
                .filter(account -> account.createdAtMillis() <= latestMillis)
                .map(Account::id)
                .filter(id -> ids.contains(id))
                .forEach(id -> found.add(id));
        return found;
    }

    /**
     * When a pool reaches {@link FeatureLevel#MEMBER_RIGHTS}, notes who created each account's
     * first key, and holds the pending replacements that need approval.
     */
    static PoolState upgrade(PoolState before, PoolState after, long atMillis) {
        if (before.cluster().hasMemberRights() || !after.cluster().hasMemberRights()) {
            return after;
        }
        Map<String, String> creators = new TreeMap<>();
        Set<String> recovered = new TreeSet<>();
        for (int i = 0; i < after.governance().record().size(); i++) {
            String line = after.governance().record().entry(i);
            if (line.startsWith("{\"type\":\"api_key_recovered\"")) {
                recovered.add(RecordEntry.read(after, i).path("key").asString(""));
            } else if (line.contains("\"action\":\"create_account\"")) {
                JsonNode json = RecordEntry.read(after, i);
                creators.put(json.path("subject").asString(""), json.path("by").asString(""));
            }
        }
        AccountRegistry registry = after.accounts();
        Map<String, String> ids = new TreeMap<>(Map.of(Actor.HOST, Actor.HOST));
        registry.accounts().values().forEach(account -> ids.put(account.name(), account.id()));
        Map<String, List<String>> firstIssuers = new TreeMap<>();
        for (Account account : registry.accounts().values()) {
            String creator = creators.getOrDefault(account.name(), "");
            if (!account.signedUp()) {
                firstIssuers.put(
                        account.id(), List.of(ids.getOrDefault(creator, ApiKey.UNKNOWN_ISSUER)));
            }
        }
        List<ApiKey> marked = new ArrayList<>();
        for (ApiKey key : registry.keys().values()) {
            if (key.isOwn() && !recovered.contains(key.id())) {
                marked.add(key.withIssuers(firstIssuers.getOrDefault(key.accountId(), List.of())));
            }
        }
        PoolState state = StateChange.withAccounts(after, registry.withKeys(marked));
        for (Map.Entry<String, Member> member : after.governance().members().entrySet()) {
            Replacement pending = member.getValue().replacement().orElse(null);
            if (pending != null) {
                String issuer =
                        RecordEntry.read(after, pending.entry()).path("key_issued_by").asString("");
                List<String> issuers =
                        issuer.isEmpty()
                                ? firstIssuers.getOrDefault(member.getKey(), List.of())
                                : List.of(ids.getOrDefault(issuer, ApiKey.UNKNOWN_ISSUER));
                state = requireApproval(state, member.getKey(), issuers, atMillis);
            }
        }
        return state;
    }

    private static Account subject(PoolState state, Proposal proposal) {
        return state.accounts()
                .findByName(KeyApproval.member(proposal.motion().subject()))
                .orElseThrow();
    }

    private static PoolState with(PoolState state, String accountId, Replacement pending) {
        return SigningKeyRules.with(
                state,
                accountId,
                state.governance().member(accountId).withReplacement(Optional.of(pending)));
    }
}
