package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.client.InferenceClient;
import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.deploy.server.network.NamespaceNetwork;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * An encrypted pool of three coordinators and two workers, joined with tokens. Each process runs in
 * a network namespace of its own, so no link is loopback and nothing listens outside the test's
 * network. Commands that run in this JVM reach the pool over the bridge.
 */
@SystemStage
@ChangesHostNetwork
class EncryptedPoolIT {
    /** Lower than in other tests, because this one kills the leader and waits for an election. */
    private static final int TIMEOUT_FACTOR = 10;

    private static final int GATEWAY_PORT = 7311;
    private static final int RAFT_PORT = 7312;

    @TempDir private Path scratch = Path.of("");
    private final List<Process> processes = new ArrayList<>();
    private NamespaceNetwork network;
    private String ca = "";

    /** A coordinator's data folder and addresses. */
    private record Member(String name, String data, String gateway, String raftAddress) {
        List<String> command(String... args) {
            List<String> all = new ArrayList<>(List.of("coordinator"));
            all.addAll(List.of(args));
            all.addAll(List.of("--listen", gateway, "--raft-listen", raftAddress, "--data", data));
            return all;
        }
    }

    @BeforeEach
    void createNetwork() throws IOException {
        NamespaceSupport.orSkip("encrypted pools across several machines");
        network = NamespaceNetwork.create();
    }

    @AfterEach
    void stopProcesses() throws InterruptedException {
        try {
            for (Process process : processes.reversed()) {
                exitCodeOf(process.destroyForcibly());
            }
        } finally {
            if (network != null) {
                network.close();
            }
        }
    }

    /** Adds a machine to the network and returns its address. */
    private String addMachine(String name) throws IOException {
        network.addHost(name);
        return network.address(name);
    }

    private Member member(String name) throws IOException {
        String host = addMachine(name);
        String data = scratch.resolve(name).toString();
        return new Member(name, data, host + ":" + GATEWAY_PORT, host + ":" + RAFT_PORT);
    }

    private String run(String... arguments) {
        return Pool.succeeded(InProcessCli.run(environment(""), arguments));
    }

    private Map<String, String> environment(String key) {
        String home = scratch.toString();
        return key.isEmpty() ? Map.of("HOME", home) : Map.of("HOME", home, "SAHKAR_API_KEY", key);
    }

    /** Runs a command as the operator, authorized by the first coordinator's data folder. */
    private String runAsOperator(Member first, String... arguments) {
        return run(withDataOf(first, arguments).toArray(String[]::new));
    }

    /**
     * Runs on the coordinator's machine, because the CLI does not send the data folder's key to
     * another machine.
     */
    private String runAsOperatorLocally(Member first, String... arguments) throws Exception {
        return succeedOn(first.name(), withDataOf(first, arguments));
    }

    private static List<String> withDataOf(Member member, String... arguments) {
        List<String> all = new ArrayList<>(List.of(arguments));
        all.addAll(List.of("-c", member.gateway(), "--data", member.data()));
        return all;
    }

    private ProcessBuilder commandOn(String machine, List<String> arguments) throws IOException {
        ProcessBuilder builder = new Distribution(scratch).command(arguments);
        builder.environment().put("SAHKAR_TIMEOUT_FACTOR", Integer.toString(TIMEOUT_FACTOR));
        return builder.command(network.inNamespace(machine, builder.command()));
    }

    /** Starts a node and returns the file with its output. */
    private Path start(String machine, List<String> arguments) throws IOException {
        Path out = Files.createTempFile(scratch, machine, ".txt");
        ProcessBuilder builder = commandOn(machine, arguments);
        processes.add(builder.redirectErrorStream(true).redirectOutput(out.toFile()).start());
        return out;
    }

    private Distribution.Run runOn(String machine, List<String> arguments) throws Exception {
        Path out = scratch.resolve("out.txt");
        Path err = scratch.resolve("err.txt");
        ProcessBuilder builder = commandOn(machine, arguments);
        Process process = builder.redirectOutput(out.toFile()).redirectError(err.toFile()).start();
        processes.add(process);
        int exitCode = exitCodeOf(process);
        return new Distribution.Run(exitCode, Files.readString(out), Files.readString(err));
    }

    private String succeedOn(String machine, List<String> arguments) throws Exception {
        Distribution.Run run = runOn(machine, arguments);
        assertThat(run.exitCode()).as(run.err()).isZero();
        return run.out();
    }

    private static int exitCodeOf(Process process) throws InterruptedException {
        assertThat(process.waitFor(TestDefaults.HANG)).as("%s exited", process).isTrue();
        return process.exitValue();
    }

    private static void awaitOutput(Path out, String text) {
        await().untilAsserted(() -> assertThat(Files.readString(out)).contains(text));
    }

    private Path createJoinToken(Member first, Role role, int uses) throws Exception {
        Path file = scratch.resolve("token-" + role.word());
        String token =
                runAsOperator(
                        first,
                        "identity",
                        "token",
                        "--role",
                        role.word(),
                        "--uses",
                        Integer.toString(uses));
        return Files.writeString(file, token);
    }

