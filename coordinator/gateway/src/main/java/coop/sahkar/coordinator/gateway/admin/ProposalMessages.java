package coop.sahkar.coordinator.gateway.admin;

import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.gateway.page.WorkerPseudonyms;
import coop.sahkar.governance.vote.Motion;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.governance.vote.Proposal.Result;
import coop.sahkar.proto.v1.PolicySetting;
import coop.sahkar.proto.v1.ProposalMessage;
import java.util.Arrays;
import java.util.EnumSet;
import java.util.Locale;
import java.util.Set;
import java.util.stream.Collectors;

/** Converts proposals to their public form, which has vote counts but not who voted. */
final class ProposalMessages {
    private static final String OPEN = "open";

    /** The other kinds are about accounts or their machines. */
    private static final Set<Motion.Kind> IMPERSONAL =
            EnumSet.of(
                    Motion.Kind.POLICY,
                    Motion.Kind.PUBLISH,
                    Motion.Kind.REPLACE,
                    Motion.Kind.WITHDRAW);

    private ProposalMessages() {}

    /** Returns a proposal's rationale for visitors; empty if it is about a person. */
    static String publicRationale(Proposal proposal) {
        return IMPERSONAL.contains(proposal.motion().kind()) ? proposal.reason() : "";
    }

    /** Returns the message for visitors, with labels instead of account names. */
    static ProposalMessage redact(
            ProposalMessage message, Proposal proposal, WorkerPseudonyms names) {
        Motion.Kind kind = proposal.motion().kind();
        ProposalMessage.Builder visible =
                message.toBuilder()
                        .setAuthor(names.pseudonym(message.getAuthor()))
                        .setWhy(publicRationale(proposal))
                        .clearRecordEntry();
        if (!IMPERSONAL.contains(kind) && kind != Motion.Kind.OVERTURN) {
            visible.setSubject(
                    Arrays.stream(message.getSubject().split(",", -1))
                            .map(names::pseudonym)
                            .collect(Collectors.joining(",")));
        }
        return visible.build();
    }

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
