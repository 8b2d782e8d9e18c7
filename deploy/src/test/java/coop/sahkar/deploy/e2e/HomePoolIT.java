package coop.sahkar.deploy.e2e;

import static coop.sahkar.deploy.e2e.PublicPool.awaitOutput;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.deploy.e2e.TestInternet.Machine;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Pools without a server, as docs/guides/home.md describes them, with default timeouts. */
@SystemStage
class HomePoolIT {
    private static final String LINK = "https://\\S+/invite#[\\w.-]+";
    private static final String LOCAL = "http://127.0.0.1:7311";
    private static final String QUESTION = "What is a worker?";
    private static final String TUNNEL = TestInternet.FIRST_PUBLIC_ADDRESS + ":40123";

    private TestInternet internet;

    @BeforeEach
    void createNetwork(@TempDir Path folder) throws IOException {
        internet = TestInternet.createOrSkip(folder);
    }

    @AfterEach
    void closeNetwork() throws IOException {
        System.out.println(internet.transcript());
        internet.close();
    }

    @Test
    void twoComputersAnswerAfterThreeCommandsAndFindEachOtherAtANewAddress() throws Exception {
        Machine desktop = internet.addHome("desktop");
        Machine laptop = internet.addNeighbour(desktop, "laptop");

        Node home = desktop.sahkar("home", Distribution.bundledModel());
        awaitOutput(home, "In another terminal");
        Node worker = laptop.start(PublicPool.JAVA_HOME, "sh", "-c", find("SAHKAR_JOIN=.*", home));
        awaitOutput(worker, "Serving");
        assertThat(desktop.succeed("chat", QUESTION)).containsIgnoringCase("worker");

        assertThat(desktop.succeed("status")).contains("desktop", "laptop").doesNotContain(" w-");
        assertThat(desktop.succeed("doctor", "--no-speed-report"))
                .contains("only from the same network");
        assertThat(desktop.run("curl", "-s", "http://127.0.0.1:7311/v1/models"))
                .as("loopback has no rights")
                .contains("API key only");
        Path installed = laptop.home().resolve(".local/bin/sahkar");
        Node unsigned = laptop.start(PublicPool.JAVA_HOME, installed, "usage");
        assertThat(TestInternet.awaitExit(unsigned)).isNotZero();
        assertThat(unsigned.output()).contains("sahkar join LINK").doesNotContain("Bearer");
        laptop.run(PublicPool.JAVA_HOME, installed, "join", find(LINK, home), "--name", "bela");

        internet.setHomeAddress("desktop", "192.168.1.77");
        awaitOutput(home, "ready at https://192.168.1.77:7313");
        assertThat(laptop.run(PublicPool.JAVA_HOME, installed, "models")).contains("sahkar-tiny");
        awaitOutput(worker, "Attached to coordinator at 192.168.1.77:7313");
        assertThat(laptop.run(PublicPool.JAVA_HOME, installed, "chat", QUESTION))
                .containsIgnoringCase("worker");
        assertThat(laptop.run(PublicPool.JAVA_HOME, installed, "upgrade"))
                .contains("nothing to upgrade");
        desktop.succeed("publish", Distribution.bundledModel(), "--name=second", "--min-stages=2");
        awaitOutput(worker, "Serving second");
        assertThat(home.output().lines().filter(line -> line.startsWith("Attached")))
                .isNotEmpty()
                .allMatch(line -> line.endsWith("127.0.0.1:7313"));
    }

