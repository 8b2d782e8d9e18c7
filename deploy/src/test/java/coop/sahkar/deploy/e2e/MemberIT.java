package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.CoordinatorOptions;
import coop.sahkar.coordinator.gateway.Gateway;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.coordinator.state.command.Command.PostUsage;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.deploy.cli.connect.SavedAccount;
import coop.sahkar.deploy.cli.support.ResourceScope;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.governance.ledger.ActivityHistory;
import coop.sahkar.governance.ledger.Ledger;
import coop.sahkar.governance.ledger.UsageBatch;
import coop.sahkar.governance.ledger.Work;
import coop.sahkar.governance.reply.AccountReplies.NewOwnKey;
import coop.sahkar.governance.reply.AccountReplies.OwnKey;
import coop.sahkar.governance.vote.Member;
import coop.sahkar.governance.vote.SigningKey;
import coop.sahkar.proto.tls.JoinToken;
import coop.sahkar.proto.tls.Joining;
import coop.sahkar.proto.tls.NodeFolder;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Members of a pool with TLS sign ballots and manage their devices, each with their own data
 * folder.
 */
@SystemStage
class MemberIT {
    private static final List<String> MEMBERS = List.of("asha", "bela", "omar");

    @TempDir private Path scratch = Path.of("");
    private final ResourceScope resources = new ResourceScope();
    private Coordinator coordinator;
    private String address = "";
    private String link = "";
    private long batches;

    @BeforeEach
    void foundAPoolThatItsMembersGovern() {
        succeed("server", "identity", "init", "--name", "forest", "--id", "alpha");
        coordinator =
                resources.add(
                        Coordinator.start(
                                CoordinatorOptions.single(
                                                "alpha", scratch.resolve("server/coordinator"))
                                        .withStartTimeout((int) TestDefaults.HANG.toMillis()),
                                TestDefaults.TIME));
        address =
                "127.0.0.1:"
                        + resources
                                .add(
                                        Gateway.start(
                                                coordinator,
                                                GatewayOptions.defaults()
                                                        .withAddress("127.0.0.1", 0)))
                                .port();
        coordinator.announce(address);
        await().until(() -> state().governance().hasRecord());
        link = coordinator.invitations().createFounderLink("https://" + address).orElseThrow();
        succeed("omar", "join", link, "--name", "omar");
        join("asha");
        join("bela");
        succeed("omar", "policy", "set", "votes.members_decide=on");
    }

    @AfterEach
    void stop() {
        resources.close();
    }

    @Test
    void membersAdmitANewcomerOverturnARevocationAndRecallTheOperator() {
        join("chen");
        assertThat(succeed("chen", "member")).contains("chen has no vote");
        adopt("--admit", " Chen ");
        assertThat(succeed("chen", "member", "list")).containsPattern("chen +yes +no +2");

        String oldKey = account("asha").key();
        String keyId =
                account("asha").http().list("/v1/account/keys", OwnKey.class).getFirst().id();
        assertThat(fail("omar", "keys", "revoke", keyId)).contains("--reason");
        int entry = state().governance().record().size();
        String reason = "100% leaked + \u0938\u0939";
        succeed("omar", "keys", "revoke", keyId, "--reason", reason);
        assertThat(state().governance().record().entry(entry)).contains("\"by\":\"omar\"", reason);
        fail("asha", "member");
        succeed("asha", "member", "recover");
        adopt("--overturn", "#" + entry);
        assertThat(succeed("asha", "member", "--key", oldKey)).contains("asha has a vote");

        adopt("--recall", "omar");
        assertThat(fail("omar", "publish", Distribution.bundledModel().toString()))
                .contains("omar is no longer an operator");
    }

    @Test
    void anUnnamedDeviceNamesItselfAndItsRemovalRevokesOnlyItsSavedKey() {
        succeed("laptop", "join", link, "--key", newKey("asha"));
        String code = succeed("laptop", "member", "register").strip();
        String id = new SigningKey(code).id();
        assertThat(succeed("asha", "member", "add-device", code))
                .contains(id)
                .doesNotContain(id + ":");

        String editorKey = newKey("asha");
        assertThat(succeed("laptop", "member", "--key", editorKey)).contains(id + ": Command line");
        succeed("asha", "member", "remove-device", id);

        for (String command : List.of("member", "vote", "usage")) {
            assertThat(fail("laptop", command)).as(command).contains("This API key was revoked");
        }
        assertThat(succeed("asha", "member", "--key", editorKey)).contains("asha has a vote");
    }

    private String newKey(String person) {
        return account(person).http().post("/v1/account/keys", Map.of(), NewOwnKey.class).key();
    }

