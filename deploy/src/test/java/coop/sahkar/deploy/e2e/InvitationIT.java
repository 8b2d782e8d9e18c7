package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.CoordinatorOptions;
import coop.sahkar.coordinator.gateway.Gateway;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.deploy.cli.connect.SavedAccount;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.governance.reply.AccountReplies.OwnMachine;
import coop.sahkar.proto.tls.InvitationLink;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * {@code sahkar invite} and {@code sahkar join} with TLS. Each person has their own data folder.
 */
@SystemStage
class InvitationIT {
    @TempDir private Path scratch = Path.of("");

    private String address = "";

    @Test
    void peopleJoinWithALinkAndTheirMachinesBelongToThem() throws Exception {
        succeed("server", "identity", "init", "--name", "forest", "--id", "alpha");
        CoordinatorOptions options =
                CoordinatorOptions.single("alpha", scratch.resolve("server/coordinator"));
        try (Coordinator coordinator = Coordinator.start(options, TestDefaults.TIME);
                Gateway gateway =
                        Gateway.start(
                                coordinator,
                                GatewayOptions.defaults().withAddress("127.0.0.1", 0))) {
            address = "127.0.0.1:" + gateway.port();
            coordinator.announce(address);
            founderJoins(
                    coordinator
                            .invitations()
                            .createFounderLink("https://" + address)
                            .orElseThrow());
            memberJoins();
            memberLends(coordinator);
        }
    }

    private void founderJoins(String link) {
        assertThat(succeed("bela", "join", link, "--name", "bela"))
                .contains("Joined forest as bela (operator)");
        assertThat(scratch.resolve("bela/client/tls/credentials.pem")).as("may publish").exists();

        assertThat(run("laptop", Map.of(), "join", link, "--name", "bela").err())
                .contains("already been used", "SAHKAR_API_KEY");
        InProcessCli.Run signedIn =
                run("laptop", Map.of("SAHKAR_API_KEY", account("bela").key()), "join", link);
        assertThat(signedIn.out()).as(signedIn.err()).contains("Signed in to forest as bela");

        String revoked = succeed("laptop", "invite").strip();
        String id =
                succeed("bela", "invite", "list")
                        .lines()
                        .filter(line -> line.contains("open"))
                        .findFirst()
                        .orElseThrow()
                        .split(" ", -1)[0];
        succeed("bela", "invite", "revoke", id);
        assertThat(run("asha", Map.of(), "join", revoked, "--name", "asha").err())
                .contains("was revoked");
    }

    private void memberJoins() throws IOException {
        InProcessCli.Run invited = run("server", Map.of(), "invite", "-c", address);
        assertThat(invited.err()).contains("not private", "sahkar join LINK");
        InvitationLink link = InvitationLink.parse(invited.out());
        InvitationLink otherPool =
                new InvitationLink(link.baseUrl(), link.secret(), "A".repeat(43));
        assertThat(run("asha", Map.of(), "join", otherPool.text(), "--name", "asha").err())
                .contains("could not be verified")
                .doesNotContain(link.secret());
        assertThat(run("asha", Map.of(), "join", link.text(), "--name", "Bela").err())
                .contains("taken", "not used");

        assertThat(succeed("asha", "join", " \"" + link.text() + "\". ", "--name", "Asha Devi"))
                .contains("as asha-devi (member)");
        Path policy =
                Files.writeString(
                        scratch.resolve("policy"),
                        "anonymous=off # closed\nabout.contact=#forest\n");
        assertThat(succeed("bela", "policy", "set", "--file", policy.toString()).lines())
                .contains("anonymous=off", "about.contact=#forest");
        assertThat(succeed("asha", "keys", "list")).contains("asha-devi").doesNotContain("bela");
        succeed("asha", "models");
    }

    private void memberLends(Coordinator coordinator) throws Exception {
        Path log = scratch.resolve("worker.txt");
        List<String> command =
                List.of(
                        "worker",
                        "--data",
                        scratch.resolve("asha").toString(),
                        "--id",
                        "w1",
                        "--owner",
                        "bela",
                        "--speed",
                        "1000000000",
                        "--threads",
                        "1");
        Process worker =
                new Distribution(scratch)
                        .command(command)
                        .redirectErrorStream(true)
                        .redirectOutput(log.toFile())
                        .start();
        try {
            await().until(() -> !worker.isAlive() || Files.readString(log).contains("is ignored"));
            assertThat(log)
                    .content()
                    .contains("belongs to the account asha-devi", "--owner bela is ignored");
            assertThat(coordinator.pool().state().accountOf("w1")).isEqualTo("asha-devi");
            assertThat(succeed("asha", "status", "-v")).contains("owner asha-devi: w1");
            assertThat(account("asha").http().list("/v1/account/machines", OwnMachine.class))
                    .map(OwnMachine::id)
                    .containsExactly("w1");
            account("asha").http().delete("/v1/account/machines/w1");
            assertThat(coordinator.pool().state().members().revoked()).hasSize(1);
        } finally {
            worker.destroyForcibly().waitFor();
        }
    }

    private SavedAccount account(String person) {
        return SavedAccount.load(scratch.resolve(person).resolve(SavedAccount.FOLDER))
                .orElseThrow();
    }

    private String succeed(String person, String... command) {
        return Pool.succeeded(run(person, Map.of(), command));
    }

    private InProcessCli.Run run(String person, Map<String, String> settings, String... command) {
        Map<String, String> environment = new HashMap<>(settings);
        environment.put("HOME", scratch.toString());
        environment.put("SAHKAR_DATA", scratch.resolve(person).toString());
        return InProcessCli.run(environment, command);
    }
}
