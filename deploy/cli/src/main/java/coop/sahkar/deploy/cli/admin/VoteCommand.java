package coop.sahkar.deploy.cli.admin;

import coop.sahkar.base.HumanFormat;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.OperatorOptions;
import coop.sahkar.deploy.cli.help.ActionHelp;
import coop.sahkar.deploy.cli.member.SignedBallots;
import coop.sahkar.deploy.cli.support.OutputOption;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.governance.vote.Motion;
import coop.sahkar.proto.v1.ListProposalsRequest;
import coop.sahkar.proto.v1.PolicySetting;
import coop.sahkar.proto.v1.ProposalMessage;
import coop.sahkar.proto.v1.ProposeRequest;
import coop.sahkar.proto.v1.VoteRequest;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code sahkar vote}. */
@Command(
        name = "vote",
        description = {
            "Propose a change of policy, models or members, or vote on one.",
            "",
            "Each member has one vote, signed with their own key (see 'sahkar member'). Ballots are published in the record. Service accounts and members who joined after the proposal cannot vote. A proposal with more than half of the votes is carried out as soon as the remaining votes cannot change the result, or after three days if it has a quorum. These rules are the 'votes.' settings in 'sahkar policy', and can be voted on like any other setting.",
            "",
            "Operators can make these changes directly until votes.members_decide=on is set; after that, only votes can.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar vote                                        list open and decided proposals",
            "  sahkar vote propose --reason 'demand has grown' tiers.member.requests_per_minute=60",
            "  sahkar vote propose --reason 'lends two machines' --admit asha",
            "  sahkar vote show p-3f2a91                          one proposal, with its reason",
            "  sahkar vote yes p-3f2a91",
            "  sahkar vote no p-3f2a91",
            "  sahkar policy set votes.members_decide=on          the operator hands the policy to the members"
        })
public final class VoteCommand extends Subcommand {
    enum Action {
        @ActionHelp("List the open and the decided proposals.")
        LIST,
        @ActionHelp(value = "Show one proposal, with its reason.", parameters = "ID")
        SHOW,
        @ActionHelp(
                value = "Propose new settings, or another change.",
                parameters = "[NAME=VALUE...]",
                options =
                        "--reason --publish --replace --withdraw --admit --expel --appoint --recall --overturn --approve-key")
        PROPOSE,
        @ActionHelp(value = "Vote for a proposal.", parameters = "ID")
        YES,
        @ActionHelp(value = "Vote against a proposal.", parameters = "ID")
        NO
    }

    @Mixin private OperatorOptions member = OperatorOptions.ofMember();
    @Mixin private MotionOptions motions = new MotionOptions();

    @Parameters(index = "0", paramLabel = "ACTION", arity = "0..1", defaultValue = "list")
    private Action action = Action.LIST;

    @Parameters(index = "1..*", paramLabel = "WHAT")
    private List<String> arguments = List.of();

    @Option(
            names = {"--reason", "--why"},
            paramLabel = "TEXT",
            defaultValue = "",
            description = "propose: the reason for the change, in a sentence or two.")
    private String reason = "";

    @Mixin private OutputOption output = new OutputOption();