    @Test
    void noResponseFailsWhileModelsCablesAddressesAndMachinesChange() throws Exception {
        Machine desktop = internet.addHome("desktop");
        Machine laptop = internet.addNeighbour(desktop, "laptop");
        internet.configure("desktop", "ip addr flush dev eth0");
        Node home = desktop.sahkar("home", Distribution.bundledModel());
        awaitOutput(home, "Chat at");
        internet.setHomeAddress("desktop", "192.168.1.10");
        awaitOutput(home, "For Windows");
        Node worker = laptop.start(PublicPool.JAVA_HOME, "sh", "-c", find("SAHKAR_JOIN=.*", home));
        awaitOutput(worker, "Serving");
        desktop.succeed("publish", Distribution.bundledModel(), "--name=second", "--min-stages=2");
        assertThat(desktop.succeed("chat", "--stats", QUESTION))
                .contains("desktop (layer", "laptop (layer");
        assertThat(desktop.succeed("status", "-v"))
                .contains(
                        "second: Split over",
                        "sahkar-tiny-q8_0: Runs whole on",
                        "it stops without desktop");
        Node client = requestWithoutPause(desktop, home);

        assertThat(desktop.succeed("models", "rm", "sahkar-tiny-q8_0")).contains("Removed");
        for (Machine machine : List.of(desktop, laptop)) {
            await().untilAsserted(() ->
                    assertThat(
                                    machine.home()
                                            .resolve(".local/share/sahkar/worker/shards")
                                            .toFile()
                                            .list())
                            .singleElement()
                            .asString()
                            .startsWith("second@"));
        }
        assertThat(desktop.succeed("models", "disk"))
                .contains("laptop", "served in place")
                .doesNotContain("copy");

        plugInACable(desktop);
        assertThat(home.output()).doesNotContain("192.168.2.10");
        internet.configure("desktop", "ip link del cable");
        internet.setHomeAddress("desktop", "192.168.1.77");
        awaitOutput(worker, "Attached to coordinator at 192.168.1.77:7313");
        await().untilAsserted(() ->
                assertThat(desktop.succeed("status", "-v")).contains("second: Split over"));
        internet.configure("laptop", "ip link set eth0 down");
        long responses = client.output().lines().count();
        await().until(() -> client.output().lines().count() > responses + 2);
        List<String> complete = client.output().lines().toList();
        assertThat(complete.subList(0, complete.size() - 1))
                .allMatch(line -> line.contains("\"completion_tokens\":200"));
        stop(client);

        kill(home, "coordinator");
        awaitOutput(home, "The coordinator runs again");
        assertThat(desktop.succeed("chat", QUESTION)).containsIgnoringCase("worker");
    }

    @Test
    void theQuickStartsPoolIsConvertedAndServesThroughAForwardedPortWithoutHairpinNat()
            throws Exception {
        Machine desktop = internet.addHome("desktop");
        Machine laptop = internet.addNeighbour(desktop, "laptop");
        Machine friend = internet.addHome("friend");
        internet.configure(
                "desktop-router",
                "iptables -t nat -A PREROUTING -i eth0 -p tcp --dport 443 -j DNAT --to 192.168.1.10:7313",
                "iptables -A FORWARD -p tcp --dport 7313 -j ACCEPT");
        Node coordinator = desktop.sahkar("coordinator");
        awaitOutput(coordinator, "is ready");
        Node worker = desktop.sahkar("worker", "--drain-timeout=0");
        desktop.succeed("publish", Distribution.bundledModel());
        assertThat(desktop.succeed("doctor", "--no-speed-report"))
                .contains("Friends cannot reach", "sahkar home");
        Node early = desktop.sahkar("home");
        assertThat(TestInternet.awaitExit(early)).isNotZero();
        assertThat(early.output()).contains("running already");
        stop(worker);
        stop(coordinator);

        Node home = desktop.sahkar("home", "--public", TestInternet.FIRST_PUBLIC_ADDRESS);
        awaitOutput(home, "Serving");
        assertThat(desktop.succeed("models")).contains("sahkar-tiny");
        kill(home, "worker");
        awaitOutput(home, "worker failed with exit code 137, and restarts in 1 s");
        await().untilAsserted(() ->
                assertThat(home.output()).containsSubsequence("restarts in", "Serving"));
        assertThat(desktop.succeed("doctor", "--no-speed-report"))
                .contains("Not checked: whether friends can reach");
        assertThat(friend.run("curl", "-sk", PublicPool.URL + "/v1/models"))
                .contains("API key only");
        friend.succeed("join", find(LINK, home), "--name", "bela");
        assertThat(friend.succeed("chat", QUESTION)).containsIgnoringCase("worker");
        assertThat(desktop.succeed("doctor", "--no-speed-report"))
                .contains("Friends can reach this pool:")
                .doesNotContain("does not respond");

        laptop.run(PublicPool.JAVA_HOME, "sh", "-c", find("SAHKAR_JOIN=.*", home) + " --no-start");
        assertThat(
                        laptop.run(
                                PublicPool.JAVA_HOME,
                                laptop.home().resolve(".local/bin/sahkar"),
                                "upgrade"))
                .contains("nothing to upgrade");
        laptop.succeed("join", link(desktop), "--name", "chen");
        awaitOutput(laptop.sahkar("worker"), "Attached to coordinator at 192.168.1.10:7313");

        List<ProcessHandle> children =
                ProcessHandle.of(home.pid()).orElseThrow().descendants().toList();
        stop(home);
        assertThat(children).hasSizeGreaterThanOrEqualTo(2).noneMatch(ProcessHandle::isAlive);
        Node withoutWorker = desktop.sahkar("home", "--no-worker");
        awaitOutput(withoutWorker, "ready at " + PublicPool.URL);
        stop(withoutWorker);
        awaitOutput(desktop.sahkar("home"), "'sahkar home --lend'");
    }

