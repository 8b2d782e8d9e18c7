package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.proto.tls.InvitationLink;
import coop.sahkar.testing.ReservedPort;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Upgrades an open pool of the baseline release, whose only worker is a guest's. It serves members
 * only if they consent, both before and afterwards.
 */
@SystemStage
class GuestUpgradeIT {
    private static final String HOST = "server";
    private static final String MEMBER = "bela";
    private static final String GUEST = "ravi";

    @TempDir private Path scratch = Path.of("");

    @Test
    void guestsMachinesServeMembersOnlyWithConsent() throws Exception {
        Distribution current = new Distribution(scratch).withDefaultTimeouts();
        Distribution released =
                current.of(ConfiguredPath.releasedOrSkip("the upgrade of a pool with guests"));
        try (ReservedPort port = new ReservedPort();
                Node before =
                        start(
                                released,
                                HOST,
                                "coordinator",
                                "init",
                                "--public",
                                port.address(),
                                "--no-acme",
                                "--listen",
                                port.address(),
                                "--raft-listen",
                                "127.0.0.1:0")) {
            signUp(before);
            try (Node oldWorker = startWorker(released)) {
                succeed(HOST, "publish", Distribution.bundledModel().toString());
                String text = awaitResponse(GUEST);
                assertThat(chat(MEMBER).err()).contains("@anyone");

                stop(before);
                try (Node after = start(current, HOST, "coordinator")) {
                    PublicPool.awaitOutput(after, "the upgrade set pool.default_answer_tokens=0");
                    assertThat(awaitResponse(GUEST)).isEqualTo(text);
                    assertThat(chat(MEMBER).err()).contains("@anyone");

                    stop(oldWorker);
                    try (Node _ = startWorker(current.asInstalledByDonor())) {
                        assertThat(awaitResponse(GUEST)).isEqualTo(text);
                        assertThat(chat(MEMBER).err()).contains("@anyone");
                        succeed(HOST, "policy", "set", "guests.need_consent=off");
                        assertThat(awaitResponse(MEMBER)).isEqualTo(text);
                    }
                }
            }
        }
    }

    private void signUp(Node coordinator) {
        PublicPool.awaitOutput(coordinator, "/invite#");
        InvitationLink link =
                InvitationLink.parse(
                        PublicPool.find("https://\\S+/invite#\\S+", coordinator.output()));
        succeed(MEMBER, "join", link.text(), "--name", MEMBER);
        succeed(HOST, "policy", "set", "signup.open=on");
        succeed(GUEST, "join", link.baseUrl() + "/#" + link.pin(), "--name", GUEST);
    }

    private Node startWorker(Distribution build) throws IOException {
        return start(
                build,
                GUEST,
                "worker",
                "--name",
                "attic",
                "--speed",
                "" + Pool.WORKER_SPEED,
                "--threads",
                "1");
    }

    private static void stop(Node node) throws Exception {
        node.signal("TERM");
        await(node.id() + " to exit").until(() -> !node.alive());
    }

    private String awaitResponse(String person) {
        return await("a response to " + person)
                .until(() -> chat(person), run -> run.exitCode() == 0)
                .out();
    }

    private InProcessCli.Run chat(String person) {
        return run(person, "chat", "--temperature", "0", "Who are you?");
    }

    private Node start(Distribution build, String person, String... command) throws IOException {
        return Node.start(build.command(withData(person, command)), person, scratch);
    }

    private String succeed(String person, String... command) {
        return Pool.succeeded(run(person, command));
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
}