    @Test
    void onlyNodesWithCertificatesJoinAndOperateThePool() throws Exception {
        Member first = member("c1");
        Member second = member("c2");
        ca = first.data() + "/coordinator/tls/ca.pem";
        Process founder = initFirstCoordinator(first);
        String coordinatorToken = createJoinToken(first, Role.COORDINATOR, 1).toString();
        Path workerToken = createJoinToken(first, Role.WORKER, 2);
        Path joined =
                start(
                        "c2",
                        second.command(
                                "join", first.gateway(), "--id", "c2", "--join", coordinatorToken));
        Path one = startWorker("w1", workerToken);
        Path two = startWorker("w2", workerToken);
        Member third = assertJoinWithoutTokenFails(first);
        awaitOutput(joined, "is ready");
        String thirdToken = createJoinToken(first, Role.COORDINATOR, 1).toString();
        Path last =
                start(
                        "c3",
                        third.command("join", first.gateway(), "--id", "c3", "--join", thirdToken));
        publish(first);
        assertCompletes(first);
        awaitOutput(last, "is ready");
        checkOperatorCommands(first, List.of(first, second, third));
        checkAccountCommands(first, second.gateway() + "," + third.gateway());
        exitCodeOf(founder.destroyForcibly());
        assertCompletes(second);
        Path back = start("c1", first.command());
        awaitOutput(back, "is ready");
        checkTransferAndRemoval(first, last);
        int outputLength = Files.readString(one).length();
        runAsOperator(first, "identity", "revoke", "worker/w2");
        awaitOutput(two, "revoked");
        assertThat(Files.readString(one).substring(outputLength)).doesNotContain("revoked");
        assertThat(runAsOperator(first, "identity", "list"))
                .contains("worker/w1", "client/publisher", "coordinator/c2")
                .doesNotContain("worker/w2");
        await().until(() ->
                run("ledger", "-c", second.gateway(), "--data", scratch.resolve("w1").toString())
                        .contains("w1"));
        for (Process process : processes) {
            assertThat(process.info().commandLine().orElse("")).doesNotContain("sahkar-join-");
        }
    }

    private Process initFirstCoordinator(Member first) throws IOException {
        Path out = start("c1", first.command("init", "--name", "forest", "--id", "c1"));
        awaitOutput(out, "is ready at https://");
        return processes.getFirst();
    }

    /** A coordinator cannot join without a certificate. */
    private Member assertJoinWithoutTokenFails(Member first) throws Exception {
        Member third = member("c3");
        List<String> args = third.command("join", first.gateway(), "--expose-without-encryption");
        Distribution.Run plaintextJoin = runOn(third.name(), args);
        assertThat(plaintextJoin.exitCode()).isNotZero();
        assertThat(plaintextJoin.err())
                .contains(
                        "join with --join FILE",
                        "a token from 'sahkar identity token --role coordinator'");
        return third;
    }

    /** Operator commands succeed with the coordinator's certificate, and are refused without it. */
    private void checkOperatorCommands(Member first, List<Member> members) throws Exception {
        String status = runAsOperator(first, "coordinator", "status");
        for (Member member : members) {
            assertThat(status.lines().filter(line -> line.contains(member.gateway()))).hasSize(1);
        }
        assertThat(status).contains("leads", "c1", "c2");
        Path file = scratch.resolve("pool.backup");
        runAsOperator(first, "coordinator", "backup", file.toString());
        Path restored = scratch.resolve("restored");
        run("coordinator", "restore", file.toString(), "--data", restored.toString());
        assertThat(restored.resolve("coordinator/log")).isNotEmptyDirectory();
        String stolen = scratch.resolve("stolen").toString();
        for (List<String> args :
                List.of(
                        List.of("coordinator", "backup", stolen),
                        List.of("coordinator", "transfer"),
                        List.of("coordinator", "remove", "c1"))) {
            assertThat(runExpectingRefusal(first, args, ""))
                    .contains("a certificate of the co-operative");
        }
        assertThat(runExpectingRefusal(first, List.of("identity", "list"), ""))
                .contains("has no coordinator certificate");
    }

    /**
     * Runs a command remotely with the CA certificate and an optional API key, and returns its
     * error.
     */
    private String runExpectingRefusal(Member first, List<String> args, String key) {
        InProcessCli.Run run = runRemotely(first, args, key);
        assertThat(run.exitCode()).as(run.out()).isNotZero();
        assertThat(run.err()).hasLineCount(1);
        return run.err();
    }

    private InProcessCli.Run runRemotely(Member first, List<String> args, String key) {
        List<String> all = new ArrayList<>(args);
        all.addAll(List.of("-c", first.gateway(), "--ca", ca));
        if (!args.getFirst().equals("ledger") && !args.getFirst().equals("status")) {
            all.addAll(List.of("--data", scratch.resolve("nobody").toString()));
        }
        return InProcessCli.run(environment(key), all.toArray(String[]::new));
    }

