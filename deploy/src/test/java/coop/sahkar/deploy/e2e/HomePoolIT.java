package coop.sahkar.deploy.e2e;

import static coop.sahkar.deploy.e2e.PublicPool.awaitOutput;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.deploy.e2e.TestInternet.Machine;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Pools without a server, as the README and docs/home.md describe them, with default timeouts. */
@SystemStage
class HomePoolIT {
    private static final String LINK = "https://\\S+/invite#[\\w.-]+";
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
        awaitOutput(worker, "Attached to coordinator coordinator at 192.168.1.77:7313");
        assertThat(laptop.run(PublicPool.JAVA_HOME, installed, "chat", QUESTION))
                .containsIgnoringCase("worker");
        assertThat(laptop.run(PublicPool.JAVA_HOME, installed, "upgrade"))
                .contains("nothing to upgrade");
        assertThat(home.output().lines().filter(line -> line.startsWith("Attached")))
                .isNotEmpty()
                .allMatch(line -> line.endsWith("127.0.0.1:7313"));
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
        killWorker(home);
        awaitOutput(home, "worker failed with exit code 137, and restarts in 10 s");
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

        laptop.succeed("join", link(desktop), "--name", "chen");
        awaitOutput(
                laptop.sahkar("worker"),
                "Attached to coordinator coordinator at 192.168.1.10:7313");

        List<ProcessHandle> children =
                ProcessHandle.of(home.pid()).orElseThrow().descendants().toList();
        stop(home);
        assertThat(children).hasSizeGreaterThanOrEqualTo(2).noneMatch(ProcessHandle::isAlive);
        awaitOutput(desktop.sahkar("home", "--no-worker"), "ready at " + PublicPool.URL);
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

    private static void killWorker(Node home) {
        ProcessHandle.of(home.pid())
                .orElseThrow()
                .descendants()
                .filter(child ->
                        child.info()
                                .commandLine()
                                .orElse("")
                                .contains(" worker --exit-with-parent"))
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