    @Test
    void aSecondDeviceVotesOnlyWhileItIsApproved() {
        succeed("laptop", "join", link, "--key", account("asha").key());
        String id =
                succeed("bela", "vote", "propose", "--reason", "helps", "--appoint", "bela")
                        .strip();
        assertThat(run("laptop", "status").err()).contains("1 proposal awaits your vote");
        assertThat(succeed("laptop", "vote")).contains("appoint bela", "sees how you vote");
        assertThat(fail("laptop", "vote", "yes", id)).contains("only a signed ballot");

        String code = succeed("laptop", "member", "register").strip();
        assertThat(fail("asha", "member", "add-device", code.substring(0, 80)))
                .contains("copy it again");
        succeed(
                "asha",
                "member",
                "add-device",
                "\"" + code.substring(0, 80) + "\r\n" + code.substring(80) + "\" ");
        assertThat(succeed("laptop", "vote", "yes", id)).contains("1 for it");
        assertThat(run("asha", "status").err()).doesNotContain("awaits");

        succeed("asha", "member", "remove-device", new SigningKey(code).id());
        assertThat(fail("laptop", "vote", "no", id)).contains("only a signed ballot");
        succeed("laptop", "member", "replace");
        assertThat(run("asha", "status").err()).contains("will be replaced");
        succeed("asha", "member", "cancel-replacement");
        assertThat(run("asha", "status").err()).doesNotContain("will be replaced");
    }

    @Test
    void aDeviceHasANameAndIsSignedOutWhenItIsRemoved() {
        succeed("laptop", "join", succeed("asha", "member", "link"));
        String id =
                succeed("laptop", "member")
                        .replaceFirst(
                                "(?s).*Device (\\w{16}): Command line[^\\n]*since[^\\n]*this machine.*",
                                "$1");
        String path = "/v1/account/signing-keys/" + id;
        account("laptop").http().post(path, Map.of("name", "Old laptop"));
        assertThatThrownBy(() -> account("bela").http().post(path, Map.of("name", "Mine")))
                .hasMessageContaining("no such device");
        assertThatThrownBy(() -> account("laptop").http().post(path, Map.of("name", "a\nb")))
                .hasMessageContaining("one line");
        assertThat(succeed("asha", "member")).contains(id + ": Old laptop, since");
        assertThat(succeed("bela", "record")).doesNotContain("Old laptop");

        succeed("asha", "member", "remove-device", id);

        assertThat(fail("laptop", "member")).containsIgnoringCase("API key");
        assertThat(succeed("asha", "member")).doesNotContain(id);
        succeed("asha", "record", "verify");
    }

    @Test
    void aReplacementWithAnIssuedKeyNeedsAnotherMembersApproval() {
        String issued = succeed("omar", "keys", "create", "--account", "asha").strip();
        assertThat(succeed("asha", "keys"))
                .containsPattern("sign-up +any +asha")
                .containsPattern("any +omar");
        succeed("laptop", "join", link, "--key", issued);

        String notice = run("laptop", "member", "replace").err();
        String subject = notice.replaceFirst("(?s).*--approve-key (asha:\\w{16}).*", "$1");
        assertThat(succeed("bela", "member", "list")).contains("after approval of " + subject);
        String id =
                succeed(
                                "bela",
                                "vote",
                                "propose",
                                "--reason",
                                "she called",
                                "--approve-key",
                                subject)
                        .strip();
        assertThat(succeed("bela", "vote", "show", id)).contains(subject, "by phone");
        assertThat(fail("omar", "vote", "yes", id)).contains("has no vote on");
        succeed("bela", "vote", "yes", id);

        await().until(() -> state().assembly().openProposals().isEmpty());
        assertThat(run("laptop", "member").err()).contains("will be replaced at");
        assertThat(succeed("bela", "record")).contains("came from omar", "approved device");
        succeed("bela", "record", "verify");
    }

    @Test
    void aRecoveryCodeOutlastsTheDeviceLimitUntilItIsReplaced() {
        String joined = succeed("chen", "join", succeed("omar", "invite"), "--name", "chen");
        String code = joined.substring(joined.indexOf("Recovery code:"));
        adopt("--admit", "chen");
        String id =
                succeed("bela", "vote", "propose", "--reason", "helps", "--appoint", "bela")
                        .strip();
        String url = "https://" + address + "/#" + account("chen").pin();
        assertThat(fail("new", "join", "https://" + address, "--recovery-code", code))
                .contains("URL in your recovery file");
        assertThat(fail("asha", "join", url, "--recovery-code", code))
                .contains("signed in as asha");

        for (int loss = 0; loss < Member.MAX_DEVICES; loss++) {
            assertThat(succeed("new" + loss, "join", url, "--recovery-code", code))
                    .contains("as chen (member)");
            succeed("chen", "vote", "yes", id); // so this device is never the least recently used
        }
        assertThat(succeed("new7", "vote", "no", id)).contains("1 against");
        assertThat(fail("new0", "vote", "no", id)).contains("This API key was revoked");

        String next = succeed("chen", "member", "recovery-code");
        assertThat(fail("late", "join", link, "--recovery-code", code)).contains("was replaced");
        succeed("late", "join", link, "--recovery-code", next);
        assertThat(succeed("late", "member")).containsOnlyOnce("Recovery code");
        succeed("late", "record", "verify");
    }