    /**
     * Keys, limits, usage, models and the ledger: locally with the data folder, remotely with an
     * operator key.
     */
    private void checkAccountCommands(Member first, String others) throws Exception {
        String key = runAsOperatorLocally(first, "keys", "create", "--account", "asha").strip();
        String operator =
                runAsOperatorLocally(
                                first, "keys", "create", "--account", "olga", "--role", "operator")
                        .strip();
        assertThat(key).startsWith("sk-");
        runAsOperatorLocally(first, "policy", "set", "tiers.member.tokens_per_day=2000000");
        assertThat(runAsOperatorLocally(first, "policy")).contains("2000000");
        assertThat(runAsOperatorLocally(first, "keys", "list")).contains("asha");
        String model =
                runAsOperatorLocally(first, "models")
                        .lines()
                        .map(line -> line.split(" ", 2)[0])
                        .filter(name -> name.startsWith("sahkar-tiny"))
                        .findFirst()
                        .orElseThrow();
        assertThat(runAsOperatorLocally(first, "models", "withdraw", model, "--in", "30d"))
                .contains("takes no new requests");
        for (List<String> args :
                List.of(
                        List.of("policy", "set", "anonymous=off"),
                        List.of("models", "keep", model))) {
            runExpectingRefusal(first, args, key);
            runExpectingRefusal(first, args, "");
        }
        List<String> keys = List.of("keys", "list");
        assertThat(runRemotely(first, keys, operator).out()).contains("asha", "olga");
        assertThat(runRemotely(first, keys, key).out()).contains("asha").doesNotContain("olga");
        runExpectingRefusal(first, keys, "");
        assertThat(runRemotely(first, List.of("models", "keep", model), operator).out())
                .contains("will not be withdrawn");
        InProcessCli.Run usage = // served by the leader
                runRemotely(first, List.of("usage", "-c", others), operator);
        assertThat(usage.exitCode()).as(usage.err()).isZero();
        for (List<String> args : List.of(List.of("models"), List.of("status"))) {
            assertThat(runRemotely(first, args, "")).matches(run -> run.exitCode() == 0);
        }
        assertThat(runExpectingRefusal(first, List.of("ledger"), "")).contains("API key");
        assertThat(runRemotely(first, List.of("coordinator", "status"), key).out())
                .contains("leads");
        String ledgerFile = scratch.resolve("ledger.csv").toString();
        assertThat(runRemotely(first, List.of("ledger", "export", ledgerFile), key).exitCode())
                .isZero();
        await("the usage to reach the ledger")
                .until(() ->
                        runRemotely(first, List.of("ledger", "statement", "w1"), key).exitCode()
                                == 0);
        assertThat(Path.of(ledgerFile)).isNotEmptyFile();
    }

    /** Transfers leadership, and checks that a removed coordinator exits. */
    private void checkTransferAndRemoval(Member first, Path last) {
        for (String next : List.of("c2", "c1")) {
            runAsOperator(first, "coordinator", "transfer", next);
            // As a follower, the first coordinator learns of the new leader with its next
            // heartbeat.
            await().untilAsserted(() ->
                    assertThat(runAsOperator(first, "coordinator", "status").lines())
                            .anyMatch(line -> line.matches(next + " +leads.*")));
        }
        runAsOperator(first, "coordinator", "remove", "c3");
        awaitOutput(last, "was removed");
        assertThat(runAsOperator(first, "coordinator", "status")).doesNotContain("c3");
    }

    private void publish(Member first) throws Exception {
        String publisher = scratch.resolve("p").toString();
        run(
                "identity",
                "join",
                "--join",
                createJoinToken(first, Role.CLIENT, 1).toString(),
                "--id",
                "publisher",
                "--data",
                publisher);
        String host = addMachine("publisher");
        succeedOn(
                "publisher",
                List.of(
                        "publish",
                        Distribution.bundledModel().toString(),
                        "--min-stages",
                        "2",
                        "-c",
                        first.gateway(),
                        "--ca",
                        ca,
                        "--data",
                        publisher,
                        "--listen",
                        host + ":0"));
    }

    private void assertCompletes(Member member) {
        try (InferenceClient client =
                InferenceClient.builder()
                        .addresses(List.of(member.gateway()))
                        .authority(Path.of(ca))
                        .build()) {
            String model = client.models().getFirst().id();
            String text = client.complete(Questions.brief(model, "What is a worker?")).text();
            assertThat(text).containsIgnoringCase("worker");
        }
    }

    private Path startWorker(String id, Path token) throws IOException {
        String host = addMachine(id);
        return start(
                id,
                List.of(
                        "worker",
                        "--id",
                        id,
                        "--listen",
                        host + ":0",
                        "--join",
                        token.toString(),
                        "--threads",
                        "1",
                        "--memory",
                        "1G",
                        "--speed",
                        "10000000000",
                        "--data",
                        scratch.resolve(id).toString()));
    }
}
