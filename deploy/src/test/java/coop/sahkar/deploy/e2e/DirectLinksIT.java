package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import coop.sahkar.coordinator.FreePort;
import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.deploy.e2e.Homes.Nat;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.deploy.server.network.NamespaceNetwork;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.worker.stage.StageException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.awaitility.core.ConditionTimeoutException;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Workers of an encrypted pool, behind NAT routers in network namespaces. */
@SystemStage
@ChangesHostNetwork
class DirectLinksIT {
    private static final int MAX_TOKENS = 100;

    @TempDir private Path scratch = Path.of("");

    private final List<Node> nodes = new ArrayList<>();
    private NamespaceNetwork internet;
    private Homes homes;
    private Distribution sahkar;
    private String gateway = "";

    @BeforeEach
    void startCoordinator() throws IOException {
        NamespaceSupport.orSkip("links through NAT routers");
        internet = NamespaceNetwork.create();
        homes = new Homes(internet);
        sahkar = new Distribution(scratch);
        gateway = internet.localAddress() + ":" + FreePort.pick(internet.localAddress());
        List<String> init =
                List.of(
                        "coordinator",
                        "init",
                        "--name",
                        "forest",
                        "--model-disk",
                        "0",
                        "--exit-with-parent",
                        "--listen",
                        gateway,
                        "--raft-listen",
                        Pool.LOOPBACK + ":" + FreePort.pick(),
                        "--data",
                        scratch.resolve("server").toString());
        nodes.add(Node.start(sahkar.command(init), "coordinator", scratch));
        nodes.getFirst().awaitOutput("is ready");
    }

    @AfterEach
    void stop() throws Exception {
        for (Node node : nodes) {
            node.kill();
        }
        if (homes != null) {
            homes.close();
            internet.close();
        }
    }

    @Test
    void linksAreDirectWhereTheRoutersAllowIt() throws Exception {
        homes.addPublicMachine("open");
        homes.addHome("dropping", Nat.DROPPING);
        homes.addMachine("same-lan", "dropping-router");
        homes.addHome("resetting", Nat.RESETTING);
        homes.addHome("random", Nat.RANDOM_PORTS);
        homes.addHome("inner-router", Nat.DROPPING);
        homes.makeRouter("inner-router", Nat.DROPPING);
        homes.addMachine("double", "inner-router");
        startWorker("open", "--listen", internet.address("open") + ":7400");
        homes.addPublicMachine("unlisted");
        startWorker("unlisted");
        for (String id : List.of("dropping", "same-lan", "resetting", "random", "double")) {
            startWorker(id);
        }

        awaitLink("dropping", "open", "direct");
        awaitLink("open", "random", "dial_back");
        awaitLink("random", "unlisted", "public");
        awaitLink("unlisted", "random", "dial_back");
        awaitLink("dropping", "same-lan", "lan");
        for (String peer : List.of("resetting", "double")) {
            awaitLink("dropping", peer, "hole_punch");
            awaitLink(peer, "dropping", "hole_punch");
        }
        node("random").awaitOutput("No direct path to worker dropping");
        node("dropping").awaitOutput("No direct path to worker random");
    }

    @Test
    void generationsMoveOverWithoutAnErrorAndAHiddenWorkerStaysRelayed() throws Exception {
        for (String id : List.of("a", "b", "hidden")) {
            homes.addHome(id, Nat.DROPPING);
        }
        startWorker("a");
        startWorker("b");
        startWorker("hidden", "--relay", "always");
        await().until(() ->
                status().findValuesAsString("reached")
                        .equals(List.of("relayed", "relayed", "relayed")));
        run("publish", Distribution.bundledModel().toString(), "--min-stages", "3");

        String expected = baseline();
        await().pollInterval(Duration.ZERO)
                .until(() -> {
                    assertThat(chat()).isEqualTo(expected);
                    return link("a", "b").equals("hole_punch")
                            && link("b", "hidden").equals("relayed");
                });

        assertThat(status().at("/repairs/last")).isEmpty();
        assertThat(node("hidden").output()).doesNotContain("is direct now");
        assertThat(run("status", "-v")).containsPattern("a +b +hole punch +\\d");
    }