    @Test
    void threeHomesAnswerThroughATunnelAndTheirLinksBecomeDirect() throws Exception {
        Machine server = internet.addServer("tunnel", "tunnel.test", 40123);
        internet.configure("tunnel", "iptables -A INPUT -p tcp --dport 7000 -j ACCEPT");
        Machine founder = internet.addHome("asha");
        Node publicEnd = tunnel(server, "server", "40123");
        awaitOutput(publicEnd, "listening");
        tunnel(founder, "client", TestInternet.FIRST_PUBLIC_ADDRESS, "7314");

        Node home =
                founder.sahkar(
                        "home", "--public", TUNNEL, "--tunnel", "proxy", "--account", "asha");
        awaitOutput(home, "Attached");
        List<Machine> donors = List.of(internet.addHome("bela"), internet.addHome("chen"));
        for (Machine donor : donors) {
            donor.succeed("join", link(founder), "--name", donor.name());
            awaitOutput(donor.sahkar("worker"), "Attached");
        }
        founder.succeed("publish", Distribution.bundledModel(), "--min-stages", "3");
        assertThat(donors.getFirst().succeed("chat", QUESTION)).containsIgnoringCase("worker");

        awaitDirectLinks(founder);
        assertThat(donors.getLast().succeed("chat", QUESTION)).containsIgnoringCase("worker");
        assertThat(founder.succeed("doctor", "--no-speed-report"))
                .contains("Friends can reach this pool:")
                .doesNotContain("through a relay");

        founder.succeed("policy", "set", "anonymous=on");
        donors.getFirst()
                .run(
                        "curl",
                        "-fsk",
                        "-H",
                        "Host: localhost",
                        "-H",
                        "X-Forwarded-For: 127.0.0.1",
                        "--json",
                        "{\"prompt\": \"A\", \"max_tokens\": 1}",
                        "https://" + TUNNEL + "/v1/completions");
        assertThat(founder.succeed("usage"))
                .as("a caller counts under its own address")
                .contains("203.0.113.3")
                .doesNotContain("127.0.0.1");
        assertThat(
                        TestInternet.awaitExit(
                                founder.start("curl", "-sk", "https://127.0.0.1:7314/health")))
                .as("the PROXY header is required")
                .isNotZero();

        stop(publicEnd);
        Node doctor = founder.sahkar("doctor", "--no-speed-report");
        var _ = TestInternet.awaitExit(doctor);
        assertThat(doctor.output())
                .contains("does not respond", "Friends cannot reach", "Start the tunnel");
    }

    @Test
    void thePastedLineMovesARunningWorkerToTheNewPort() throws Exception {
        Machine founder = internet.addServer("asha", "unused.test", 40123);
        internet.configure("asha", "iptables -A INPUT -p tcp --dport 40200 -j ACCEPT");
        Machine friend = internet.addHome("bela");
        Node home = founder.sahkar("home", "--no-worker", "--port", "40123");
        awaitOutput(home, "In another terminal");
        friend.succeed("join", find(LINK, home), "--name", "bela");
        Node worker = friend.start(PublicPool.JAVA_HOME, "sh", "-c", find("SAHKAR_JOIN=.*", home));
        awaitOutput(worker, "Attached");
        stop(home);

        home = founder.sahkar("home", "--port", "40200");
        awaitOutput(home, "In another terminal");
        friend.run(PublicPool.JAVA_HOME, "sh", "-c", find("SAHKAR_JOIN=.*", home));

        awaitOutput(
                worker,
                "Attached to coordinator at " + TestInternet.FIRST_PUBLIC_ADDRESS + ":40200");
        assertThat(friend.succeed("status")).contains("1 of 1 online");
    }

