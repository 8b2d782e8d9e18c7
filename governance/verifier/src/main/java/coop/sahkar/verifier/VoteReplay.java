package coop.sahkar.verifier;

import static coop.sahkar.verifier.LogEntry.require;

import coop.sahkar.governance.vote.KeyApproval;
import coop.sahkar.governance.vote.Member;
import coop.sahkar.governance.vote.Motion;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.governance.vote.ProposalRegistry;
import coop.sahkar.governance.vote.Statement;
import coop.sahkar.governance.vote.VotingRules;
import coop.sahkar.verifier.Findings.Count;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;

/** Checks proposals and ballots, and recounts each result. */
final class VoteReplay {
    private static final long MILLIS_PER_MINUTE = 60_000;

    private record OpenVote(
            LogEntry proposal,
            String hash,
            SortedSet<String> electorate,
            SortedMap<String, Boolean> ballots) {}

    private Map<String, OpenVote> open = new TreeMap<>();

    /**
     * Opens a vote.
     *
     * @param hash the entry's leaf hash, which ballots sign
     */
    void open(LogEntry proposal, String hash, MemberReplay members, PolicyReplay policy) {
        require(open.size() <= ProposalRegistry.MAX_OPEN, "too many proposals are open");
        SortedSet<String> electorate = members.voters();
        OpenVote vote = new OpenVote(proposal, hash, electorate, new TreeMap<>());
        require(
                open.putIfAbsent(proposal.text("id"), vote) == null,
                "another open proposal has its id");
        if (proposal.flag("secret")) {
            return;
        }
        boolean keyApproval = proposal.text("kind").equals("approve_key");
        if (keyApproval) {
            electorate.removeAll(new TreeSet<>(proposal.texts("excluded")));
        }
        require(members.get(proposal.text("author")).voting(), "its author has no vote");
        require(
                proposal.count("members") == electorate.size(),
                "the electorate has %s members, not %s"
                        .formatted(electorate.size(), proposal.count("members")));
        if (keyApproval) {
            checkKeyApproval(proposal, electorate, members, policy.membersDecide());
            return;
        }
        for (String rule : List.of("quorum_percent", "quorum_scale", "approval_percent")) {
            require(
                    Long.toString(proposal.number(rule)).equals(policy.get("votes." + rule)),
                    "its %s differs from the policy".formatted(rule));
        }
        require(
                Integer.toString(openMinutes(proposal)).equals(policy.get("votes.open_minutes")),
                "its deadline differs from the policy");
    }

    private static void checkKeyApproval(
            LogEntry proposal,
            SortedSet<String> electorate,
            MemberReplay members,
            boolean membersDecide) {
        String member = KeyApproval.member(proposal.text("subject"));
        require(!electorate.contains(member), member + " may not vote on their own key");
        for (String voter : proposal.texts("excluded")) {
            require(
                    members.mayExclude(voter, member, membersDecide),
                    "it excludes " + voter + " without cause");
        }
        List<VotingRules> allowed =
                membersDecide
                        ? List.of(KeyApproval.MAJORITY)
                        : List.of(KeyApproval.NO_OBJECTION, KeyApproval.UNANIMITY);
        require(allowed.contains(rules(proposal)), "its rules are not those of a key approval");
    }

    private static VotingRules rules(LogEntry proposal) {
        return new VotingRules(
                false,
                openMinutes(proposal),
                proposal.count("quorum_percent"),
                proposal.count("approval_percent"),
                proposal.count("quorum_scale"));
    }

    void cast(LogEntry ballot, MemberReplay members, Findings findings) {
        OpenVote vote = voteOf(ballot);
        String name = ballot.target();
        Member member = members.get(name);
        boolean inFavour = ballot.flag("in_favour");
        require(
                vote.electorate().contains(name)
                        && member.voting()
                        && member.replacedAtEntry() < vote.proposal().index(),
                name + " may not vote on this proposal");
        require(
                ballot.number("at") < vote.proposal().number("closes_at"),
                "it was cast after the deadline");
        boolean signed = ballot.has("statement");
        if (signed) {
            require(
                    ballot.text("statement").contains(vote.hash()),
                    "it was not signed for the proposal in entry " + vote.proposal().index());
            members.verifyStatement(
                    ballot, new Statement.Ballot(ballot.text("proposal"), vote.hash(), inFavour));
        } else {
            require(
                    member.devices().isEmpty(),
                    "it is unsigned, but %s has a signing key".formatted(name));
        }
        findings.increment(signed ? Count.SIGNED_BALLOTS : Count.UNSIGNED_BALLOTS);
        vote.ballots().put(name, inFavour);
    }

    /** Checks a result, and returns the proposal if it was adopted. */
    Optional<LogEntry> close(LogEntry result, Findings findings) {
        OpenVote vote = voteOf(result);
        open.remove(result.text("proposal"));
        String outcome = result.text("outcome");
        if (vote.proposal().flag("secret")) {
            findings.increment(Count.SECRET_VOTES);
        } else {
            Proposal.Result recount = recount(vote, result.number("at"));
            String expected = recount.outcome().name().toLowerCase(Locale.ROOT);
            require(
                    recount.yes() == result.count("yes")
                            && recount.no() == result.count("no")
                            && recount.members() == result.count("members")
                            && expected.equals(outcome.equals("impossible") ? "adopted" : outcome),
                    "the recount differs: %s, with %s for and %s against, of %s members"
                            .formatted(
                                    expected.replace('_', ' '),
                                    recount.yes(),
                                    recount.no(),
                                    recount.members()));
            findings.increment(Count.RECOUNTED_VOTES);
        }
        if (outcome.equals("impossible")) {
            findings.increment(Count.IMPOSSIBLE_PROPOSALS);
        }
        return outcome.equals("adopted") ? Optional.of(vote.proposal()) : Optional.empty();
    }

    private static Proposal.Result recount(OpenVote vote, long atMillis) {
        LogEntry entry = vote.proposal();
        return new Proposal(
                        "",
                        "",
                        "",
                        List.of(),
                        entry.number("at"),
                        rules(entry),
                        vote.ballots(),
                        Optional.empty(),
                        Motion.POLICY,
                        Optional.empty())
                .tally(vote.electorate(), atMillis)
                .orElseThrow(() ->
                        new IllegalArgumentException(
                                "the vote was closed before its valid ballots had decided it"));
    }

    private static int openMinutes(LogEntry proposal) {
        return Math.toIntExact(
                (proposal.number("closes_at") - proposal.number("at")) / MILLIS_PER_MINUTE);
    }

    private OpenVote voteOf(LogEntry entry) {
        OpenVote vote = open.get(entry.text("proposal"));
        if (vote == null) {
            throw new IllegalArgumentException("its proposal is not open");
        }
        return vote;
    }
}
