package coop.sahkar.deploy.server.home;

import coop.sahkar.base.datafolder.HostKey;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.deploy.cli.connect.PoolHttp;
import coop.sahkar.deploy.cli.connect.SavedAccount;
import coop.sahkar.deploy.cli.invite.JoinCommand;
import coop.sahkar.deploy.cli.member.DeviceEnrolment;
import coop.sahkar.deploy.cli.member.DeviceKey;
import coop.sahkar.deploy.cli.support.MachineName;
import coop.sahkar.deploy.server.coordinator.HomeSettings;
import coop.sahkar.governance.Policy;
import coop.sahkar.governance.reply.OperatorReplies.PolicyValues;
import coop.sahkar.governance.reply.PoolReplies.Health;
import coop.sahkar.governance.reply.PoolReplies.Installer;
import coop.sahkar.governance.reply.SignupReplies.NewInvitation;
import coop.sahkar.governance.vote.DeviceLabels;
import coop.sahkar.proto.tls.Credentials;
import coop.sahkar.proto.tls.InvitationLink;
import coop.sahkar.proto.tls.Role;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.io.Writer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import picocli.CommandLine;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * The account of the person who runs a home pool, and the links that it needs. It uses loopback
 * only.
 */
final class Founder {
    private static final Logger LOG = LoggerFactory.getLogger(Founder.class);
    private static final String NOTICE = "pool.withdrawal_notice_seconds";
    private static final String NAME = "about.name";

    private final Path data;
    private final HomeSettings settings;
    private final Credentials coordinator;

    Founder(Path data, HomeSettings settings, Credentials coordinator) {
        this.data = data;
        this.settings = settings;
        this.coordinator = coordinator;
    }

    private String pin() {
        return InvitationLink.pinOf(coordinator.authority());
    }

    /** A client with the key that the running coordinator has stored. */
    private PoolHttp host() {
        return PoolHttp.pinned(
                pin(),
                List.of(settings.loopback()),
                _ -> HostKey.read(data.resolve("coordinator")).orElse(""));
    }

    /** Makes a pool that was open to this machine require API keys, before others can reach it. */
    void requireKeys() {
        host().post("/v1/policy/settings", Map.of("settings", Map.of("anonymous", "off")));
    }

    /**
     * Creates an operator account for this machine unless it is signed in; returns what is shown
     * only once.
     */
    List<String> signUp(String name) throws IOException {
        SavedAccount saved = SavedAccount.load(data.resolve(SavedAccount.FOLDER)).orElse(null);
        if (saved != null) {
            if (saved.pin().isEmpty() || !saved.coordinators().contains(settings.loopback())) {
                SavedAccount.prepare(saved.folder(), coordinator.authorityPem());
                new SavedAccount(
                                saved.folder(),
                                saved.name(),
                                saved.key(),
                                List.of(settings.loopback()),
                                pin())
                        .save();
            }
            return List.of();
        }
        InvitationLink link =
                InvitationLink.parse(
                        host().post(
                                        "/v1/invitations",
                                        Map.of("role", "operator", "days", 1),
                                        NewInvitation.class)
                                .link());
        JoinCommand join = new JoinCommand();
        StringWriter result = new StringWriter();
        new CommandLine(join)
                .setOut(new PrintWriter(result))
                .setErr(new PrintWriter(Writer.nullWriter()))
                .parseArgs(
                        new InvitationLink(
                                        "https://" + settings.loopback(), link.secret(), link.pin())
                                .text(),
                        "--name=" + name,
                        "--data=" + data,
                        "--json");
        try {
            var _ = join.call();
        } catch (CommandFailure failure) {
            throw new CommandFailure(
                    failure.exitCode(),
                    "Your account was not created; if its name is the cause, choose another with --account NAME. "
                            + failure.getMessage(),
                    failure);
        }
        JsonNode account = JsonMapper.shared().readTree(result.toString());
        return List.of(
                "",
                "Your operator account is %s. Store these like passwords:".formatted(name),
                "  API key        " + account.path("key").asString(""),
                "  recovery code  " + account.path("recovery_code").asString(""));
    }

