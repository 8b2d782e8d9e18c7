package coop.sahkar.coordinator.state;

import coop.sahkar.coordinator.state.Command.CastVote;
import coop.sahkar.coordinator.state.Command.CloseProposal;
import coop.sahkar.coordinator.state.Command.Setting;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.governance.vote.Proposal.Outcome;
import coop.sahkar.governance.vote.Proposal.Result;
import coop.sahkar.governance.vote.ProposalRegistry;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeSet;

/** How members decide: a part of {@link Transition}, and as pure. */
public final class VoteRules {
    /** Characters of what is said for a proposal, at most. */
    public static final int MAX_WHY = 500;

    /** Settings that one proposal changes, at most. */
    public static final int MAX_CHANGES = 32;

    private static final int MAX_ID = 32;
    private static final int MAX_SETTING = 256;

    private VoteRules() {}

    /**
     * Who has a vote: people, not programs, that can show a key.
     *
     * @param beforeMillis and were members before this Unix time
     */
    public static SortedSet<String> members(PoolState state, long beforeMillis) {
        SortedMap<String, Account> accounts = state.accounts().accounts();
        SortedSet<String> members = new TreeSet<>();
        for (ApiKey key : state.accounts().keys().values()) {
            Account account = accounts.get(key.accountId());
            if (key.good()
                    && account != null
                    && account.createdAtMillis() < beforeMillis
                    && key.roleFor(account) != Role.SERVICE) {
                members.add(account.id());
            }
        }
        return members;
    }

    static RuleResult open(PoolState state, Proposal proposal) {
        ProposalRegistry assembly = state.assembly();
        List<Proposal> open = assembly.open();
        if (!members(state, Long.MAX_VALUE).contains(proposal.author())) {
            return RuleResult.refuse(state, Reason.INVALID, "only members propose something");
        }
        if (malformed(proposal) || assembly.proposals().containsKey(proposal.id())) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "a proposal changes 1 to %s settings and says why in a line of at most %s characters"
                            .formatted(MAX_CHANGES, MAX_WHY));
        }
        long ofAuthor = open.stream().filter(p -> p.author().equals(proposal.author())).count();
        if (open.size() >= ProposalRegistry.MOST_OPEN
                || ofAuthor >= ProposalRegistry.MOST_OPEN_OF_ONE) {
            return RuleResult.refuse(
                    state,
                    Reason.FULL,
                    "%s proposals are open, %s of them by the same member: wait until some are decided"
                            .formatted(open.size(), ofAuthor));
        }
        RuleResult would = PolicyRules.with(state, settings(proposal));
        return would.refusal() != null
                ? new RuleResult(state, would.refusal())
                : RuleResult.to(StateChange.assembly(state, assembly.with(proposal)));
    }

    private static boolean malformed(Proposal proposal) {
        return proposal.id().isEmpty()
                || proposal.id().length() > MAX_ID
                || proposal.why().isBlank()
                || proposal.why().length() > MAX_WHY
                || !proposal.why().matches("\\P{Cntrl}*")
                || !proposal.open()
                || !proposal.votes().isEmpty()
                || proposal.changes().isEmpty()
                || proposal.changes().size() > MAX_CHANGES
                || proposal.changes().stream()
                        .anyMatch(c -> c.name().length() + c.value().length() > MAX_SETTING);
    }

    static RuleResult vote(PoolState state, CastVote vote) {
        Proposal proposal = state.assembly().proposals().get(vote.proposalId());
        if (proposal == null) {
            return noSuch(state, vote.proposalId());
        }
        if (!proposal.open() || vote.atMillis() >= proposal.closesAtMillis()) {
            return RuleResult.refuse(
                    state, Reason.STALE, "the vote on %s is over".formatted(proposal.id()));
        }
        if (!members(state, proposal.openedAtMillis()).contains(vote.accountId())) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "on %s vote those who were members when it was made".formatted(proposal.id()));
        }
        return with(state, proposal.voted(vote.accountId(), vote.inFavour()));
    }

    static RuleResult close(PoolState state, CloseProposal close, long index) {
        Proposal proposal = state.assembly().proposals().get(close.proposalId());
        if (proposal == null) {
            return noSuch(state, close.proposalId());
        }
        Optional<Result> result = result(state, proposal, close.atMillis());
        if (result.isEmpty()) {
            return RuleResult.refuse(
                    state, Reason.STALE, "the vote on %s is not over".formatted(proposal.id()));
        }
        Result counted = result.get().inEntry(index);
        if (counted.outcome() == Outcome.ADOPTED) {
            RuleResult changed = PolicyRules.with(state, settings(proposal));
            if (changed.refusal() == null) {
                return with(changed.state(), proposal.decided(counted));
            }
            counted =
                    new Result(
                            Outcome.IMPOSSIBLE,
                            counted.yes(),
                            counted.no(),
                            counted.members(),
                            counted.atMillis(),
                            index);
        }
        return with(state, proposal.decided(counted));
    }

    /** What the votes on an open proposal come to, if they are final. */
    public static Optional<Result> result(PoolState state, Proposal proposal, long nowMillis) {
        return proposal.open()
                ? proposal.tally(members(state, proposal.openedAtMillis()), nowMillis)
                : Optional.empty();
    }

    private static RuleResult with(PoolState state, Proposal proposal) {
        return RuleResult.to(StateChange.assembly(state, state.assembly().with(proposal)));
    }

    private static RuleResult noSuch(PoolState state, String id) {
        return RuleResult.refuse(
                state,
                Reason.NOT_FOUND,
                "there is no proposal %s; 'sahkar vote' lists them"
                        .formatted(id.substring(0, Math.min(id.length(), MAX_ID))));
    }

    private static List<Setting> settings(Proposal proposal) {
        return proposal.changes().stream().map(c -> new Setting(c.name(), c.value())).toList();
    }
}
