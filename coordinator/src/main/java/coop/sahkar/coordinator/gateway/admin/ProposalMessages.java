package coop.sahkar.coordinator.gateway.admin;

import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.governance.vote.Proposal.Result;
import coop.sahkar.proto.v1.PolicySetting;
import coop.sahkar.proto.v1.ProposalMessage;
import java.util.Locale;

/** Converts proposals to their public form, which has vote counts but not who voted. */
final class ProposalMessages {
    private static final String OPEN = "open";

    private ProposalMessages() {}

    static ProposalMessage toMessage(AccountService accounts, Proposal proposal) {
        ProposalMessage.Builder message =
                ProposalMessage.newBuilder()
                        .setId(proposal.id())
                        .setAuthor(accounts.nameOf(proposal.author()))
                        .setWhy(proposal.reason())
                        .setKind(proposal.motion().kind().label())
                        .setSubject(proposal.motion().subject())
                        .setSecretBallots(true)
                        .setOpenedAtMillis(proposal.openedAtMillis());
        proposal.changes()
                .forEach(change ->
                        message.addChanges(
                                PolicySetting.newBuilder()
                                        .setName(change.name())
                                        .setValue(change.value())));
        proposal.filing()
                .ifPresent(filing ->
                        message.setSecretBallots(filing.secret())
                                .setRecordIndex(filing.entry())
                                .setRecordEntry(
                                        accounts.localState()
                                                .governance()
                                                .record()
                                                .entry(filing.entry()))
                                .setOverriddenAt(filing.overriddenAtEntry()));
        proposal.result()
                .ifPresentOrElse(
                        result -> setDecidedTally(message, proposal, result),
                        () -> setOpenTally(message, accounts, proposal));
        return message.build();
    }

    private static void setDecidedTally(
            ProposalMessage.Builder message, Proposal proposal, Result result) {
        message.setClosesAtMillis(result.atMillis())
                .setOutcome(result.outcome().name().toLowerCase(Locale.ROOT))
                .setYes(result.yes())
                .setNo(result.no())
                .setMembers(result.members())
                .setVotesNeeded(proposal.votesNeeded(result.members()))
                .setLogIndex(result.logIndex());
    }

    private static void setOpenTally(
            ProposalMessage.Builder message, AccountService accounts, Proposal proposal) {
        int members = accounts.assembly().voters(proposal).size();
        int yes = (int) proposal.votes().values().stream().filter(vote -> vote).count();
        message.setClosesAtMillis(proposal.closesAtMillis())
                .setOutcome(OPEN)
                .setYes(yes)
                .setNo(proposal.votes().size() - yes)
                .setMembers(members)
                .setVotesNeeded(proposal.votesNeeded(members));
    }
}
