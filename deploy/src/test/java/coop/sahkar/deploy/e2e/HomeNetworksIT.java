package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.e2e.TestInternet.Machine;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Donors behind a proxy, behind carrier-grade NAT with IPv6, and on a line that drops large
 * packets.
 */
@SystemStage
class HomeNetworksIT {
    private static final String POOL = "pool.test";
    private static final String DROP_LARGE =
            "iptables -I FORWARD -i eth0 -m length --length 600: -j DROP";

    @TempDir private Path scratch = Path.of("");
    private TestInternet internet;
    private Machine server;

    @BeforeEach
    void addServer() throws IOException {
        internet = TestInternet.createOrSkip(scratch);
        server = internet.addServer("server", POOL, 443);
    }

    @AfterEach
    void stop() throws IOException {
        if (internet != null) {
            internet.close();
        }
    }

    private PublicPool startPool(String address) throws IOException {
        return new PublicPool(server, Distribution.folder(), address, "off");
    }

    private static Node sahkar(Machine machine, String variable, Object... arguments)
            throws IOException {
        return machine.start(
                Stream.concat(
                                Stream.of(
                                        PublicPool.JAVA_HOME,
                                        "SAHKAR_TIMEOUT_FACTOR=" + TestDefaults.TIMEOUT_FACTOR,
                                        variable,
                                        Distribution.donorLauncher()),
                                Stream.of(arguments))
                        .toArray());
    }

    private static Node startWorker(Machine machine, PublicPool pool) throws IOException {
        return sahkar(
                machine,
                "SAHKAR_JOIN=" + pool.joinToken(),
                "worker",
                "-v",
                "--memory=60M",
                "--threads=1",
                "--speed=1000000000");
    }

    private static String finish(Node node, int exitCode) {
        assertThat(TestInternet.awaitExit(node)).as(node::output).isEqualTo(exitCode);
        return node.output();
    }

    @Test
    void aDonorWhoseOnlyWayOutIsAProxyInstallsServesAndChats() throws Exception {
        Machine gateway = internet.addServer("proxy", "proxy.test", 3128);
        Machine office = internet.addHome("office");
        internet.configure(
                "office-router",
                "iptables -I FORWARD -d " + TestInternet.FIRST_PUBLIC_ADDRESS + " -j REJECT");
        PublicPool.awaitOutput(
                gateway.start(
                        Path.of(System.getProperty("java.home"), "bin/java"),
                        "-cp",
                        Path.of("target/test-classes").toAbsolutePath(),
                        ConnectProxy.class.getName(),
                        3128,
                        "asha:p@ss"),
                "listening");
        PublicPool pool = startPool(TestInternet.FIRST_PUBLIC_ADDRESS);
        String proxy = "https_proxy=http://asha:p%40ss@proxy.test:3128";
        Path home = Files.createDirectory(office.home().resolve("आशा's [own] $folder! 100% #1"));

        Node worker =
                office.start(
                        PublicPool.JAVA_HOME,
                        proxy,
                        "HOME=" + home,
                        "SAHKAR_TIMEOUT_FACTOR=" + TestDefaults.TIMEOUT_FACTOR,
                        "SAHKAR_DRAIN_TIMEOUT=1",
                        "sh",
                        "-c",
                        "exec env " + pool.installCommand("sh") + " --memory 200M --threads 1");
        PublicPool.awaitOutput(worker, "Attached to");
        pool.publish(1);

        String link = pool.invitation();
        assertThat(
                        finish(
                                sahkar(
                                        office,
                                        proxy.replace("p%40ss", "wrong"),
                                        "join",
                                        link,
                                        "--name=asha"),
                                ExitCode.UNREACHABLE))
                .contains("through the proxy proxy.test:3128")
                .doesNotContain("wrong");
        finish(sahkar(office, proxy, "join", link, "--name=asha"), 0);
        assertThat(finish(sahkar(office, proxy, "chat", "What is a worker?"), 0))
                .contains("volunteer");

        worker.signal("HUP");
        assertThat(finish(worker, 0)).as("a closed terminal drains it").contains("Bye");
    }

    @Test
    void homesBehindCarrierGradeNatLinkOverIpv6() throws Exception {
        List<Machine> homes = List.of(internet.addHome("home2"), internet.addHome("home3"));
        internet.addHostsEntry("2001:db8::1", POOL);
        internet.configure(
                "server",
                "ip addr add 2001:db8::1/64 dev eth0 nodad",
                "ip route add 2001:db8:2::/64 via 2001:db8::2",
                "ip route add 2001:db8:3::/64 via 2001:db8::3");
        for (int i = 2; i <= 3; i++) {
            internet.configure(
                    "home%d-router".formatted(i),
                    "iptables -t nat -I POSTROUTING -o eth0 -j MASQUERADE --random-fully",
                    "echo 1 >/proc/sys/net/ipv6/conf/all/forwarding",
                    "ip addr add 2001:db8::%d/64 dev eth0 nodad".formatted(i),
                    "ip addr add 2001:db8:%d::1/64 dev lan nodad".formatted(i),
                    "ip route add 2001:db8:%d::/64 via 2001:db8::%<d".formatted(5 - i),
                    "ip6tables -A FORWARD -i eth0 -m conntrack ! --ctstate ESTABLISHED -j DROP");
            internet.configure(
                    "home" + i,
                    "ip addr add 2001:db8:%d::10/64 dev eth0 nodad".formatted(i),
                    "ip route add default via 2001:db8:%d::1".formatted(i));
        }
        PublicPool pool = startPool(POOL);
        for (Node worker : serveInTwoStages(pool, homes)) {
            PublicPool.awaitOutput(worker, "is direct now: hole");
        }
    }

    private static List<Node> serveInTwoStages(PublicPool pool, List<Machine> homes)
            throws IOException {
        List<Node> workers =
                List.of(startWorker(homes.getFirst(), pool), startWorker(homes.getLast(), pool));
        workers.forEach(
                worker -> PublicPool.awaitOutput(worker, "Others reach this worker through"));
        pool.publish(2);
        return workers;
    }

    @Test
    void aPathThatDropsLargePacketsIsAvoidedBetweenHomesAndNamedTowardsThePool() throws Exception {
        List<Machine> homes = List.of(internet.addHome("home2"), internet.addHome("home3"));
        Machine vpn = internet.addHome("vpn");
        internet.configure("vpn-router", DROP_LARGE);
        // The TLS handshake still passes.
        internet.configure("home2-router", DROP_LARGE.replace("600:", "1400: -s 203.0.113.3"));
        internet.configure("home3-router", DROP_LARGE.replace("600:", "1400: -s 203.0.113.2"));
        PublicPool pool = startPool(POOL);
        Node join = sahkar(vpn, "LANG=C.UTF-8", "join", pool.invitation(), "--name=asha");

        for (Node worker : serveInTwoStages(pool, homes)) {
            PublicPool.awaitOutput(worker, "the link stays on the relay");
            assertThat(worker.output()).doesNotContain("is direct now");
        }
        assertThat(finish(join, ExitCode.UNREACHABLE)).contains("drops large packets", "MTU");
    }
}