    @Test
    void anInterruptedModelIsResumedAndAChangedFileIsReportedAndReplaced() throws Exception {
        Machine desktop = internet.addHome("desktop");
        Path file = Files.copy(Distribution.bundledModel(), desktop.home().resolve("first.gguf"));
        Node home = desktop.sahkar("home", file, "--no-worker");
        awaitOutput(home, "Published as");
        stop(home);
        home = desktop.sahkar("home", "--lend", "--ollama", "yes");
        awaitOutput(home, "Chat at");
        assertThat(home.output())
                .contains("Resuming " + file)
                .doesNotContain("/invite#", "Start one with");
        assertThat(desktop.run("curl", "-s", LOCAL + "/api/tags")).contains("first:latest");
        for (String header : List.of("Authorization: Bearer ", "x-api-key: ")) {
            assertThat(desktop.run("curl", "-sH", header + "ollama", LOCAL + "/api/tags"))
                    .contains("first:latest");
            assertThat(desktop.run("curl", "-sH", header + "sk-sahkar-0", LOCAL + "/api/tags"))
                    .contains("No such API key");
            assertThat(desktop.run("curl", "-sH", header + "ollama", LOCAL + "/v1/models"))
                    .contains("with an API key only");
        }
        assertThat(
                        List.of(
                                desktop.run(
                                        "curl",
                                        "-s",
                                        "-H",
                                        "Origin: https://site.test",
                                        LOCAL + "/api/tags"),
                                desktop.run("curl", "-sk", "https://127.0.0.1:7313/api/tags"),
                                desktop.run("curl", "-s", LOCAL + "/v1/models")))
                .allMatch(reply -> reply.contains("API key"));

        byte[] corrected = Files.readAllBytes(file);
        corrected[corrected.length - 100] ^= 1;
        Files.write(file, corrected);
        await().untilAsserted(() ->
                assertThat(desktop.succeed("status", "-v")).contains("first.gguf has changed"));
        awaitOutput(home, "first.gguf has changed");
        assertThat(desktop.succeed("chat", QUESTION)).containsIgnoringCase("worker");
        stop(home);
        awaitOutput(desktop.sahkar("chat", QUESTION), "'sahkar home'");

        awaitOutput(desktop.sahkar("home", file), "Chat at");
        assertThat(desktop.succeed("usage")).doesNotContain("Nothing was used");
        assertThat(desktop.succeed("chat", QUESTION)).containsIgnoringCase("worker");
    }

    @Test
    void theOwnerTakesBackModelsAndAPortAndAContainerReachesThePool() throws Exception {
        Machine desktop = internet.addHome("desktop");
        Path file = Files.copy(Distribution.bundledModel(), desktop.home().resolve("first.gguf"));
        Node home = desktop.sahkar("home", file, "--no-worker");
        awaitOutput(home, "Published as");
        assertThat(desktop.succeed("models")).contains("is still being added");
        assertThat(desktop.succeed("models", "rm", file)).contains("Stopped adding");
        assertThat(desktop.succeed("models"))
                .contains("No models yet")
                .doesNotContain("being added");
        stop(home);

        home = desktop.sahkar("home", "USER/REPO/wrong.gguf");
        awaitOutput(home, "the next start tries again");
        stop(home);
        assertThat(desktop.succeed("models", "rm", "wrong")).contains("Stopped adding");
        home = desktop.sahkar("home", "--lend");
        awaitOutput(home, "Attached");
        assertThat(home.output()).doesNotContain("Resuming");
        stop(home);

        internet.configure(
                "desktop",
                "ip link add docker0 type veth peer name guest",
                "ip addr add 172.17.0.1/16 dev docker0",
                "ip link set guest up",
                "ip link set docker0 up");
        home = desktop.sahkar("home", file, "--port", "8443", "--ollama", "yes");
        awaitOutput(home, "Chat at");
        assertThat(home.output())
                .contains("http://host.docker.internal:7311", "coordinator at 127.0.0.1:8443");
        assertThat(
                        desktop.run(
                                "curl",
                                "-s",
                                "--connect-to",
                                "::172.17.0.1:",
                                "http://host.docker.internal:7311/api/tags"))
                .contains("first:latest");

        desktop.succeed("publish", file, "--replace", "--chat-template", "chatml");
        assertThat(desktop.succeed("models", "rm", "first")).contains("Removed");
        Node chat = desktop.sahkar("chat", "--model", "first", QUESTION);
        assertThat(TestInternet.awaitExit(chat)).as(chat::output).isNotZero();
        await().untilAsserted(
                        () -> assertThat(desktop.succeed("models")).contains("No models yet"));
    }

    @Test
    void aLineThatDropsLargePacketsIsNamedByTheErrorTheWorkerAndDoctor() throws Exception {
        PublicPool pool =
                new PublicPool(
                        internet.addServer("server", "unused.test", 443),
                        Distribution.folder(),
                        TestInternet.FIRST_PUBLIC_ADDRESS,
                        "off");
        Machine donor = internet.addHome("bela");
        Machine member = internet.addHome("chen");
        member.succeed("join", pool.invitation(), "--name", "chen");
        donor.succeed("join", pool.invitation(), "--name", "bela");
        Node worker = donor.sahkar("worker");
        pool.publish(1);

        internet.configure("bela-router", "iptables -I FORWARD -m length --length 1301: -j DROP");
        Node request = member.sahkar("complete", "--max-tokens", "1", " worker".repeat(300));
        awaitOutput(worker, "This line drops large packets");
        Node doctor = donor.sahkar("doctor", "--no-speed-report");
        assertThat(TestInternet.awaitExit(doctor)).as(doctor::output).isNotZero();
        assertThat(doctor.output()).contains("drops large packets", "MTU");
        assertThat(TestInternet.awaitExit(request)).as(request::output).isNotZero();
        assertThat(request.output()).contains("The line of worker bela drops large packets");

        internet.configure("bela", "ip link set eth0 mtu 1280");
        awaitOutput(worker, "no longer drops large packets");
    }

