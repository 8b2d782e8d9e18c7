package coop.sahkar.coordinator.log;

import coop.sahkar.coordinator.state.command.Command.CastVote;
import coop.sahkar.coordinator.state.command.Command.CloseProposal;
import coop.sahkar.coordinator.state.command.Command.OpenProposal;
import coop.sahkar.governance.vote.Motion;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.governance.vote.Proposal.Change;
import coop.sahkar.governance.vote.Proposal.Filing;
import coop.sahkar.governance.vote.Proposal.Outcome;
import coop.sahkar.governance.vote.Proposal.Result;
import coop.sahkar.governance.vote.ProposalRegistry;
import coop.sahkar.governance.vote.VotingRules;
import coop.sahkar.proto.v1.BallotEntry;
import coop.sahkar.proto.v1.CountEntry;
import coop.sahkar.proto.v1.FilingEntry;
import coop.sahkar.proto.v1.PoolSnapshot;
import coop.sahkar.proto.v1.ProposalEntry;
import coop.sahkar.proto.v1.SettingEntry;
import coop.sahkar.proto.v1.VoteEntry;
import coop.sahkar.proto.v1.VoteResultEntry;
import coop.sahkar.proto.v1.VotingRulesEntry;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;

/** Converts proposals and votes to and from protobuf. */
final class VoteAdapter {
    private VoteAdapter() {}

    static ProposalEntry write(OpenProposal open) {
        ProposalEntry.Builder entry = write(open.proposal()).toBuilder();
        open.overturned().map(RecordAdapter::write).ifPresent(entry::setOverturned);
        return entry.build();
    }

    static OpenProposal readCommand(ProposalEntry p) {
        return new OpenProposal(
                read(p),
                p.hasOverturned()
                        ? Optional.of(RecordAdapter.read(p.getOverturned()))
                        : Optional.empty());
    }

    static ProposalEntry write(Proposal p) {
        ProposalEntry.Builder entry =
                ProposalEntry.newBuilder()
                        .setId(p.id())
                        .setAuthor(p.author())
                        .setWhy(p.reason())
                        .setOpenedAtMillis(p.openedAtMillis())
                        .setRules(write(p.rules()));
        p.changes()
                .forEach(change ->
                        entry.addChanges(
                                SettingEntry.newBuilder()
                                        .setName(change.name())
                                        .setValue(change.value())));
        p.votes().forEach((account, inFavour) -> entry.addVotes(vote(account, inFavour)));
        p.result().ifPresent(result -> entry.setResult(write(result)));
        if (!p.motion().equals(Motion.POLICY)) {
            entry.setKind(p.motion().kind().label()).setSubject(p.motion().subject());
        }
        p.filing().ifPresent(filing -> entry.setFiling(write(filing)));
        return entry.build();
    }

    static Proposal read(ProposalEntry p) {
        SortedMap<String, Boolean> votes = new TreeMap<>();
        p.getVotesList().forEach(vote -> votes.put(vote.getAccount(), vote.getInFavour()));
        return new Proposal(
                p.getId(),
                p.getAuthor(),
                p.getWhy(),
                p.getChangesList().stream()
                        .map(change -> new Change(change.getName(), change.getValue()))
                        .toList(),
                p.getOpenedAtMillis(),
                read(p.getRules()),
                votes,
                p.hasResult() ? Optional.of(read(p.getResult())) : Optional.empty(),
                p.getKind().isEmpty()
                        ? Motion.POLICY
                        : new Motion(Motion.Kind.fromLabel(p.getKind()), p.getSubject()),
                p.hasFiling() ? Optional.of(read(p.getFiling())) : Optional.empty());
    }

    private static FilingEntry write(Filing filing) {
        return FilingEntry.newBuilder()
                .setEntry(filing.entry())
                .addAllElectorate(filing.electorate())
                .setSecret(filing.secret())
                .setOverriddenAtEntry(filing.overriddenAtEntry())
                .build();
    }

    private static Filing read(FilingEntry entry) {
        return new Filing(
                entry.getEntry(),
                new TreeSet<>(entry.getElectorateList()),
                entry.getSecret(),
                entry.getOverriddenAtEntry());
    }

    private static VotingRulesEntry write(VotingRules r) {
        return VotingRulesEntry.newBuilder()
                .setMembersDecide(r.membersDecide())
                .setOpenMinutes(r.openMinutes())
                .setQuorumPercent(r.quorumPercent())
                .setApprovalPercent(r.approvalPercent())
                .setQuorumScale(r.quorumScale())
                .build();
    }

    private static VotingRules read(VotingRulesEntry r) {
        return new VotingRules(
                r.getMembersDecide(),
                r.getOpenMinutes(),
                r.getQuorumPercent(),
                r.getApprovalPercent(),
                r.getQuorumScale());
    }

    private static VoteResultEntry write(Result r) {
        int outcome =
                switch (r.outcome()) {
                    case ADOPTED -> 1;
                    case REJECTED -> 2;
                    case NO_QUORUM -> 3;
                    case IMPOSSIBLE -> 4;
                };
        return VoteResultEntry.newBuilder()
                .setOutcome(outcome)
                .setYes(r.yes())
                .setNo(r.no())
                .setMembers(r.members())
                .setAtMillis(r.atMillis())
                .setLogIndex(r.logIndex())
                .build();
    }

    private static Result read(VoteResultEntry r) {
        Outcome outcome =
                switch (r.getOutcome()) {
                    case 1 -> Outcome.ADOPTED;
                    case 2 -> Outcome.REJECTED;
                    case 3 -> Outcome.NO_QUORUM;
                    case 4 -> Outcome.IMPOSSIBLE;
                    default ->
                            throw new LogFormatException(
                                    "a vote has the unknown outcome " + r.getOutcome());
                };
        return new Result(
                outcome, r.getYes(), r.getNo(), r.getMembers(), r.getAtMillis(), r.getLogIndex());
    }

    static BallotEntry write(CastVote c) {
        return BallotEntry.newBuilder()
                .setProposalId(c.proposalId())
                .setVote(vote(c.accountId(), c.inFavour()))
                .setAtMillis(c.atMillis())
                .build();
    }

    static CastVote read(BallotEntry c) {
        return new CastVote(
                c.getProposalId(),
                c.getVote().getAccount(),
                c.getVote().getInFavour(),
                c.getAtMillis());
    }

    private static VoteEntry vote(String account, boolean inFavour) {
        return VoteEntry.newBuilder().setAccount(account).setInFavour(inFavour).build();
    }

    static CountEntry write(CloseProposal c) {
        return CountEntry.newBuilder()
                .setProposalId(c.proposalId())
                .setAtMillis(c.atMillis())
                .build();
    }

    static CloseProposal read(CountEntry c) {
        return new CloseProposal(c.getProposalId(), c.getAtMillis());
    }

    static void write(ProposalRegistry assembly, PoolSnapshot.Builder snapshot) {
        snapshot.setVotingRules(write(assembly.rules()));
        assembly.proposals().values().forEach(p -> snapshot.addProposals(write(p)));
    }

    static ProposalRegistry read(PoolSnapshot snapshot) {
        SortedMap<String, Proposal> proposals = new TreeMap<>();
        snapshot.getProposalsList().stream()
                .map(VoteAdapter::read)
                .forEach(p -> proposals.put(p.id(), p));
        return new ProposalRegistry(
                snapshot.hasVotingRules() ? read(snapshot.getVotingRules()) : VotingRules.DEFAULT,
                proposals);
    }
}
