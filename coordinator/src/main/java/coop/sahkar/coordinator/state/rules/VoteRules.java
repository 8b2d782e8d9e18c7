package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.coordinator.state.command.Command.CastVote;
import coop.sahkar.coordinator.state.command.Command.CloseProposal;
import coop.sahkar.coordinator.state.rules.KeyApprovalRules.Electorate;
import coop.sahkar.coordinator.state.rules.RecordEntry.EntryType;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.PoolProfile;
import coop.sahkar.governance.vote.Member;
import coop.sahkar.governance.vote.Motion;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.governance.vote.Proposal.Filing;
import coop.sahkar.governance.vote.Proposal.Outcome;
import coop.sahkar.governance.vote.Proposal.Result;
import coop.sahkar.governance.vote.ProposalRegistry;
import coop.sahkar.governance.vote.Statement;
import coop.sahkar.proto.Limits;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.UnaryOperator;

/**
 * State transitions for proposals and votes; a pure part of {@link Transition}. Log entries from
 * before the public record are replayed under the rules of their time: the electorate follows the
 * API keys, and nothing is recorded.
 */
public final class VoteRules {
    /** The maximum number of settings per proposal. */
    public static final int MAX_CHANGES = 32;

    public static final int MAX_SUBJECT_CHARS = 1024;

    private static final int MAX_ID = 32;
    private static final int MAX_SETTING = 256;

    /** The terms of use are longer than other settings. Older releases refuse them as unknown. */
    private static final String TERMS = "about.terms";

    private VoteRules() {}

    /** Returns the ids of the accounts that may propose, and vote on new proposals. */
    public static SortedSet<String> members(PoolState state) {
        return state.governance().hasRecord()
                ? state.governance().voters()
                : keyHolders(state, Long.MAX_VALUE);
    }

    /** Returns the ids of the accounts whose votes count for an open proposal. */
    public static SortedSet<String> electorate(PoolState state, Proposal proposal) {
        return proposal.filing()
                .map(Filing::electorate)
                .orElseGet(() -> keyHolders(state, proposal.openedAtMillis()));
    }

    /**
     * Returns the ids of the accounts with a member's API key that were created before a Unix time.
     */
    static SortedSet<String> keyHolders(PoolState state, long beforeMillis) {
        SortedSet<String> holders = new TreeSet<>();
        for (ApiKey key : state.accounts().keys().values()) {
            Account account = state.accounts().accounts().get(key.accountId());
            if (account != null
                    && account.createdAtMillis() < beforeMillis
                    && isMemberKey(state, key)) {
                holders.add(account.id());
            }
        }
        return holders;
    }

    /** Whether a key is valid, and is neither a service's nor a guest's. */
    static boolean isMemberKey(PoolState state, ApiKey key) {
        Account account = state.accounts().accounts().get(key.accountId());
        return key.isActive() && account != null && key.roleFor(account).votes();
    }

