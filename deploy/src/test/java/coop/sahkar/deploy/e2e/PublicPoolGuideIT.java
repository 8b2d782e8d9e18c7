package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import coop.sahkar.deploy.docs.Page;
import coop.sahkar.deploy.e2e.TestInternet.Machine;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.testing.Pebble;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Runs the lines of docs/guides/public.md in a shell, as written, on three servers and a stranger's
 * computer behind NAT. Only the ACME CA differs from the defaults.
 */
@SystemStage
class PublicPoolGuideIT {
    private static final String POOL = "pool.example.org";
    private static final String SECOND_ADDRESS = "203.0.113.2";
    private static final String THIRD_ADDRESS = "203.0.113.3";

    private final List<String> environment = new ArrayList<>();
    private final List<String> unusedLines = new ArrayList<>();

    @Test
    void threeCoordinatorsAndAStrangersMachineAnswerARequest(@TempDir Path scratch)
            throws Exception {
        assumeTrue(
                Pebble.isInstalled(), "the guide to a public pool, which needs pebble and openssl");
        Page.all().stream()
                .filter(page -> page.file().endsWith("guides/public.md"))
                .flatMap(page -> page.examples().stream())
                .filter(example -> example.marker().equals("run by PublicPoolGuideIT"))
                .forEach(example -> unusedLines.addAll(example.text().lines().toList()));
        try (TestInternet internet = TestInternet.createOrSkip(scratch)) {
            try {
                follow(internet);
            } catch (Exception | AssertionError e) {
                System.out.println(internet.transcript());
                throw e;
            }
        }
        assertThat(unusedLines).isEmpty();
    }

    private void follow(TestInternet internet) throws Exception {
        Machine first = addServer(internet, "first", POOL);
        Machine second = addServer(internet, "second", "second.test");
        Machine third = addServer(internet, "third", "third.test");
        Machine stranger = install(internet.addHome("ravi"));
        environment.addAll(
                List.of(
                        PublicPool.JAVA_HOME,
                        "SAHKAR_ACME_DIRECTORY=" + TestInternet.ACME_DIRECTORY,
                        "SAHKAR_ACME_CA=" + internet.addAcmeCa(),
                        "SSL_CERT_FILE=" + internet.trustedRoots()));

        Node founder = start(first, line("coordinator", "init"));
        founder.awaitOutput("new certificate for " + POOL);
        assertThat(founder.output()).contains("https://" + POOL + "/invite#");

        succeed(first, line("identity", "token"));
        String join = line("coordinator", "join");
        Files.copy(first.home().resolve("token"), second.home().resolve("token"));
        Files.copy(first.home().resolve("token"), third.home().resolve("token"));
        start(second, join).awaitOutput("new certificate for " + POOL);
        start(third, join.replace(SECOND_ADDRESS, THIRD_ADDRESS))
                .awaitOutput("new certificate for " + POOL);
        internet.addHostsEntry(SECOND_ADDRESS, POOL);
        internet.addHostsEntry(THIRD_ADDRESS, POOL);
        assertThat(succeed(first, line("coordinator", "status")))
                .contains(SECOND_ADDRESS, THIRD_ADDRESS);
        assertThat(succeed(first, line("doctor"))).contains("No problems found");

        Files.copy(Distribution.bundledModel(), third.home().resolve("MODEL.gguf"));
        succeed(third, line("policy", "set"));
        Node publisher = start(third, line("publish"));

        assertThat(succeed(stranger, line("join"))).contains("No illegal use.");
        Node worker = start(stranger, line("worker"));
        assertThat(TestInternet.awaitExit(publisher)).as(publisher::output).isZero();
        String chat = line("chat").replaceFirst("#.*", "--temperature 0");
        assertThat(succeed(stranger, chat)).contains("volunteer");

        worker.awaitOutput(" at " + SECOND_ADDRESS + ":443\n");
        worker.awaitOutput(" at " + THIRD_ADDRESS + ":443\n");
        founder.kill();
        assertThat(succeed(stranger, chat)).as("without the first server").contains("volunteer");
    }

    private static Machine addServer(TestInternet internet, String name, String dnsName)
            throws IOException {
        Machine server = internet.addServer(name, dnsName, 443);
        internet.configure(name, "iptables -A INPUT -p tcp --dport 7312 -j ACCEPT");
        return install(server);
    }

    private static Machine install(Machine machine) throws IOException {
        Files.createSymbolicLink(machine.home().resolve("sahkar"), Distribution.launcher());
        return machine;
    }

    /** Returns the guide's line for a command, and counts it as used. */
    private String line(String... command) {
        String start = "./sahkar " + String.join(" ", command);
        String line =
                unusedLines.stream().filter(one -> one.startsWith(start)).findFirst().orElseThrow();
        unusedLines.remove(line);
        return line;
    }

    private Node start(Machine machine, String line) throws IOException {
        List<String> command = new ArrayList<>(environment);
        command.addAll(List.of("sh", "-c", "exec " + line));
        return machine.start(command.toArray());
    }

    private String succeed(Machine machine, String line) throws IOException {
        Node command = start(machine, line);
        assertThat(TestInternet.awaitExit(command)).as(command::output).isZero();
        return command.output();
    }
}