    /**
     * Lets the owner remove models at once, and names the pool, unless the policy says otherwise
     * already; false on failure.
     */
    boolean applyHomeDefaults() {
        try {
            PolicyValues policy = host().get("/v1/policy/settings", PolicyValues.class);
            Map<String, String> changes = new TreeMap<>();
            if (policy.value(NOTICE)
                    .equals(Integer.toString(Policy.DEFAULT.withdrawalNoticeSeconds()))) {
                changes.put(NOTICE, "0");
            }
            String machine = MachineName.byDefault(null);
            if (policy.value(NAME).isEmpty() && !machine.isEmpty()) {
                changes.put(NAME, machine);
            }
            if (!changes.isEmpty() && !policy.value("votes.members_decide").equals("on")) {
                host().post("/v1/policy/settings", Map.of("settings", changes));
            }
            return true;
        } catch (CommandFailure failure) {
            LOG.warn(
                    "removing a model keeps its notice period; 'sahkar policy set {}=0' ends that: {}",
                    NOTICE,
                    failure.getMessage());
            return false;
        }
    }

    /** True if the pool has a published model, or does not respond. */
    boolean hasModels() {
        try {
            return host().get("/health", Health.class).modelsPublished() > 0;
        } catch (CommandFailure _) {
            return true;
        }
    }

    /** True once the pool has a worker online. */
    boolean hasWorker() {
        try {
            return host().get("/health", Health.class).workersPresent() > 0;
        } catch (CommandFailure _) {
            return false;
        }
    }

    /**
     * The ways in, for this machine's browser, for friends, and for other computers of the founder.
     *
     * @param invite whether to create an invitation, which stays valid for a week
     * @param online false if no other computer could use a link
     */
    List<String> links(boolean invite, boolean online) {
        PoolHttp member =
                SavedAccount.load(data.resolve(SavedAccount.FOLDER))
                        .map(account -> host().withKey(account.key()))
                        .orElseGet(this::host);
        List<String> lines = new ArrayList<>();
        add(
                lines,
                "To chat in this PC's browser, sign in with this link within %d minutes:"
                        .formatted(DeviceLabels.LINK_VALIDITY.toMinutes()),
                () ->
                        settings.localUrl()
                                + "/account#"
                                + new DeviceEnrolment(member, data.resolve(DeviceKey.FILE), _ -> {})
                                        .createLinkSecret());
        if (!online) {
            return lines;
        }
        if (invite) {
            add(
                    lines,
                    "To invite a friend, send this link; 'sahkar invite' prints more:",
                    () -> host().post("/v1/invitations", Map.of(), NewInvitation.class).link());
            if (!settings.getsPublicCertificate()) {
                lines.add(
                        "Their browser first warns \"Your connection is not private\", since the pool makes its own certificate.");
            }
        } else {
            lines.addAll(List.of("", "To invite a friend, run 'sahkar invite'."));
        }
        add(
                lines,
                "To lend another Linux PC or Mac in this network, paste this there within an hour:",
                () -> {
                    Installer installer = member.get("/v1/installer", Installer.class);
                    return installer
                            .lan()
                            .orElse(installer.commands())
                            .sh()
                            .replace("{token}", member.joinToken(Role.WORKER).text());
                });
        lines.add(
                "For Windows, other networks or a new line, open %s/join"
                        .formatted(settings.localUrl()));
        return lines;
    }

    /** The pool also runs without a link, for example if the account has too many devices. */
    private static void add(List<String> lines, String heading, Supplier<String> link) {
        try {
            lines.addAll(List.of("", heading, "  " + link.get()));
        } catch (CommandFailure failure) {
            LOG.warn("a link was not created: {}", failure.getMessage());
        }
    }
}
