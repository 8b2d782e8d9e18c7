package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.common.io.MoreFiles;
import coop.sahkar.coordinator.FreePort;
import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.deploy.cli.connect.PoolHttp;
import coop.sahkar.deploy.cli.connect.SavedAccount;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.governance.reply.PoolReplies.Installer;
import coop.sahkar.proto.tls.Credentials;
import coop.sahkar.proto.tls.IdentityException;
import coop.sahkar.proto.tls.Joining;
import coop.sahkar.proto.tls.NodeFolder;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Three coordinators under one name lose the founder and its disk. The pool starts like one of an
 * older release, with the CA key only on the founder. Its processes resolve names from a file.
 */
@SystemStage
class FounderLossIT {
    private static final String NAME = "pool.test";

    @TempDir private Path scratch = Path.of("");
    private final Map<String, Process> processes = new HashMap<>();
    private int port;

    @AfterEach
    void stopProcesses() throws InterruptedException {
        for (Process process : processes.values()) {
            kill(process);
        }
    }

    @Test
    void afterSharingTheKeyThePoolLosesNoAbilityWithItsFounder() throws Exception {
        port = FreePort.pick();
        setDnsRecords(1);
        run("c1", "identity init --id c1");
        Files.delete(scratch.resolve("c1/coordinator/tls/share-authority"));
        startCoordinator(1, "coordinator");
        // These name only the founder, or the public name.
        Path coordinatorToken = token("coordinator");
        Path workerToken = token("worker");
        Path publisherToken = token("client");
        String invitation = run("c1", "invite").replaceFirst("(?s).*(https://\\S+#\\S+).*", "$1");
        String earlyInvitation =
                run("c1", "invite").replaceFirst("(?s).*(https://\\S+#\\S+).*", "$1");
        run("early", "join %s --name early".formatted(earlyInvitation.replace(NAME, "127.0.0.1")));
        String join = "coordinator join %s --join %s";
        startCoordinator(2, join.formatted(address(1), coordinatorToken));
        startCoordinator(3, join.formatted(address(1), coordinatorToken));
        removeSinglePoints();
        run("early", "status");

        kill(Objects.requireNonNull(processes.get("c1")));
        MoreFiles.deleteRecursively(scratch.resolve("c1"));
        await().untilAsserted(() ->
                assertThat(run("c2", "coordinator status")).containsPattern("c[23] +leads"));

        assertThat(runProcess("asha", "join %s --name asha".formatted(invitation)))
                .contains("as asha");
        checkInstallCommand();
        start(
                "donor",
                "worker --id attic --listen 127.0.0.1:0 --memory 512M --join %s -c %s"
                        .formatted(workerToken, address(3)));
        await().until(() -> run("early", "status").contains("attic"));
        run("publisher", "identity join --join %s -c %s".formatted(publisherToken, address(2)));
        checkRenewal();
        run("publisher", "publish " + Distribution.bundledModel());
        assertThat(run("asha", "models")).contains("sahkar-tiny");

        run("c2", "coordinator remove c1");
        startCoordinator(4, join.formatted(address(2), coordinatorToken));
        await().untilAsserted(() -> assertThat(caKey("c4")).hasSameBinaryContentAs(caKey("c2")));
    }

    private void removeSinglePoints() throws Exception {
        await().untilAsserted(
                        () -> assertThat(run("c2", "coordinator status")).contains(address(3)));
        assertThat(runProcess("c2", "doctor"))
                .contains(
                        "CA key is only on c1",
                        "sahkar identity share-key",
                        NAME + " leads to one server");
        assertThat(caKey("c2")).doesNotExist();

        assertThat(run("c3", "identity share-key")).contains("has the CA key: c1, c2, c3");
        setDnsRecords(3);
        assertThat(runProcess("c2", "doctor --json")).doesNotContain("single_");
    }

