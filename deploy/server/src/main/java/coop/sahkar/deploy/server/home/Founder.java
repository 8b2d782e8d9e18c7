package coop.sahkar.deploy.server.home;

import coop.sahkar.base.datafolder.HostKey;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.deploy.cli.connect.PoolHttp;
import coop.sahkar.deploy.cli.connect.SavedAccount;
import coop.sahkar.deploy.cli.invite.JoinCommand;
import coop.sahkar.deploy.cli.member.DeviceEnrolment;
import coop.sahkar.deploy.cli.member.DeviceKey;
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

    private final Path data;
    private final HomeSettings settings;
    private final Credentials coordinator;

    Founder(Path data, HomeSettings settings, Credentials coordinator) {
        this.data = data;
        this.settings = settings;
        this.coordinator = coordinator;
    }

    String pin() {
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
            if (saved.pin().isEmpty()) {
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
                        host().post("/v1/invitations", Map.of("role", "operator", "days", 1))
                                .path("link")
                                .asString(""));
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
     * The ways in, for this machine's browser, for friends, and for other computers of the founder.
     */
    List<String> links() {
        PoolHttp member =
                SavedAccount.load(data.resolve(SavedAccount.FOLDER))
                        .map(account -> host().withKey(account.key()))
                        .orElseGet(this::host);
        List<String> lines = new ArrayList<>();
        add(
                lines,
                "To sign this PC's browser in, open this within %d minutes:"
                        .formatted(DeviceLabels.LINK_VALIDITY.toMinutes()),
                () ->
                        settings.localUrl()
                                + "/account#"
                                + new DeviceEnrolment(member, data.resolve(DeviceKey.FILE), _ -> {})
                                        .createLinkSecret());
        add(
                lines,
                "To invite a friend, send this link; 'sahkar invite' prints more:",
                () -> host().post("/v1/invitations", Map.of()).path("link").asString(""));
        add(
                lines,
                "To lend another computer of yours, paste this there within an hour:",
                () ->
                        member.get("/v1/installer")
                                .path("sh")
                                .asString("")
                                .replace("{token}", member.joinToken(Role.WORKER).text()));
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