    static RuleResult open(PoolState state, Proposal proposal) {
        ProposalRegistry assembly = state.assembly();
        List<Proposal> open = assembly.openProposals();
        if (!members(state).contains(proposal.author())) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    state.membersGovern()
                            ? "only members with a vote propose something; ask one of them to propose your admission"
                            : "only members propose something");
        }
        if (isMalformed(proposal) || assembly.proposals().containsKey(proposal.id())) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "a proposal %s and says why in a line of at most %s characters"
                            .formatted(
                                    proposal.motion().kind() == Motion.Kind.POLICY
                                            ? "changes 1 to %s settings".formatted(MAX_CHANGES)
                                            : "to %s names its subject, changes no settings"
                                                    .formatted(proposal.motion().kind().label()),
                                    Limits.MAX_REASON_CHARS));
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
        RuleResult dryRun = MotionRules.carryOut(state, proposal, proposal.openedAtMillis());
        if (dryRun.refusal() != null) {
            return new RuleResult(state, dryRun.refusal());
        }
        if (!state.governance().hasRecord()) {
            return RuleResult.accept(with(state, proposal));
        }
        Electorate electorate =
                proposal.motion().kind() == Motion.Kind.APPROVE_KEY
                        ? KeyApprovalRules.electorate(state, proposal)
                        : new Electorate(members(state), assembly.rules());
        Filing filing =
                new Filing(state.governance().record().size(), electorate.voters(), false, 0);
        return RuleResult.accept(file(state, proposal.filed(filing, electorate.rules())));
    }

    private static boolean isMalformed(Proposal proposal) {
        boolean policy = proposal.motion().kind() == Motion.Kind.POLICY;
        String subject = proposal.motion().subject();
        return proposal.id().isEmpty()
                || proposal.id().length() > MAX_ID
                || proposal.reason().isBlank()
                || proposal.reason().length() > Limits.MAX_REASON_CHARS
                || !(proposal.reason() + subject).matches("\\P{Cntrl}*")
                || !proposal.isOpen()
                || !proposal.votes().isEmpty()
                || policy == proposal.changes().isEmpty()
                || policy != subject.isEmpty()
                || subject.length() > MAX_SUBJECT_CHARS
                || proposal.changes().size() > MAX_CHANGES
                || proposal.changes().stream()
                        .anyMatch(c ->
                                c.name().equals(TERMS)
                                        ? c.value().length() > PoolProfile.MAX_TERMS_CHARS
                                        : c.name().length() + c.value().length() > MAX_SETTING);
    }

    /** Stores a proposal and writes its entry, whose hash the ballots sign. */
    private static PoolState file(PoolState state, Proposal proposal) {
        Filing filing = proposal.filing().orElseThrow();
        Map<String, String> changes = new LinkedHashMap<>();
        proposal.changes().forEach(change -> changes.put(change.name(), change.value()));
        RecordEntry entry =
                RecordEntry.of(EntryType.PROPOSAL, proposal.openedAtMillis())
                        .put("id", proposal.id())
                        .put("author", state.accounts().nameOf(proposal.author()))
                        .put("kind", proposal.motion().kind().label())
                        .put("subject", proposal.motion().subject())
                        .putValues("changes", changes)
                        .put("reason", proposal.reason())
                        .put(
                                "members",
                                proposal.result()
                                        .map(Result::members)
                                        .orElse(filing.electorate().size()))
                        .put("closes_at", proposal.closesAtMillis())
                        .put("quorum_percent", proposal.rules().quorumPercent())
                        .put("quorum_scale", proposal.rules().quorumScale())
                        .put("approval_percent", proposal.rules().approvalPercent())
                        .put("secret", filing.secret());
        if (proposal.motion().kind() == Motion.Kind.APPROVE_KEY) {
            entry.putTexts(
                    "excluded",
                    members(state).stream()
                            .filter(id -> !filing.electorate().contains(id))
                            .map(state.accounts()::nameOf)
                            .toList());
        }
        return entry.appendTo(with(state, proposal));
    }

    /**
     * Files the proposals that predate the record. Their voters were promised secrecy, and keep it.
     */
    static PoolState fileEarlierProposals(PoolState before) {
        PoolState state = before;
        SortedMap<String, String> adopted = new TreeMap<>();
        Map<String, String> settings = before.settings().all();
        for (Proposal proposal :
                before.assembly().proposals().values().stream()
                        .sorted(Comparator.comparingLong(Proposal::openedAtMillis))
                        .toList()) {
            SortedSet<String> electorate =
                    proposal.isOpen() ? electorate(before, proposal) : new TreeSet<>();
            state =
                    file(
                            state,
                            proposal.filed(
                                    new Filing(
                                            state.governance().record().size(),
                                            electorate,
                                            true,
                                            0),
                                    proposal.rules()));
            if (proposal.result().isPresent()) {
                state = resultEntry(proposal, proposal.result().get()).appendTo(state);
            }
            if (proposal.result()
                    .filter(result -> result.outcome() == Outcome.ADOPTED)
                    .isPresent()) {
                proposal.changes().stream()
                        .filter(change -> change.value().equals(settings.get(change.name())))
                        .forEach(change -> adopted.put(change.name(), proposal.id()));
            }
        }
        return StateChange.withGovernance(state, state.governance().withAdoptedSettings(adopted));
    }

    /** Applies the unsigned vote of a member who has no signing key. */
    static RuleResult vote(PoolState state, CastVote vote) {
        if (!state.governance().member(vote.accountId()).devices().isEmpty()) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "this member has a signing key, so only a signed ballot counts; vote on a registered device, or see 'sahkar member --help'");
        }
        return count(state, vote, entry -> entry);
    }

    static RuleResult vote(
            PoolState state, Statement.Ballot ballot, SigningKeyRules.Signed signed) {
        Optional<Filing> filing =
                Optional.ofNullable(state.assembly().proposals().get(ballot.proposalId()))
                        .flatMap(Proposal::filing);
        if (filing.isPresent()
                && !state.governance()
                        .record()
                        .leafHash(filing.get().entry())
                        .equals(ballot.entryHash())) {
            return RuleResult.refuse(
                    state, Reason.INVALID, "this ballot was signed for another proposal");
        }
        return count(
                state,
                new CastVote(
                        ballot.proposalId(),
                        signed.account().id(),
                        ballot.inFavour(),
                        signed.atMillis()),
                signed::prove);
    }

    private static RuleResult count(
            PoolState state, CastVote vote, UnaryOperator<RecordEntry> proof) {
        Proposal proposal = state.assembly().proposals().get(vote.proposalId());
        if (proposal == null) {
            return unknownProposal(state, vote.proposalId());
        }
        if (!proposal.isOpen() || vote.atMillis() >= proposal.closesAtMillis()) {
            return RuleResult.refuse(
                    state, Reason.STALE, "the vote on %s is over".formatted(proposal.id()));
        }
        if (!mayVote(state, proposal, vote.accountId())) {
            boolean replaced =
                    state.governance().member(vote.accountId()).voting()
                            && electorate(state, proposal).contains(vote.accountId());
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    (replaced
                                    ? "%s opened before this member's signing key was replaced; the new key votes on later proposals"
                                    : proposal.motion().kind() == Motion.Kind.APPROVE_KEY
                                            ? "this account has no vote on %s, which excludes the member, the API key's issuer and recent members"
                                            : "on %s vote those who were members when it was made")
                            .formatted(proposal.id()));
        }
        PoolState next = with(state, proposal.withVote(vote.accountId(), vote.inFavour()));
        return RuleResult.accept(
                proposal.filing().map(Filing::secret).orElse(true)
                        ? next
                        : proof.apply(
                                        RecordEntry.of(EntryType.BALLOT, vote.atMillis())
                                                .put("proposal", proposal.id())
                                                .put(
                                                        "member",
                                                        state.accounts().nameOf(vote.accountId()))
                                                .put("in_favour", vote.inFavour()))
                                .appendTo(next));
    }

    /**
     * Whether an account is in a proposal's electorate, is still a member, and has not replaced its
     * keys since.
     */
    public static boolean mayVote(PoolState state, Proposal proposal, String accountId) {
        Member member = state.governance().member(accountId);
        return electorate(state, proposal).contains(accountId)
                && proposal.filing()
                        .map(filing -> member.voting() && member.replacedAtEntry() < filing.entry())
                        .orElse(true);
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
        PoolState decided = decide(state, proposal, tally, "");
        if (tally.outcome() != Outcome.ADOPTED) {
            return RuleResult.accept(
                    tally.outcome() == Outcome.REJECTED
                            ? KeyApprovalRules.onRejected(decided, proposal, close.atMillis())
                            : decided);
        }
        RuleResult done = MotionRules.carryOut(decided, proposal, close.atMillis());
        Refusal refusal = done.refusal();
        return refusal == null
                ? done.then(
                        next -> RecallRules.afterVote(decided, next, proposal, close.atMillis()))
                : RuleResult.accept(
                        decide(
                                state,
                                proposal,
                                tally.withOutcome(Outcome.IMPOSSIBLE),
                                refusal.message()));
    }

    private static PoolState decide(
            PoolState state, Proposal proposal, Result result, String problem) {
        PoolState next = with(state, proposal.withResult(result));
        return state.governance().hasRecord()
                ? resultEntry(proposal, result).put("problem", problem).appendTo(next)
                : next;
    }

    private static RecordEntry resultEntry(Proposal proposal, Result result) {
        return RecordEntry.of(EntryType.RESULT, result.atMillis())
                .put("proposal", proposal.id())
                .put("outcome", result.outcome().name().toLowerCase(Locale.ROOT))
                .put("yes", result.yes())
                .put("no", result.no())
                .put("members", result.members());
    }

    /** Returns the result of an open proposal if it is final. */
    public static Optional<Result> result(PoolState state, Proposal proposal, long nowMillis) {
        return proposal.isOpen()
                ? proposal.tally(electorate(state, proposal), nowMillis)
                : Optional.empty();
    }

    /** Notes on a proposal that the record's next entry overrides it. */
    static PoolState markOverridden(PoolState state, String proposalId) {
        Proposal proposal = state.assembly().proposals().get(proposalId);
        return proposal == null
                ? state
                : with(
                        state,
                        proposal.filed(
                                proposal.filing()
                                        .orElseThrow()
                                        .overriddenAt(state.governance().record().size()),
                                proposal.rules()));
    }

    private static PoolState with(PoolState state, Proposal proposal) {
        return StateChange.withAssembly(state, state.assembly().with(proposal));
    }

    private static RuleResult unknownProposal(PoolState state, String id) {
        return RuleResult.refuse(
                state,
                Reason.NOT_FOUND,
                "there is no proposal %s; 'sahkar vote' lists them"
                        .formatted(id.substring(0, Math.min(id.length(), MAX_ID))));
    }
}
