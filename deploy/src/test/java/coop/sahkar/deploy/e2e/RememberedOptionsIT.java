package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.deploy.cli.connect.NodeMembership;
import coop.sahkar.deploy.e2e.OptionTable.State;
import coop.sahkar.deploy.e2e.TestInternet.Machine;
import coop.sahkar.proto.tls.Hosts;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Restarts nodes in network namespaces, where the default ports are free. */
@SystemStage
class RememberedOptionsIT {
    /** Stands for the host names in the coordinator's certificate. */
    static final String CERTIFICATE = "certificate";

    private static final String DATA = ".local/share/sahkar";
    private static final String READY = "is ready";
    private static final String HOME_READY = "In another terminal";
    private static final String WORKER_READY = "this worker's page";

    private TestInternet internet;
    private Machine machine;

    @BeforeEach
    void createNetwork(@TempDir Path folder) throws IOException {
        internet = TestInternet.createOrSkip(folder);
        machine = internet.addServer("old", "pool.test", 443);
    }

    @AfterEach
    void closeNetwork() throws IOException {
        System.out.println(internet.transcript());
        internet.close();
    }

    @Test
    void aCoordinatorsChoicesOutlastARestartAndAMove() throws Exception {
        Files.createDirectory(machine.home().resolve("models"));
        start(
                        READY,
                        "coordinator",
                        "--public-visibility=none",
                        "--no-cors",
                        "--trusted-proxy=10.0.0.5",
                        "--publish-from=models",
                        "--backup-command=cat > copy-s3cret")
                .close();
        Node failed = machine.sahkar("coordinator", "--publish-from=typo", "--unset=no-cors");
        assertThat(TestInternet.awaitExit(failed)).isNotZero();
        try (Node _ = start(READY, "coordinator")) {
            assertThat(poolPage()).doesNotContain(" 200 ", "access-control-allow-origin");
            machine.succeed("coordinator", "backup", "pool.backup");
        }
        Path backup = machine.home().resolve("pool.backup");
        assertThat(Files.readString(backup, StandardCharsets.ISO_8859_1)).doesNotContain("s3cret");
        Path key = machine.home().resolve(DATA + "/coordinator/options.key");
        Files.delete(machine.home().resolve("models"));

        machine = internet.addServer("new", "new.test", 443);
        assertThat(machine.succeed("coordinator", "restore", backup))
                .contains("models is not restored", "--trusted-proxy 10.0.0.5", "options.key");
        try (Node moved = start(READY, "coordinator")) {
            assertThat(poolPage()).doesNotContain(" 200 ", "access-control-allow-origin");
            assertThat(moved.output()).contains("--backup-command cannot be decrypted");
        }
        Files.copy(key, machine.home().resolve(DATA + "/coordinator/options.key"));
        try (Node _ = start(READY, "coordinator", "--unset=no-cors,public-visibility")) {
            assertThat(poolPage()).contains(" 200 ", "access-control-allow-origin");
            assertThat(read("coordinator/options")).contains("copy-s3cret");
        }
    }

    private String poolPage() throws IOException {
        return machine.run(
                "curl", "-si", "-H", "Origin: https://a.test", "http://127.0.0.1:7311/v1/pool");
    }

    @Test
    void aCoordinatorsAddressesLastUntilTheyAreUnset() throws Exception {
        start(READY, "coordinator", "init", "--no-acme").close();
        checkState("coordinator", READY);
    }

    @Test
    void aWorkersAddressesAndLimitsLastUntilTheyAreUnset() throws Exception {
        start(READY, "coordinator");
        checkState("worker", WORKER_READY);
    }

    @Test
    void aWorkerRemembersItsCoordinatorAndOtherOptions() throws Exception {
        String address = "127.0.0.1:8001";
        start(
                READY,
                "coordinator",
                "--data=elsewhere",
                "--listen=" + address,
                "--raft-listen=127.0.0.1:0");
        try (Node _ =
                start("Attached", "worker", "-c", address, "--relay=always", "--gpu-layers=off")) {
            await().ignoreExceptions().until(() -> read("worker/coordinators").contains(address));
            await().until(() -> read("worker/options").contains("always"));
        }
        try (Node again = start("Attached to coordinator at " + address, "worker")) {
            assertThat(again.output()).contains("--relay always");
            assertThat(read("worker/controls")).contains("\ngpu=off");
        }
        start(READY, "coordinator");
        start("Attached to coordinator at 127.0.0.1:7311", "worker", "--unset=coordinator");
    }

    @Test
    void aHomesOptionsLastUntilTheyAreUnset() throws Exception {
        checkState("home", HOME_READY);
    }

    @Test
    void aHomeKeepsTheChoicesOfThePoolThatItConvertsAndMovesByBackup() throws Exception {
        start(READY, "coordinator", "--no-cors", "--backup-command=cat > copy").close();
        try (Node home = start(HOME_READY, "home", "--no-worker", "--ollama=yes")) {
            assertThat(poolPage()).doesNotContain("access-control-allow-origin");
            assertThat(home.output()).contains("--no-cors");
            machine.succeed("coordinator", "backup", "pool.backup");
        }
        Path old = machine.home();
        machine = internet.addHome("new");
        machine.succeed("coordinator", "restore", old.resolve("pool.backup"));
        machine.run("cp", "-a", old.resolve(DATA + "/coordinator/tls"), DATA + "/coordinator");
        machine.run("cp", "-a", old.resolve(DATA + "/account"), DATA);
        try (Node moved = start(HOME_READY, "home", "--unset=no-cors", "--lend")) {
            assertThat(moved.output()).contains("needs no key on this PC", "--backup-command (");
            assertThat(poolPage()).contains("access-control-allow-origin");
            assertThat(read("coordinator/home")).contains("lends=true");
        }
    }

    /** Gives all options of the command's state, then none, and then unsets them. */
    private void checkState(String command, String ready) throws IOException {
        List<State> rows = OptionTable.state(command);
        List<String> give = new ArrayList<>(List.of(command));
        List<String> unset = new ArrayList<>(List.of(command));
        for (State row : rows) {
            give.add(row.argument());
            unset.add("--unset=" + OptionTable.name(row.argument()).substring(2));
        }
        start(ready, give.toArray()).close();
        start(ready, command).close();
        for (State row : rows) {
            assertThat(read(row.file())).as(row.argument()).contains(row.given());
        }
        start(ready, unset.toArray()).close();
        for (State row : rows) {
            assertThat(read(row.file())).as(row.argument()).doesNotContain(row.given());
        }
    }

    private Node start(String ready, Object... arguments) throws IOException {
        Node node = machine.sahkar(arguments);
        await().until(() -> node.output().contains(ready) || !node.alive());
        assertThat(node.output()).contains(ready);
        return node;
    }

    private String read(String file) throws IOException {
        Path data = machine.home().resolve(DATA);
        if (file.equals(CERTIFICATE)) {
            NodeMembership membership = NodeMembership.load(data.resolve("coordinator"));
            return Hosts.of(membership.credentials().orElseThrow().certificate()).toString();
        }
        return Files.exists(data.resolve(file)) ? Files.readString(data.resolve(file)) : "";
    }
}