    @Test
    void aDownloadFromAnotherHomeLeavesTheRelay() throws Exception {
        homes.addHome("a", Nat.DROPPING);
        homes.addHome("b", Nat.DROPPING);
        startWorker("a");
        await().until(() -> status().findValuesAsString("reached").equals(List.of("relayed")));
        run("publish", Distribution.bundledModel().toString());
        // At this rate, the relay alone would need a minute.
        run("policy", "set", "pool.relay_bytes_per_second=65536");
        long before = status().at("/relay/download_bytes").asLong();

        startWorker("b");
        node("b").awaitOutput("The download from worker a is direct now");
        await().until(() ->
                status().at("/workers/1/shards/0/state").asString("").equals("serving"));

        assertThat(status().at("/relay/download_bytes").asLong() - before)
                .isBetween(1L, Files.size(Distribution.bundledModel()));
        assertThat(run("status", "-v"))
                .containsPattern("relayed by this coordinator .* of downloads; budget: ");
    }

    @Test
    void aRouterWithRandomPortsForwardsOneIfTheDonorAgrees() throws Exception {
        assumeTrue(Homes.hasUpnpDaemon(), "port mapping, which needs miniupnpd-nftables");
        homes.addHome("a", Nat.DROPPING);
        homes.addHome("b", Nat.RANDOM_PORTS);
        homes.enableUpnp("b", scratch);
        startWorker("a");
        startWorker("b", "--port-mapping");
        await().until(() ->
                status().findValuesAsString("reached").equals(List.of("relayed", "relayed")));
        run("publish", Distribution.bundledModel().toString(), "--min-stages", "2");

        awaitLink("a", "b", "port_mapping");
        awaitLink("b", "a", "port_mapping");
        assertThat(chat()).isEqualTo(baseline());
    }

    private String chat() {
        return run("chat", "--max-tokens", Integer.toString(MAX_TOKENS), Questions.STEADY).strip();
    }

    /** What the unsplit model responds to {@link #chat}. */
    private String baseline() throws StageException {
        try (WholeModel model = new WholeModel(Distribution.bundledModel(), scratch)) {
            return model.generate(Questions.STEADY, MAX_TOKENS).strip();
        }
    }

    private void startWorker(String id, String... more) throws IOException {
        Path token =
                Files.writeString(
                        scratch.resolve(id + ".token"),
                        run("identity", "token", "--role", "worker"));
        List<String> arguments =
                new ArrayList<>(
                        List.of(
                                "worker",
                                "-v",
                                "--exit-with-parent",
                                "--id",
                                id,
                                "--join",
                                token.toString(),
                                "--speed",
                                "1000000000",
                                "--threads",
                                "1",
                                "--memory",
                                "60M",
                                "--data",
                                scratch.resolve(id).toString()));
        arguments.addAll(List.of(more));
        ProcessBuilder command = sahkar.asInstalledByDonor().command(arguments);
        nodes.add(Node.start(command.command(homes.wrap(id, command.command())), id, scratch));
    }

    private Node node(String id) {
        return nodes.stream().filter(node -> node.id().equals(id)).findFirst().orElseThrow();
    }

    private void awaitLink(String from, String to, String kind) {
        try {
            await().pollInterval(Duration.ofSeconds(1)).until(() -> link(from, to).equals(kind));
        } catch (ConditionTimeoutException e) {
            throw new AssertionError(
                    "%s to %s is '%s', not %s:%n%s%n%s"
                            .formatted(
                                    from,
                                    to,
                                    link(from, to),
                                    kind,
                                    node(from).output(),
                                    node(to).output()),
                    e);
        }
    }

    private String link(String from, String to) {
        return status().get("workers")
                .valueStream()
                .filter(worker -> worker.get("id").asString().equals(from))
                .map(worker -> worker.at("/links/" + to).asString(""))
                .findFirst()
                .orElse("");
    }

    private JsonNode status() {
        return JsonMapper.shared().readTree(run("status", "--json"));
    }

    private String run(String... command) {
        Stream<String> pool =
                Stream.of("-c", gateway, "--data", scratch.resolve("server").toString());
        return Pool.succeeded(
                InProcessCli.run(
                        Map.of("HOME", scratch.toString()),
                        Stream.concat(Stream.of(command), pool).toArray(String[]::new)));
    }
}
