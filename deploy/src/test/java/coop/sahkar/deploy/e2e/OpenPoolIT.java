package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.deploy.cli.connect.PoolOptions;
import coop.sahkar.deploy.cli.connect.SavedAccount;
import coop.sahkar.deploy.cli.member.PoolWarnings;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.proto.tls.InvitationLink;
import coop.sahkar.testing.ReservedPort;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * An operator's first week with an open pool, through the commands. Each person has their own data
 * folder.
 */
@SystemStage
class OpenPoolIT {
    private static final String HOST = "server";
    private static final String OPERATOR = "bela";
    private static final String GUEST_CODE = "sahkar-guest-[0-9a-f-]+";

    @TempDir private Path scratch = Path.of("");

    /** The pool's URL, with the pin that stands in for a public certificate. */
    private String url = "";

    @Test
    void theOperatorsWeek() throws Exception {
        try (ReservedPort port = new ReservedPort();
                Node coordinator =
                        start(
                                HOST,
                                "coordinator",
                                "init",
                                "--public",
                                port.address(),
                                "--open",
                                "--no-acme",
                                "--listen",
                                port.address(),
                                "--raft-listen",
                                "127.0.0.1:0",
                                "--timeout-factor",
                                "" + TestDefaults.TIMEOUT_FACTOR)) {
            PublicPool.awaitOutput(coordinator, "sahkar doctor");
            assertThat(coordinator.output())
                    .contains("open to anyone")
                    .doesNotContain("Warning: anyone");
            InvitationLink link =
                    InvitationLink.parse(
                            PublicPool.find("https://\\S+/invite#\\S+", coordinator.output()));
            url = link.baseUrl() + "/#" + link.pin();
            succeed(OPERATOR, "join", link.text(), "--name", OPERATOR);
            await("the current feature level")
                    .until(() -> run(HOST, "lockdown", "off").exitCode() == 0);
            aGuestSignsUpAndRecovers();
            aGuestLendsAndIsWarned();
            aKeyIsRestrictedToMembers();
            theOperatorActsOnOnePerson();
            theOperatorEndsARaid();
            accountsEnd();
        }
    }

    private void aGuestSignsUpAndRecovers() {
        assertThat(succeed(HOST, "policy", "set", "about.terms=Be kind.").lines())
                .containsExactly("about.terms=Be kind.");
        InProcessCli.Run joined = run("lost", "join", url, "--name", "ravi");
        assertThat(joined.out()).as(joined.err()).contains("as ravi (guest)");
        assertThat(joined.err()).contains("Terms of use: Be kind.", "store and alter", "90 days");
        assertThat(fail("lost", "member", "register")).contains("is for members");
        assertThat(fail("lost", "people")).containsIgnoringCase("operator");

        String first = PublicPool.find(GUEST_CODE, joined.out());
        String second = succeed("lost", "member", "recovery-code").strip();
        assertThat(fail("ravi", "join", url, "--recovery-code", first))
                .containsIgnoringCase("recovery code");
        String third =
                PublicPool.find(
                        GUEST_CODE,
                        succeed("ravi", "join", url, "--recovery-code", " " + second + "."));
        fail("lost", "keys", "list");
        assertThat(succeed("lost", "member", "recover", "--recovery-code", third))
                .startsWith("sk-sahkar-");
        String fourth = succeed("lost", "member", "recovery-code").strip();
        succeed("ravi", "join", url, "--recovery-code", fourth);
        assertThat(succeed("ravi", "member")).contains("ravi is a guest");
    }