    private void checkInstallCommand() {
        PoolHttp http = SavedAccount.load(scratch.resolve("asha/account")).orElseThrow().http();
        assertThat(http.get("/v1/installer", Installer.class).commands().sh())
                .contains("https://%s:%d/install.sh".formatted(NAME, port));
        assertThat(http.joinToken(Role.WORKER).coordinators()).contains(address(2), address(3));
    }

    private void checkRenewal() throws IdentityException {
        NodeFolder folder = NodeFolder.in(scratch.resolve("publisher/client"));
        Credentials old = folder.credentials().orElseThrow();
        Credentials renewed =
                new Joining(folder, TestDefaults.TIME)
                        .renew(old, List.of(address(1), address(3)), List.of());
        assertThat(renewed.certificate()).isNotEqualTo(old.certificate());
        assertThat(renewed.authority()).isEqualTo(old.authority());
    }

    private String address(int number) {
        return "127.0.0.%d:%d".formatted(number, port);
    }

    private Path caKey(String machine) {
        return scratch.resolve(machine).resolve("coordinator/tls/authority.pem");
    }

    private void setDnsRecords(int count) throws IOException {
        List<String> lines = new ArrayList<>(List.of("127.0.0.1 localhost"));
        for (int i = 1; i <= count; i++) {
            lines.add("127.0.0.%d %s".formatted(i, NAME));
        }
        Files.write(scratch.resolve("hosts"), lines);
    }

    private Path token(String role) throws IOException {
        return Files.writeString(
                scratch.resolve(role + ".token"),
                run("c1", "identity token --uses 3 --role " + role));
    }

    private void startCoordinator(int number, String command) throws IOException {
        String id = "c" + number;
        Process process =
                start(
                        id,
                        "%s --id %s --no-acme --public %s:%d --listen %s --advertise %s --raft-listen 127.0.0.1:%d"
                                .formatted(
                                        command,
                                        id,
                                        NAME,
                                        port,
                                        address(number),
                                        address(number),
                                        FreePort.pick()));
        await().until(() ->
                !process.isAlive() || Files.readString(output(id)).contains("is ready"));
        assertThat(output(id)).content().contains("is ready");
    }

    private Path output(String name) {
        return scratch.resolve(name + ".txt");
    }

    private Process start(String machine, String line) throws IOException {
        return start(machine, machine, line);
    }

    private Process start(String name, String machine, String line) throws IOException {
        ProcessBuilder builder =
                new Distribution(scratch).command(List.of(arguments(machine, line)));
        builder.environment()
                .merge(
                        "SAHKAR_JAVA_OPTS",
                        " -Djdk.net.hosts.file=" + scratch.resolve("hosts"),
                        String::concat);
        builder.environment().put("SAHKAR_TIMEOUT_FACTOR", "10"); // The test waits for an election.
        builder.environment().keySet().removeIf(variable -> variable.matches("(?i).*_proxy"));
        Process process =
                builder.redirectErrorStream(true).redirectOutput(output(name).toFile()).start();
        processes.put(name, process);
        return process;
    }

    /** For commands that resolve the public name. */
    private String runProcess(String machine, String line) throws Exception {
        Process process = start("command", machine, line);
        assertThat(process.waitFor(TestDefaults.HANG)).isTrue();
        String text = Files.readString(output("command"));
        assertThat(process.exitValue()).as(text).isZero();
        return text;
    }

    private String run(String machine, String line) {
        return Pool.succeeded(
                InProcessCli.run(Map.of("HOME", scratch.toString()), arguments(machine, line)));
    }

    private String[] arguments(String machine, String line) {
        return Stream.concat(
                        Stream.of(line.split(" ")),
                        Stream.of("--data", scratch.resolve(machine).toString()))
                .toArray(String[]::new);
    }

    private static void kill(Process process) throws InterruptedException {
        List<ProcessHandle> children = process.descendants().toList();
        assertThat(process.destroyForcibly().waitFor(TestDefaults.HANG)).isTrue();
        children.forEach(ProcessHandle::destroyForcibly);
    }
}