    @Test
    void aLineThatDropsLargePacketsOneWayIsNamedWithoutTls() throws Exception {
        String address = TestInternet.FIRST_PUBLIC_ADDRESS + ":7311";
        awaitOutput(
                internet.addServer("server", "unused.test", 7311)
                        .sahkar("coordinator", "--listen", address, "--expose-without-encryption"),
                "is ready");
        List<Node> workers = new ArrayList<>();
        for (String direction : List.of("i", "o")) {
            Machine donor = internet.addHome(direction);
            internet.configure(
                    direction + "-router",
                    "iptables -I FORWARD -%s lan -m length --length 1301: -j DROP"
                            .formatted(direction));
            workers.add(donor.sahkar("worker", "-c", address));
        }
        workers.forEach(worker -> awaitOutput(worker, "This line drops large packets"));
    }

    private static Node requestWithoutPause(Machine desktop, Node home) throws IOException {
        desktop.succeed(
                "policy",
                "set",
                "tiers.member.requests_per_minute=0",
                "tiers.member.tokens_per_minute=0",
                "tiers.member.tokens_per_day=0");
        return desktop.start(
                "sh",
                "-c",
                "while :; do curl -sS -H \"Authorization: Bearer $0\" --json \"$1\" \"$2\"; echo; done",
                find("sk-sahkar-[\\w-]+", home),
                "{\"model\": \"second\", \"prompt\": \"A\", \"max_tokens\": 200, \"ignore_eos\": true}",
                LOCAL + "/v1/completions");
    }

    /** The cable takes the default route, and both addresses then work with one certificate. */
    private void plugInACable(Machine desktop) throws IOException {
        internet.configure(
                "desktop",
                "ip link add cable type veth peer name wall",
                "ip addr add 192.168.2.10/24 dev cable",
                "ip link set wall up",
                "ip link set cable up",
                "ip route replace default via 192.168.2.1");
        Path ca = desktop.home().resolve(".local/share/sahkar/coordinator/tls/ca.pem");
        for (String host : List.of("192.168.2.10", "192.168.1.10", "desktop.local")) {
            await().untilAsserted(() ->
                    desktop.run(
                            "curl",
                            "-fsS",
                            "--cacert",
                            ca,
                            "--connect-to",
                            "::127.0.0.1:",
                            "https://" + host + ":7313/health"));
        }
    }

    private static void kill(Node home, String command) {
        ProcessHandle.of(home.pid())
                .orElseThrow()
                .descendants()
                .filter(child ->
                        child.info()
                                .commandLine()
                                .orElse("")
                                .contains(" " + command + " --exit-with-parent"))
                .findFirst()
                .orElseThrow()
                .destroyForcibly();
    }

    private static void awaitDirectLinks(Machine founder) {
        await().untilAsserted(() -> {
            JsonNode workers =
                    JsonMapper.shared()
                            .readTree(founder.succeed("status", "--json"))
                            .path("workers");
            assertThat(
                            workers.valueStream()
                                    .map(worker ->
                                            worker.path("links")
                                                    .valueStream()
                                                    .map(JsonNode::asString)
                                                    .toList()))
                    .hasSize(3)
                    .allSatisfy(links -> assertThat(links).containsOnly("hole_punch"));
        });
    }

    private static Node tunnel(Machine machine, String... arguments) throws IOException {
        return machine.start(
                Stream.concat(
                                Stream.of(
                                        Path.of(System.getProperty("java.home"), "bin/java"),
                                        "-XX:TieredStopAtLevel=1",
                                        "-cp",
                                        Path.of("target/test-classes").toAbsolutePath(),
                                        StandInTunnel.class.getName()),
                                Stream.of(arguments))
                        .toArray());
    }

    private static String link(Machine founder) throws IOException {
        return PublicPool.find(LINK, founder.succeed("invite"));
    }

    private static String find(String regex, Node node) {
        return PublicPool.find(regex, node.output());
    }

    private static void stop(Node node) {
        ProcessHandle.of(node.pid()).orElseThrow().destroy();
        var _ = TestInternet.awaitExit(node);
    }
}