    private void aGuestLendsAndIsWarned() throws IOException {
        assertThat(fail("ravi", "member", "apply", "Please.")).contains("who lends a machine");
        succeed(OPERATOR, "notice", "set", "Restart at six.");
        assertThat(chatWarnings("ravi"))
                .containsExactly("Notice: Restart at six.", PoolWarnings.GUESTS_SERVE);
        assertThat(chatWarnings(OPERATOR)).containsExactly("Notice: Restart at six.");
        try (Node worker =
                start(
                        "ravi",
                        "worker",
                        "--name",
                        "attic",
                        "--speed",
                        "" + Pool.WORKER_SPEED,
                        "--threads",
                        "1")) {
            PublicPool.awaitOutput(worker, "Notice from the pool: Restart at six.");
            assertThat(succeed(OPERATOR, "status")).contains("attic [guest]");
            aDonorTakesANameAndApplies();
            succeed(HOST, "policy", "set", "guests.need_consent=off", "guests.idle_days=0");
            assertThat(run(OPERATOR, "doctor", "--json").out())
                    .contains("guests_serve_members", "guests_never_expire");
            succeed(HOST, "policy", "set", "guests.need_consent=on", "guests.idle_days=90");
            assertThat(run(OPERATOR, "doctor", "--json").out()).doesNotContain("guests_");

            succeed(OPERATOR, "lockdown", "on", "--reason", "A test.");
            PublicPool.awaitOutput(
                    worker,
                    "gets no work until the lockdown ends: A test. Questions go to the pool's operators. Restart at six.");
            succeed(OPERATOR, "lockdown", "off");
            succeed(OPERATOR, "people", "suspend", "ravi", "--reason", "Sold an API key.");
            PublicPool.awaitOutput(worker, "account is suspended: Sold an API key. Only");
            assertThat(fail("ravi", "chat", "--model", "any", "Hello"))
                    .contains("Sold an API key.")
                    .doesNotContain("Sign this machine in");
            succeed(OPERATOR, "people", "reinstate", "ravi");
        }
        succeed(OPERATOR, "notice", "clear");
        assertThat(succeed("ravi", "notice")).contains("no notice");
    }

    private void aDonorTakesANameAndApplies() {
        assertThat(fail("ravi", "member", "public-name", OPERATOR)).contains("another account");
        assertThat(succeed("ravi", "member", "public-name", "Ravi's attic"))
                .contains("under the name Ravi's attic");
        assertThat(succeed("ravi", "member", "public-name", "off")).contains("no public name");
        assertThat(succeed("ravi", "member", "apply", "I lend a PC.")).contains("is open until");
        assertThat(succeed(HOST, "people", "--applicants"))
                .contains("ravi", "I lend a PC.")
                .doesNotContain(OPERATOR);
        succeed("ravi", "member", "cancel-application");
        await().untilAsserted(() ->
                assertThat(succeed(HOST, "people", "--applicants")).doesNotContain("ravi"));
    }

    /** A file named like the entry must not be read as arguments. */
    private void aKeyIsRestrictedToMembers() throws IOException {
        Files.writeString(scratch.resolve("members"), "--no-such-option");
        ProcessBuilder command =
                new Distribution(scratch)
                        .command(withData("ravi", "keys", "create", "--served-by", "@members"));
        try (Node keys = Node.start(command.directory(scratch.toFile()), "keys", scratch)) {
            PublicPool.awaitOutput(keys, "workers of @members");
        }
    }

    private void theOperatorActsOnOnePerson() {
        succeed(HOST, "policy", "set", "tiers.slow.requests_per_minute=1");
        assertThat(succeed(OPERATOR, "people", "tier", "ravi", "--tier", "slow"))
                .contains("1 account", "ravi");
        assertThat(fail(OPERATOR, "people", "suspend", "ravi")).contains("--reason");
        succeed(
                OPERATOR,
                "people",
                "suspend",
                "ravi",
                "--reason",
                "Too many requests.",
                "--block",
                "7d");
        assertThat(succeed(HOST, "people", "--suspended"))
                .contains("guest, suspended", "slow")
                .doesNotContain(OPERATOR);
        assertThat(fail("ravi", "keys", "list")).contains("Too many requests.");
        assertThat(fail("ravi2", "join", url, "--name", "ravi2")).contains("are blocked until");
        succeed(
                HOST,
                "people",
                "unblock",
                PublicPool.find("blk-\\w+", succeed(HOST, "people", "blocks")));
        succeed(OPERATOR, "people", "reinstate", "ravi");
        assertThat(succeed("ravi", "keys", "list")).containsPattern("default +ravi");

        String block = succeed(OPERATOR, "people", "block", "127.0.0.0/24", "--reason", "Spam.");
        assertThat(fail("ravi2", "join", url, "--name", "ravi2")).contains("Spam.");
        succeed(OPERATOR, "people", "unblock", PublicPool.find("blk-\\w+", block));
        assertThat(succeed(OPERATOR, "people", "reports")).contains("No response");
    }