    @Test
    void aDeviceLinkWorksOnceAndASignedOutDeviceSignsInAgain() throws Exception {
        String id =
                succeed("bela", "vote", "propose", "--reason", "helps", "--appoint", "bela")
                        .strip();
        String earlier = succeed("omar", "member", "link");
        String deviceLink = succeed("omar", "member", "link");
        assertThat(fail("laptop", "join", earlier)).contains("used, expired or mistyped");
        assertThat(succeed("laptop", "join", deviceLink)).contains("as omar (operator)");
        assertThat(fail("thief", "join", deviceLink)).contains("used, expired or mistyped");
        assertThat(succeed("laptop", "vote", "yes", id)).contains("1 for it");

        Folders.delete(account("asha").folder());
        assertThat(succeed("asha", "join", link)).contains("Signed in to forest as asha");
        succeed("asha", "record", "verify");
    }

    @Test
    void onlyTheHolderOfAMachinesKeyClaimsItsCredits() throws Exception {
        enrol("asha", "w1");
        enrol("gone", "w2");
        earn("w1");
        earn("w2");
        assertThatThrownBy(() ->
                        account("bela").http().post("/v1/account/machines/w1/claim", Map.of()))
                .hasMessageContaining("no such machine");
        String issued = succeed("omar", "keys", "create", "--account", "asha").strip();
        assertThatThrownBy(() -> account("omar").http().withKey(issued).joinToken(Role.WORKER))
                .hasMessageContaining("cannot add machines");

        assertThat(succeed("asha", "member", "claim")).contains("Claimed 0.000012 credits of w1");
        assertThat(succeed("asha", "ledger", "statement", "asha"))
                .containsPattern("worker/w1 +claim");
        assertThat(succeed("asha", "member", "claim")).contains("no unclaimed credits");

        assertThat(fail("server", "identity", "revoke", "worker/w2", "-c", address))
                .contains("--reason");
        succeed(
                "server",
                "identity",
                "revoke",
                "worker/w2",
                "-c",
                address,
                "--reason",
                "it is gone");
        enrol("omar", "w2");
        assertThat(succeed("omar", "member", "claim")).contains("no unclaimed credits");

        Ledger ledger = state().ledger();
        assertThat(
                        Stream.of("asha", "worker/w1", "omar", "worker/w2")
                                .map(name -> ledger.account(name).balanceMicros()))
                .containsExactly(12L, 0L, 0L, 12L);
        assertThat(ledger.withhold("w1", state().policy().ledger()).account("asha").balanceMicros())
                .as("a failed audit still withholds them")
                .isZero();
    }

    private void enrol(String person, String workerId) throws Exception {
        Path folder = Files.createDirectories(scratch.resolve(person).resolve("worker"));
        new Joining(NodeFolder.in(folder), TestDefaults.TIME)
                .join(
                        JoinToken.parse(coordinator.createJoinToken(Actor.system(0), 60)),
                        workerId,
                        List.of());
    }

    private void earn(String workerId) {
        Work work = new Work(1, 1);
        assertThat(
                        ((ReplicatedLog) coordinator.pool())
                                .propose(
                                        new PostUsage(
                                                new UsageBatch(
                                                        "beta",
                                                        1,
                                                        ++batches,
                                                        1,
                                                        new TreeMap<>(Map.of("bela", work)),
                                                        new TreeMap<>(Map.of(workerId, work)),
                                                        Work.NONE,
                                                        ActivityHistory.EMPTY,
                                                        new TreeMap<>()))))
                .isEmpty();
    }

    private void adopt(String option, String subject) {
        String id =
                succeed("bela", "vote", "propose", "--reason", "it is time", option, subject)
                        .strip();
        MEMBERS.subList(0, state().governance().voters().size() / 2 + 1)
                .forEach(member -> succeed(member, "vote", "yes", id));
        await().until(() -> state().assembly().openProposals().isEmpty());
        assertThat(succeed("bela", "vote", "show", id)).contains("adopted");
    }

    private void join(String name) {
        succeed(name, "join", succeed("omar", "invite"), "--name", name);
    }

    private PoolState state() {
        return coordinator.pool().state();
    }

    private SavedAccount account(String person) {
        return SavedAccount.load(scratch.resolve(person).resolve(SavedAccount.FOLDER))
                .orElseThrow();
    }

    private String succeed(String person, String... command) {
        return Pool.succeeded(run(person, command));
    }

    private String fail(String person, String... command) {
        InProcessCli.Run run = run(person, command);
        assertThat(run.exitCode()).as(run.out()).isNotZero();
        return run.err();
    }

    private InProcessCli.Run run(String person, String... command) {
        return InProcessCli.run(
                Map.of(
                        "HOME",
                        scratch.toString(),
                        "SAHKAR_DATA",
                        scratch.resolve(person).toString()),
                command);
    }
}
