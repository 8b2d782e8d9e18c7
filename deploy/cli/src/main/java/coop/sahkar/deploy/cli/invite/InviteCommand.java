package coop.sahkar.deploy.cli.invite;

import coop.sahkar.base.HumanFormat;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.OperatorOptions;
import coop.sahkar.deploy.cli.connect.PoolHttp;
import coop.sahkar.deploy.cli.help.ActionHelp;
import coop.sahkar.deploy.cli.install.Advice;
import coop.sahkar.deploy.cli.support.Endpoint;
import coop.sahkar.deploy.cli.support.OutputOption;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.deploy.terminal.QrCode;
import coop.sahkar.deploy.terminal.StandardStreams;
import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.governance.reply.PoolReplies.PublicCertificate;
import coop.sahkar.governance.reply.SignupReplies.InvitationInfo;
import coop.sahkar.governance.reply.SignupReplies.NewInvitation;
import coop.sahkar.proto.Limits;
import java.net.URI;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code sahkar invite}. */
@Command(
        name = "invite",
        description = {
            "Create, list and revoke invitation links.",
            "",
            "A person who opens the link chooses a name, and gets an account, an API key and the command that lends a machine. Share it like a password. The link goes to stdout; a terminal also shows it as a QR code.",
            "",
            OperatorOptions.AUTH_HELP,
            "Members may invite too if the policy setting members_invite is on.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar invite                          one person, within seven days",
            "  sahkar invite --uses 20 --days 2       one link for a group",
            "  sahkar invite --role guest --uses 500  a link for a forum",
            "  sahkar invite --role operator",
            "  sahkar invite list",
            "  sahkar invite revoke inv-0f3a6c1d",
            "",
            "Next steps: send the link. It opens in a browser, or with 'sahkar join LINK'."
        })
public final class InviteCommand extends Subcommand {
    private static final String PATH = "/v1/invitations";

    enum Action {
        @ActionHelp(value = "Print a new invitation link.", options = "--uses --days --role")
        CREATE,
        @ActionHelp("List the invitations.")
        LIST,
        @ActionHelp(value = "Revoke an invitation.", parameters = "ID")
        REVOKE
    }

    @Mixin private OperatorOptions operator = new OperatorOptions();

    @Parameters(index = "0", paramLabel = "ACTION", arity = "0..1", defaultValue = "create")
    private Action action = Action.CREATE;

    @Parameters(index = "1", paramLabel = "ID", arity = "0..1", defaultValue = "")
    private String id = "";

    @Option(
            names = "--days",
            paramLabel = "N",
            defaultValue = "" + Limits.DEFAULT_INVITATION_DAYS,
            description =
                    "create: how many days the link is valid, at most "
                            + Limits.MAX_INVITATION_DAYS
                            + ". Default: ${DEFAULT-VALUE}.")
    private int days = Limits.DEFAULT_INVITATION_DAYS;

    @Option(
            names = "--uses",
            paramLabel = "N",
            defaultValue = "1",
            description =
                    "create: how many people may sign up with the link. Default: ${DEFAULT-VALUE}.")
    private int uses = 1;

    @Option(
            names = "--role",
            paramLabel = "ROLE",
            defaultValue = "member",
            description =
                    "create: the role of the new accounts, guest, member or operator. Use guest for a link that you post in public. Default: ${DEFAULT-VALUE}.")
    private String role = "member";

    @Mixin private OutputOption output = new OutputOption();

    @Override
    public Integer call() {
        switch (action) {
            case CREATE -> create(operator.http());
            case LIST -> list(operator.http());
            case REVOKE -> revoke();
        }
        return ExitCode.OK;
    }

    private void create(PoolHttp pool) {
        NewInvitation created =
                pool.post(
                        PATH,
                        Map.of("days", days, "uses", uses, "role", role.toLowerCase(Locale.ROOT)),
                        NewInvitation.class);
        InvitationInfo invitation = created.invitation();
        String link = created.link();
        if (StandardStreams.isStderrTerminal()) {
            note(QrCode.render(created.qr()));
        }
        output.print(out(), () -> created, () -> link);
        note(
                "This link admits %d %s%s until %s. It is shown only once; to revoke it, run 'sahkar invite revoke %s'."
                        .formatted(
                                uses,
                                invitation.role(),
                                uses == 1 ? "" : "s",
                                expiry(invitation),
                                invitation.id()));
        warnAboutLink(pool, link);
    }

    private void warnAboutLink(PoolHttp pool, String link) {
        String host = URI.create(link).getHost();
        if (host != null && new Endpoint(host.replaceAll("[\\[\\]]", ""), 0).isLoopback()) {
            note(
                    "The link works only on the coordinator's machine. To invite others, "
                            + Advice.OPEN_LOCAL_POOL.text()
                            + "; a server needs a public name (docs/guides/public.md).");
        }
        if (link.startsWith("http:")) {
            note(
                    "This pool has no TLS: the link and API keys travel unencrypted, and machines cannot prove their owner. To add TLS, stop the coordinator and run 'sahkar identity init'.");
        } else if (!hasTrustedCertificate(pool)) {
            note(
                    "This pool has no publicly trusted certificate, so browsers first warn \"Your connection is not private\". 'sahkar join LINK' needs none: the link identifies the pool's own CA.");
        }
    }

    private static boolean hasTrustedCertificate(PoolHttp pool) {
        try {
            return pool.get("/health/certificate", PublicCertificate.class).trusted();
        } catch (CommandFailure _) {
            return false; // The link exists already, so the command must not fail.
        }
    }

    private void list(PoolHttp pool) {
        List<InvitationInfo> invitations = pool.list(PATH, InvitationInfo.class);
        output.print(
                out(),
                () -> invitations,
                () ->
                        invitations.isEmpty()
                                ? "No invitations yet; create one with 'sahkar invite'."
                                : table(invitations));
    }

    private static Table table(List<InvitationInfo> invitations) {
        Table table = new Table("INVITATION", "BY", "ROLE", "USES LEFT", "EXPIRES", "STATE");
        for (InvitationInfo invitation : invitations) {
            table.row(
                    invitation.id(),
                    invitation.createdBy().orElse("(coordinator)"),
                    invitation.role(),
                    invitation.usesLeft(),
                    expiry(invitation),
                    invitation.state());
        }
        return table;
    }

    private static String expiry(InvitationInfo invitation) {
        return HumanFormat.timestamp(invitation.expiresAt() * 1_000);
    }

    /**
     * Returns an invitation's id. Anything else could be the link itself, which must stay out of
     * URLs.
     */
    public static String checkedId(String id) {
        if (!id.strip().matches("inv-[0-9a-f]{1,32}")) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "Specify the invitation's id, such as inv-0f3a6c1d; 'sahkar invite list' shows the ids.");
        }
        return id.strip();
    }

    private void revoke() {
        InvitationInfo revoked =
                operator.http().delete(PATH + "/" + checkedId(id), InvitationInfo.class);
        output.print(
                out(),
                () -> revoked,
                () ->
                        "Revoked %s. Accounts that it has created remain; 'sahkar people --invitation %1$s' lists them."
                                .formatted(id.strip()));
    }
}