    private void theOperatorEndsARaid() {
        InProcessCli.Run invited = run(OPERATOR, "invite", "--role", "guest", "--uses", "9");
        String invitation = PublicPool.find("inv-\\w+", invited.err());
        assertThat(succeed("raider", "join", invited.out(), "--name", "raider"))
                .contains("(guest)");

        assertThat(succeed(OPERATOR, "lockdown", "on", "--since", "2h", "--reason", "A raid."))
                .contains("2 guests");
        assertThat(fail("raider", "keys", "list")).contains("A raid.");
        fail("late", "join", url, "--name", "late");
        assertThat(run(OPERATOR, "doctor", "--json").out()).contains("lockdown_active");
        assertThat(fail(OPERATOR, "people", "delete", "--since", "2h", "--suspended", "--yes"))
                .contains("does not take --suspended");
        assertThat(fail(OPERATOR, "people", "delete", "--invitation", invitation))
                .contains("1 guest,", "--yes");
        assertThat(succeed(OPERATOR, "people", "delete", "--invitation", invitation, "--yes"))
                .contains("Deleted 1 account: raider.");
        assertThat(succeed(HOST, "lockdown", "off")).contains("is off");
        assertThat(fail("late", "join", invited.out(), "--name", "late")).contains("revoked");
    }

    private void accountsEnd() {
        succeed("meera", "join", url, "--name", "meera");
        succeed(OPERATOR, "people", "admit", "meera");
        assertThat(succeed("meera", "member", "register")).contains("meera has a vote");
        assertThat(fail("meera", "member", "delete-account", "--yes")).contains("Only a guest");

        assertThat(fail("ravi", "member", "delete-account")).contains("--yes");
        succeed("ravi", "member", "delete-account", "--yes");
        assertThat(SavedAccount.load(scratch.resolve("ravi").resolve(SavedAccount.FOLDER)))
                .isEmpty();
        assertThat(succeed(HOST, "people")).contains("meera").doesNotContain("ravi");

        succeed(HOST, "policy", "set", "signup.open=off");
        assertThat(fail("late", "join", url, "--name", "late"))
                .contains("requires an invitation link");
    }

    /** The chat prints these only on a terminal. */
    private List<String> chatWarnings(String person) {
        return PoolWarnings.beforeChat(
                new PoolOptions().withDataFolder(scratch.resolve(person)), "", List.of());
    }

    private Node start(String person, String... command) throws IOException {
        return Node.start(
                new Distribution(scratch).command(withData(person, command)), person, scratch);
    }

    private InProcessCli.Run run(String person, String... command) {
        return InProcessCli.run(
                Map.of("HOME", scratch.toString()),
                withData(person, command).toArray(String[]::new));
    }

    private List<String> withData(String person, String... command) {
        return Stream.concat(
                        Stream.of(command), Stream.of("--data", scratch.resolve(person).toString()))
                .toList();
    }

    private String succeed(String person, String... command) {
        return Pool.succeeded(run(person, command));
    }

    /** Runs a command that must fail, and returns its error. */
    private String fail(String person, String... command) {
        InProcessCli.Run failed = run(person, command);
        assertThat(failed.exitCode()).as(failed.out()).isNotZero();
        return failed.err();
    }
}
