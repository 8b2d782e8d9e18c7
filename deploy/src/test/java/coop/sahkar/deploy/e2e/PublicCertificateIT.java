package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import coop.sahkar.base.process.ExitCode;
import coop.sahkar.coordinator.FreePort;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.testing.OpenSsl;
import coop.sahkar.testing.Pebble;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A founder's and a member's commands against a pool with a public certificate. */
@SystemStage
class PublicCertificateIT {
    @TempDir private Path scratch = Path.of("");
    private final List<Process> processes = new ArrayList<>();

    private record Command(Process process, Path out) {
        String awaitOutput(String text) throws IOException {
            await().untilAsserted(() -> assertThat(Files.readString(out)).contains(text));
            return Files.readString(out);
        }

        String finish() throws IOException, InterruptedException {
            assertThat(process.waitFor(TestDefaults.HANG)).isTrue();
            return Files.readString(out);
        }

        void stop() throws IOException, InterruptedException {
            process.destroy();
            var _ = finish();
        }
    }

    @AfterEach
    void stopProcesses() throws InterruptedException {
        for (Process process : processes) {
            assertThat(process.destroyForcibly().waitFor(TestDefaults.HANG)).isTrue();
        }
    }

    private Command start(String machine, Map<String, String> environment, String line)
            throws IOException {
        List<String> arguments = new ArrayList<>(List.of(line.split(" ")));
        arguments.addAll(List.of("--data", scratch.resolve(machine).toString()));
        ProcessBuilder builder = new Distribution(scratch).command(arguments);
        builder.environment().putAll(environment);
        builder.environment()
                .merge(
                        "SAHKAR_JAVA_OPTS",
                        "-Djdk.net.hosts.file=" + scratch.resolve("hosts"),
                        (old, added) -> old + " " + added);
        Path out = Files.createTempFile(scratch, machine, ".txt");
        processes.add(builder.redirectErrorStream(true).redirectOutput(out.toFile()).start());
        return new Command(processes.getLast(), out);
    }

    private Command server(String line) throws IOException {
        return start("server", Map.of(), line);
    }

    private String member(Path root, String line) throws Exception {
        return start("member", Map.of("SSL_CERT_FILE", root.toString()), line).finish();
    }

    @Test
    void aMemberNeedsOnlyTheAddressAndAKey() throws Exception {
        assumeTrue(Pebble.isInstalled(), "needs pebble and openssl");
        String hostname = InetAddress.getLocalHost().getHostName();
        Files.writeString(
                scratch.resolve("hosts"), "127.0.0.1 localhost pool.test " + hostname + "\n");
        int port = FreePort.pick();
        String key;
        String pool = " -c https://pool.test:" + port;
        try (Pebble pebble = Pebble.start(scratch.resolve("pebble"), port)) {
            Command server =
                    server(
                            "coordinator init --public pool.test:%1$d --listen 127.0.0.1:%1$d --raft-listen 127.0.0.1:0 --redirect-port 0 --timeout-factor 10 --acme-directory %2$s --acme-ca %3$s"
                                    .formatted(port, pebble.directory(), pebble.directoryRoot()));
            assertThat(server.awaitOutput("new certificate for pool.test"))
                    .contains(
                            "accepts the CA's terms",
                            "redirects HTTP to https://pool.test:" + port);
            key =
                    " --api-key "
                            + server("keys create --account asha --role operator" + pool)
                                    .finish()
                                    .replaceFirst("(?s).*(sk-sahkar-\\S+).*", "$1");

            assertThat(member(pebble.root(), "invite" + pool + key)).contains("/invite#");
            assertThat(member(pebble.root(), "chat hello" + pool + key))
                    .containsIgnoringCase("no model");
            assertThat(member(pebble.directoryRoot(), "status" + pool))
                    .contains("no publicly trusted certificate");
            assertThat(processes.getLast().exitValue()).isEqualTo(ExitCode.USAGE);
            String ca = " --ca " + scratch.resolve("server/coordinator/tls/ca.pem");
            assertThat(member(pebble.directoryRoot(), "keys list" + pool + key + ca))
                    .contains("asha");
            assertThat(member(pebble.directoryRoot(), "invite" + pool + key + ca))
                    .as("the HTTP API, verified with the pool's CA alone")
                    .contains("/invite#");
            server.stop();

            server = server("coordinator --timeout-factor 10");
            server.awaitOutput("it is renewed automatically");
            assertThat(pebble.orders()).isEqualTo(1);
            moveToAnotherServer(server);
            server = start("moved", Map.of(), "coordinator --timeout-factor 10");
            server.awaitOutput("new certificate for pool.test");
            assertThat(member(pebble.root(), "invite" + pool + key))
                    .contains("https://pool.test:" + port + "/invite#");
            server.stop();
        }
        checkOwnCertificate(pool + key);
    }

    private void moveToAnotherServer(Command old) throws Exception {
        Path backup = scratch.resolve("pool.backup");
        var _ = server(String.join(" ", "coordinator", "backup", backup.toString())).finish();
        old.stop();
        assertThat(
                        start(
                                        "moved",
                                        Map.of(),
                                        String.join(
                                                " ", "coordinator", "restore", backup.toString()))
                                .finish())
                .contains("public name is pool.test", "Restored to");
        Folders.copy(
                scratch.resolve("server/coordinator/tls"),
                scratch.resolve("moved/coordinator/tls"));
    }

    private void checkOwnCertificate(String pool) throws Exception {
        Path chain = scratch.resolve("fullchain.pem");
        Path key = scratch.resolve("privkey.pem");
        OpenSsl.selfSigned(chain, key, "DNS:pool.test");
        Command server =
                server(
                        "coordinator --timeout-factor 10 --tls-cert %s --tls-key %s"
                                .formatted(chain, key));
        server.awaitOutput("Browsers get the certificate in " + chain);
        Files.writeString(key, "");
        server.awaitOutput("The previous certificate stays in use");
        OpenSsl.selfSigned(chain, key, "DNS:pool.test");
        server.awaitOutput("new certificate for pool.test");
        assertThat(member(chain, "keys list" + pool)).contains("asha");
        server.stop();
    }
}
