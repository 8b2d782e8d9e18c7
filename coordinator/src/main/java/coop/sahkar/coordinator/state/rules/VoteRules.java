package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.coordinator.state.command.Command.CastVote;
import coop.sahkar.coordinator.state.command.Command.CloseProposal;
import coop.sahkar.coordinator.state.command.Command.Setting;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.governance.vote.Proposal.Outcome;
import coop.sahkar.governance.vote.Proposal.Result;
import coop.sahkar.governance.vote.ProposalRegistry;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeSet;

/** State transitions for proposals and votes; a pure part of {@link Transition}. */
public final class VoteRules {
    /** The maximum length of a proposal's rationale. */
    public static final int MAX_REASON_CHARS = 500;

    /** The maximum number of settings per proposal. */
    public static final int MAX_CHANGES = 32;

    private static final int MAX_ID = 32;
    private static final int MAX_SETTING = 256;

    private VoteRules() {}

    /**
     * Returns the ids of the accounts that may vote: those with a valid API key that is not a
     * service or guest key.
     *
     * @param beforeMillis only accounts created before this Unix time count
     */
    public static SortedSet<String> eligibleVoters(PoolState state, long beforeMillis) {
        SortedMap<String, Account> accounts = state.accounts().accounts();
        SortedSet<String> eligibleVoters = new TreeSet<>();
        for (ApiKey key : state.accounts().keys().values()) {
            Account account = accounts.get(key.accountId());
            if (key.isActive()
                    && account != null
                    && account.createdAtMillis() < beforeMillis
                    && key.roleFor(account).votes()) {
                eligibleVoters.add(account.id());
            }
        }
        return eligibleVoters;
    }

    static RuleResult open(PoolState state, Proposal proposal) {
        ProposalRegistry assembly = state.assembly();
        List<Proposal> open = assembly.openProposals();
        if (!eligibleVoters(state, Long.MAX_VALUE).contains(proposal.author())) {
            return RuleResult.refuse(state, Reason.INVALID, "only members propose something");
        }
        if (isMalformed(proposal) || assembly.proposals().containsKey(proposal.id())) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "a proposal changes 1 to %s settings and says why in a line of at most %s characters"
                            .formatted(MAX_CHANGES, MAX_REASON_CHARS));
        }
        long openByAuthor = open.stream().filter(p -> p.author().equals(proposal.author())).count();
        if (open.size() >= ProposalRegistry.MAX_OPEN
                || openByAuthor >= ProposalRegistry.MAX_OPEN_PER_AUTHOR) {
            return RuleResult.refuse(
                    state,
                    Reason.FULL,
                    "%s proposals are open, %s of them by the same member: wait until some are decided"
                            .formatted(open.size(), openByAuthor));
        }
        RuleResult dryRun = PolicyRules.apply(state, settings(proposal));
        return dryRun.refusal() != null
                ? new RuleResult(state, dryRun.refusal())
                : RuleResult.accept(StateChange.withAssembly(state, assembly.with(proposal)));
    }

    private static boolean isMalformed(Proposal proposal) {
        return proposal.id().isEmpty()
                || proposal.id().length() > MAX_ID
                || proposal.reason().isBlank()
                || proposal.reason().length() > MAX_REASON_CHARS
                || !proposal.reason().matches("\\P{Cntrl}*")
                || !proposal.isOpen()
                || !proposal.votes().isEmpty()
                || proposal.changes().isEmpty()
                || proposal.changes().size() > MAX_CHANGES
                || proposal.changes().stream()
                        .anyMatch(c -> c.name().length() + c.value().length() > MAX_SETTING);
    }

    static RuleResult vote(PoolState state, CastVote vote) {
        Proposal proposal = state.assembly().proposals().get(vote.proposalId());
        if (proposal == null) {
            return unknownProposal(state, vote.proposalId());
        }
        if (!proposal.isOpen() || vote.atMillis() >= proposal.closesAtMillis()) {
            return RuleResult.refuse(
                    state, Reason.STALE, "the vote on %s is over".formatted(proposal.id()));
        }
        if (!eligibleVoters(state, proposal.openedAtMillis()).contains(vote.accountId())) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "on %s vote those who were members when it was made".formatted(proposal.id()));
        }
        return with(state, proposal.withVote(vote.accountId(), vote.inFavour()));
    }

    static RuleResult close(PoolState state, CloseProposal close, long index) {
        Proposal proposal = state.assembly().proposals().get(close.proposalId());
        if (proposal == null) {
            return unknownProposal(state, close.proposalId());
        }
        Optional<Result> result = result(state, proposal, close.atMillis());
        if (result.isEmpty()) {
            return RuleResult.refuse(
                    state, Reason.STALE, "the vote on %s is not over".formatted(proposal.id()));
        }
        Result tally = result.get().withLogIndex(index);
        if (tally.outcome() == Outcome.ADOPTED) {
            RuleResult changed = PolicyRules.apply(state, settings(proposal));
            if (changed.refusal() == null) {
                return with(changed.state(), proposal.withResult(tally));
            }
            tally =
                    new Result(
                            Outcome.IMPOSSIBLE,
                            tally.yes(),
                            tally.no(),
                            tally.members(),
                            tally.atMillis(),
                            index);
        }
        return with(state, proposal.withResult(tally));
    }

    /** Returns the result of an open proposal if it is final. */
    public static Optional<Result> result(PoolState state, Proposal proposal, long nowMillis) {
        return proposal.isOpen()
                ? proposal.tally(eligibleVoters(state, proposal.openedAtMillis()), nowMillis)
                : Optional.empty();
    }

    private static RuleResult with(PoolState state, Proposal proposal) {
        return RuleResult.accept(StateChange.withAssembly(state, state.assembly().with(proposal)));
    }

    private static RuleResult unknownProposal(PoolState state, String id) {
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
