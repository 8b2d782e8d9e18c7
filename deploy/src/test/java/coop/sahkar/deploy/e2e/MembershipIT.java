package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.client.InferenceClient;
import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.deploy.server.network.NamespaceNetwork;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Grows a public pool from one coordinator to three, each in a network namespace, through refused
 * and interrupted joins, and then recovers it. A client sends requests throughout, except while the
 * pool has no majority. The test runs the commands that the errors print.
 */
@SystemStage
@ChangesHostNetwork
class MembershipIT {
    /** Lower than in other tests, because a killed voter may cause an election. */
    private static final String TIMEOUT_FACTOR = "20";

    private static final String READY = "is ready";

    @TempDir private Path scratch = Path.of("");
    private final List<Node> nodes = new ArrayList<>();
    private NamespaceNetwork network;
    private String key = "";

    @BeforeEach
    void createNetwork() throws IOException {
        NamespaceSupport.orSkip("joins across several machines");
        network = NamespaceNetwork.create();
        for (String host : List.of("c1", "c2", "c3", "c4", "w")) {
            network.addHost(host);
        }
    }

    @AfterEach
    void stop() throws InterruptedException {
        for (Node node : nodes) {
            node.kill();
        }
        if (network != null) {
            network.close();
        }
    }

    @Test
    void noJoinCostsTheQuorumAndASurvivorRecovers() throws Exception {
        Node founder = foundPool();
        List<String> advice;
        try (Requests requests = new Requests("c1")) {
            advice = refused("c2", join("c2", "c1"), "c1 has the Raft address 127.0.0.1:7312");
            requests.assertPoolWorks();
        }
        founder.close();
        founder = startReady("c1", advice.getFirst());
        Node second;
        Node third;
        try (Requests requests = new Requests("c1")) {
            second = joinSecond(advice.getLast(), requests);
            third = joinThird(requests);
        }
        assertThat(operator("c3", "coordinator status"))
                .contains(network.address("c1") + ":7312")
                .doesNotContain("127.0.0.1");

        founder.kill();
        third.kill();
        second = recover(second, "without c1, c3");
        try (Requests requests = new Requests("c2")) {
            assertThat(finish("c1", "coordinator" + data("c1"), 8)).contains("by a recovery");
            requests.assertPoolWorks();

            // Raft cannot survive this one: the second of two is killed as soon as it votes.
            Node joining =
                    start(
                            "c4",
                            join("c4", "c2") + " --raft-listen " + network.address("c4") + ":7312");
            await().until(() -> isMember("c4", "c2") || !joining.alive());
            assertThat(joining.alive()).as(joining::output).isTrue();
            joining.kill();
            requests.awaitChat();
        }
        recover(second, "without c4");
        try (Requests requests = new Requests("c2")) {
            requests.assertPoolWorks();
        }
    }

    private Node recover(Node survivor, String expected) throws Exception {
        survivor.kill();
        String output = finish("c2", "coordinator recover" + data("c2"), 0);
        assertThat(output).contains(expected);
        return startReady("c2", commandsIn(output).getFirst());
    }

    private Node foundPool() throws Exception {
        Node founder =
                startReady(
                        "c1",
                        "coordinator init --id c1 --no-acme --public "
                                + gateway("c1")
                                + data("c1"));
        start(
                "w",
                "worker --threads 1 --listen %s:0 --join %s%s"
                        .formatted(network.address("w"), token("worker", "c1"), data("w")));
        key =
                finish("c1", "keys create --account olga --role operator" + data("c1"), 0)
                        .lines()
                        .filter(line -> line.startsWith("sk-"))
                        .findFirst()
                        .orElseThrow();
        operator("c1", "policy set tiers.member.requests_per_minute=10000");
        finish("c1", "publish " + Distribution.bundledModel() + data("c1"), 0);
        return founder;
    }

    private Node joinSecond(String join, Requests requests) throws Exception {
        firewall("c2", "c1");
        refused("c2", join, "c1 cannot be reached at its Raft address");
        requests.assertPoolWorks();
        firewall("c1", "c2");
        refused("c2", join, "c1 cannot reach this one");
        requests.assertPoolWorks();
        network.heal();
        assertThat(finish("c2", join + " --publish-from " + scratch.resolve("missing"), 2))
                .contains("has left the pool again");
        assertThat(isMember("c2", "c1")).isFalse();
        requests.assertPoolWorks();
        Node second = startReady("c2", join);
        requests.assertPoolWorks();
        return second;
    }

    private Node joinThird(Requests requests) throws Exception {
        String join =
                refused("c3", join("c3", "c1"), "its Raft address is 127.0.0.1:7312").getLast();
        firewall("c2", "c3");
        refused("c3", join, "c2 cannot reach this one");
        network.heal();
        List<Callable<Boolean>> steps =
                List.of(
                        () -> nodes.getLast().output().contains("checking the Raft connections"),
                        () -> nodes.getLast().output().contains("requesting membership"),
                        () -> hasLog("c3"),
                        () -> isMember("c3", "c1"));
        for (Callable<Boolean> step : steps) {
            Node joining = start("c3", join + " -v");
            // A kill may come late, in which case the next start skips steps.
            await().pollInterval(Duration.ofMillis(10))
                    .ignoreExceptions()
                    .until(() ->
                            step.call() || joining.output().contains(READY) || !joining.alive());
            assertThat(joining.alive()).as(joining::output).isTrue();
            joining.kill();
            requests.assertPoolWorks();
        }
        return startReady("c3", join);
    }