    @Override
    public Integer call() {
        if (action != Action.PROPOSE && !motions.given().isEmpty()) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "That option belongs to 'sahkar vote propose'; to vote, name the proposal's id.");
        }
        switch (action) {
            case LIST -> list();
            case SHOW -> show();
            case PROPOSE -> propose();
            case YES -> vote(true);
            case NO -> vote(false);
        }
        return ExitCode.OK;
    }

    private void propose() {
        List<Motion> given = motions.given();
        if (given.size() != (arguments.isEmpty() ? 1 : 0) || reason.isBlank()) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "Specify the change and its reason: sahkar vote propose --reason 'TEXT' NAME=VALUE, or instead one option such as --admit NAME; 'sahkar policy' lists the settings.");
        }
        Motion motion = given.isEmpty() ? Motion.POLICY : given.getFirst();
        ProposeRequest request =
                ProposeRequest.newBuilder()
                        .setWhy(reason)
                        .setKind(motion.kind().label())
                        .setSubject(motion.subject())
                        .addAllChanges(arguments.stream().map(PolicyCommand::parseSetting).toList())
                        .build();
        ProposalMessage proposal = member.call(stub -> stub.propose(request));
        output.print(out(), () -> fields(proposal), proposal::getId);
        note(
                "%s can vote until %s: sahkar vote yes %s"
                        .formatted(
                                proposal.getMembers() == 1
                                        ? "One member"
                                        : "The %d members".formatted(proposal.getMembers()),
                                HumanFormat.timestamp(proposal.getClosesAtMillis()),
                                proposal.getId()));
        note(ballotVisibility(proposal));
    }

    /** Returns the proposal id from the arguments, which must hold exactly one. */
    private String proposalId() {
        if (arguments.size() != 1) {
            throw new CommandFailure(
                    ExitCode.USAGE, "Name one proposal; 'sahkar vote' lists them.");
        }
        return arguments.getFirst();
    }

    private void vote(boolean inFavour) {
        VoteRequest request =
                VoteRequest.newBuilder().setProposalId(proposalId()).setInFavour(inFavour).build();
        ProposalMessage proposal = proposal();
        note(
                "%s: %s%n%s"
                        .formatted(
                                proposal.getId(), changes(proposal), ballotVisibility(proposal)));
        ProposalMessage updated =
                SignedBallots.cast(member, proposal, inFavour)
                        ? proposal()
                        : member.call(stub -> stub.vote(request));
        output.print(
                out(),
                () -> fields(updated),
                () -> "%s: %s".formatted(updated.getId(), formatTally(updated)));
    }

    private List<ProposalMessage> proposals() {
        return member.call(stub -> stub.listProposals(ListProposalsRequest.getDefaultInstance()))
                .getProposalsList();
    }

    private ProposalMessage proposal() {
        String id = proposalId();
        return proposals().stream()
                .filter(candidate -> candidate.getId().equals(id))
                .findFirst()
                .orElseThrow(() ->
                        new CommandFailure(
                                ExitCode.FAILED,
                                "There is no proposal %s; 'sahkar vote' lists them."
                                        .formatted(id)));
    }

    private void show() {
        ProposalMessage proposal = proposal();
        output.print(out(), () -> fields(proposal), () -> text(proposal));
    }

    private static String text(ProposalMessage proposal) {
        String changes =
                proposal.getChangesCount() == 0
                        ? "  %s%n".formatted(changes(proposal))
                        : proposal.getChangesList().stream()
                                .map(change ->
                                        "  %s=%s%n".formatted(change.getName(), change.getValue()))
                                .collect(Collectors.joining());
        String until =
                proposal.getOutcome().equals("open")
                        ? " until " + HumanFormat.timestamp(proposal.getClosesAtMillis())
                        : "";
        return "%s by %s: %s%n%s%s%s: %s%n%s"
                .formatted(
                        proposal.getId(),
                        proposal.getAuthor(),
                        proposal.getWhy(),
                        changes,
                        proposal.getOutcome().replace('_', ' '),
                        until,
                        formatTally(proposal),
                        remarks(proposal));
    }

    /**
     * Returns a line on the quorum and the ballots of an open proposal, or on an operator's
     * override.
     */
    private static String remarks(ProposalMessage proposal) {
        if (proposal.getOutcome().equals("open")) {
            return "  Quorum: %d. %s%n"
                            .formatted(proposal.getVotesNeeded(), ballotVisibility(proposal))
                    + consequences(proposal);
        }
        return proposal.getOverriddenAt() == 0
                ? ""
                : "  An operator has overridden it; see entry %d in 'sahkar record'.%n"
                        .formatted(proposal.getOverriddenAt());
    }

    private static String consequences(ProposalMessage proposal) {
        return switch (proposal.getKind()) {
            case "approve_key" ->
                    "  Vote yes only if this member has told you the device id in person or by phone.%n"
                            .formatted();
            case "recall", "expel" ->
                    "  The API keys that this account issued for others will be revoked. If this removes the last operator, every member may then invite.%n"
                            .formatted();
            default -> "";
        };
    }

    private static boolean hasSecretBallots(ProposalMessage proposal) {
        return proposal.getSecretBallots() || proposal.getRecordEntry().isEmpty();
    }

    private static String ballotVisibility(ProposalMessage proposal) {
        return hasSecretBallots(proposal)
                ? "Only the coordinators see how you vote."
                : "Everyone who can read the record sees how you vote.";
    }

    private static String formatTally(ProposalMessage proposal) {
        return "%d for it, %d against, of %d members."
                .formatted(proposal.getYes(), proposal.getNo(), proposal.getMembers());
    }

    private void list() {
        List<ProposalMessage> proposals = proposals();
        output.print(
                out(),
                () -> proposals.stream().map(VoteCommand::fields).toList(),
                () ->
                        proposals.isEmpty()
                                ? "No proposals yet; see 'sahkar vote propose --help'."
                                : table(proposals));
    }

    private static String table(List<ProposalMessage> proposals) {
        Table table = new Table("PROPOSAL", "BY", "STATE", "UNTIL", "YES", "NO", "OF", "CHANGES");
        StringBuilder reasons = new StringBuilder();
        for (ProposalMessage proposal : proposals) {
            table.row(
                    proposal.getId(),
                    proposal.getAuthor(),
                    proposal.getOutcome().replace('_', ' '),
                    HumanFormat.timestamp(proposal.getClosesAtMillis()),
                    proposal.getYes(),
                    proposal.getNo(),
                    proposal.getMembers(),
                    changes(proposal));
            reasons.append("%s: %s%n".formatted(proposal.getId(), proposal.getWhy()))
                    .append(remarks(proposal));
        }
        return table + "\n" + reasons;
    }

    private static String changes(ProposalMessage proposal) {
        if (proposal.getChangesCount() == 0) {
            return proposal.getKind() + " " + proposal.getSubject();
        }
        return proposal.getChangesList().stream()
                .map(change -> change.getName() + "=" + change.getValue())
                .collect(Collectors.joining(" "));
    }

    private static Map<String, Object> fields(ProposalMessage proposal) {
        Map<String, Object> changes = new LinkedHashMap<>();
        for (PolicySetting change : proposal.getChangesList()) {
            changes.put(change.getName(), change.getValue());
        }
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("id", proposal.getId());
        fields.put("author", proposal.getAuthor());
        fields.put("why", proposal.getWhy());
        fields.put("changes", changes);
        fields.put("opened_at", HumanFormat.timestamp(proposal.getOpenedAtMillis()));
        fields.put("closes_at", HumanFormat.timestamp(proposal.getClosesAtMillis()));
        fields.put("outcome", proposal.getOutcome());
        fields.put("yes", proposal.getYes());
        fields.put("no", proposal.getNo());
        fields.put("members", proposal.getMembers());
        fields.put(
                "kind",
                proposal.getKind().isEmpty() ? Motion.Kind.POLICY.label() : proposal.getKind());
        fields.put("subject", proposal.getSubject());
        fields.put("votes_needed", proposal.getVotesNeeded());
        fields.put("secret_ballots", hasSecretBallots(proposal));
        fields.put("overridden", proposal.getOverriddenAt() != 0);
        return fields;
    }
}