    private boolean hasLog(String host) throws IOException {
        try (Stream<Path> files = Files.walk(scratch.resolve(host))) {
            return files.anyMatch(file -> file.endsWith("raft-meta.conf"));
        }
    }

    private boolean isMember(String host, String member) {
        return operator(member, "coordinator status").contains(network.address(host) + ":7312");
    }

    /** Replaces the firewall rules with one that blocks Raft connections in one direction. */
    private void firewall(String from, String to) throws IOException {
        network.heal();
        network.reject(from, to, 7312);
    }

    private String join(String host, String member) throws IOException {
        return "coordinator join %s --id %s --join %s --listen %s%s"
                .formatted(
                        gateway(member),
                        host,
                        token("coordinator", member),
                        gateway(host),
                        data(host));
    }

    /** Runs a join that must change nothing, and returns the commands that it suggests. */
    private List<String> refused(String host, String join, String reason) throws IOException {
        String output = finish(host, join, 1);
        assertThat(output).contains(reason);
        assertThat(operator("c1", "coordinator status").lines())
                .noneMatch(line -> line.startsWith(host));
        return commandsIn(output);
    }

    private static List<String> commandsIn(String output) {
        String prefix = "  sahkar ";
        return output.lines()
                .filter(line -> line.startsWith(prefix))
                .map(line -> line.substring(prefix.length()))
                .toList();
    }

    private Path token(String role, String member) throws IOException {
        return Files.writeString(
                scratch.resolve(role + ".token"),
                operator(member, "identity token --role " + role));
    }

    private String operator(String host, String command) {
        Map<String, String> environment = Map.of("HOME", scratch.toString(), "SAHKAR_API_KEY", key);
        return Pool.succeeded(
                InProcessCli.run(
                        environment, (command + " -c " + gateway(host) + data(host)).split(" ")));
    }

    private String gateway(String host) {
        return network.address(host) + ":7311";
    }

    private String data(String host) {
        return " --data " + scratch.resolve(host);
    }

    private Node start(String host, String command) throws IOException {
        ProcessBuilder builder = new Distribution(scratch).command(List.of(command.split(" ")));
        builder.environment().put("SAHKAR_TIMEOUT_FACTOR", TIMEOUT_FACTOR);
        builder.command(network.inNamespace(host, builder.command()));
        nodes.add(Node.start(builder, nodes.size() + "-" + host, scratch));
        return nodes.getLast();
    }

    private Node startReady(String host, String command) throws IOException {
        Node node = start(host, command);
        await().until(() -> node.output().contains(READY) || !node.alive());
        assertThat(node.output()).contains(READY);
        return node;
    }

    private String finish(String host, String command, int exitCode) throws IOException {
        Node node = start(host, command);
        await().untilAsserted(() -> assertThat(node.alive()).as(node::output).isFalse());
        assertThat(node.exitCode()).as(node::output).isEqualTo(exitCode);
        return node.output();
    }

    /** Sends chats to a coordinator until closed; any failure fails the test. */
    private final class Requests implements AutoCloseable {
        private static final int PAUSE_MILLIS = 500;

        private final ScheduledExecutorService sender =
                Executors.newSingleThreadScheduledExecutor();
        private final AtomicInteger completed = new AtomicInteger();
        private final String host;
        private final InferenceClient client;
        private final Future<?> loop;

        Requests(String host) {
            this.host = host;
            client =
                    InferenceClient.builder()
                            .addresses(List.of(gateway(host)))
                            .authority(scratch.resolve("c1/coordinator/tls/ca.pem"))
                            .key(key)
                            .build();
            await("the worker").until(() -> client.models().getFirst().ready());
            String model = client.models().getFirst().id();
            loop =
                    sender.scheduleWithFixedDelay(
                            () -> chat(model), 0, PAUSE_MILLIS, TimeUnit.MILLISECONDS);
        }

        private void chat(String model) {
            assertThat(client.complete(Questions.brief(model, "What is a worker?")).text())
                    .isNotEmpty();
            completed.incrementAndGet();
        }

        /** Writes to the log, and waits for another chat. */
        void assertPoolWorks() {
            operator(host, "keys create --account asha");
            awaitChat();
        }

        void awaitChat() {
            int before = completed.get();
            await().until(() -> completed.get() > before || loop.isDone());
            assertNoFailure();
        }

        private void assertNoFailure() {
            if (loop.state() == Future.State.FAILED) {
                throw new AssertionError("a request failed", loop.exceptionNow());
            }
        }

        @Override
        public void close() {
            try (client;
                    sender) {
                assertNoFailure();
                System.out.printf("%d requests completed at %s%n", completed.get(), host);
            }
        }
    }
}
