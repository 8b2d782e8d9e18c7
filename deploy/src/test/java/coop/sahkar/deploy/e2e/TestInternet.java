package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.deploy.server.network.NetworkCommand;
import coop.sahkar.testing.OpenSsl;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Public servers behind firewalls and home computers behind NAT routers, in network namespaces.
 *
 * <p>The bridge between them has a namespace of its own, so they have no route to this machine or
 * beyond, and this machine's firewall stays as it is. Their commands see their own host name, hosts
 * file and trust store, through private mounts.
 */
final class TestInternet implements AutoCloseable {
    /** Reserved for documentation, and not a private range. */
    private static final String PUBLIC_SUBNET = "203.0.113.";

    /** The address of the first machine or router that is added. */
    static final String FIRST_PUBLIC_ADDRESS = PUBLIC_SUBNET + 1;

    private static final String CA = "ca.test";
    static final String ACME_DIRECTORY = "https://" + CA + "/dir";

    /** All homes use the same private addresses, as real ones do. */
    private static final String ROUTER_ADDRESS = "192.168.1.1";

    private static final String HOME_ADDRESS = "192.168.1.10";
    private static final String BACKBONE = "backbone";
    private static final String ACCEPT_REPLIES = "-m conntrack --ctstate ESTABLISHED -j ACCEPT";

    /** Takes the host name, the shared folder and the home folder, followed by the command. */
    private static final String ENTER =
            """
            hostname "$1"
            mount --bind "$2/hosts" /etc/hosts
            mount --bind "$2/resolv.conf" /etc/resolv.conf
            mount --bind "$2/roots.pem" /etc/ssl/certs/ca-certificates.crt
            cd "$3"
            shift 3
            exec env -i HOME="$PWD" PATH=/usr/sbin:/usr/bin:/sbin:/bin LANG=C.UTF-8 "$@"
            """;

    /** Test classes that run side by side each have a network. */
    private static final AtomicInteger NETWORKS = new AtomicInteger();

    private final String prefix =
            "sk%di%d-".formatted(ProcessHandle.current().pid(), NETWORKS.incrementAndGet());
    private final Path folder;
    private final List<String> namespaces = new ArrayList<>();
    private final List<Node> nodes = new ArrayList<>();
    private int publicAddresses;

    private TestInternet(Path folder) {
        this.folder = folder;
    }

    /** Creates the network without machines, or skips the test if that is not possible. */
    static TestInternet createOrSkip(Path folder) throws IOException {
        Files.writeString(folder.resolve("hosts"), "127.0.0.1 localhost\n");
        Files.writeString(folder.resolve("resolv.conf"), "nameserver 127.0.0.1\n");
        Files.createFile(folder.resolve("roots.pem"));
        TestInternet internet = new TestInternet(folder);
        try {
            internet.addNamespace(BACKBONE);
            internet.configure(
                    BACKBONE,
                    "ip link add bridge0 type bridge",
                    "ip link set bridge0 up",
                    "iptables -t nat -L -n");
        } catch (IOException e) {
            internet.close();
            assumeTrue(false, "firewalls and NAT, which need root, iproute2 and iptables: " + e);
        }
        return internet;
    }

    /** The system trust store of all machines: a PEM file that starts empty. */
    Path trustedRoots() {
        return folder.resolve("roots.pem");
    }

    /** Adds a server with a public DNS name, whose firewall admits only one TCP port. */
    Machine addServer(String name, String dnsName, int openPort) throws IOException {
        addHostsEntry(connectToBackbone(name), dnsName);
        configure(name, "iptables -A INPUT -p tcp --dport %d -j ACCEPT".formatted(openPort));
        return newMachine(name);
    }

    /**
     * Adds a server with Pebble, which validates challenges on port 443, and makes all machines
     * trust its root.
     *
     * @return the certificate of {@link #ACME_DIRECTORY}
     */
    Path addAcmeCa() throws Exception {
        Machine ca = addServer("ca", CA, 443);
        OpenSsl.selfSigned(ca.home().resolve("api.pem"), ca.home().resolve("api.key"), "DNS:" + CA);
        Files.writeString(
                ca.home().resolve("pebble.json"),
                """
                {"pebble": {"listenAddress": ":443", "managementListenAddress": ":15000",
                  "certificate": "api.pem", "privateKey": "api.key", "tlsPort": 443}}
                """);
        Node pebble =
                ca.start(
                        "PEBBLE_VA_NOSLEEP=1",
                        "PEBBLE_WFE_NONCEREJECT=0",
                        Chromium.findExecutable("pebble").orElseThrow(),
                        "-config=pebble.json");
        pebble.awaitOutput("ACME directory available");
        String curl = "curl -fs --cacert api.pem https://" + CA;
        String fetchRoot = curl + "/dir && " + curl + ":15000/roots/0 -o root.pem";
        await("Pebble").until(() -> awaitExit(ca.start("sh", "-c", fetchRoot)) == 0);
        Files.write(trustedRoots(), Files.readAllBytes(ca.home().resolve("root.pem")));
        return ca.home().resolve("api.pem");
    }

    /** Adds a computer with a NAT router of its own, which forwards no ports. */
    Machine addHome(String name) throws IOException {
        String router = name + "-router";
        connectToBackbone(router);
        addNamespace(name);
        configure(
                router,
                "ip link add lan type veth peer name eth0 netns " + prefix + name,
                "ip addr add " + ROUTER_ADDRESS + "/24 dev lan",
                "ip link set lan up",
                "echo 1 >/proc/sys/net/ipv4/ip_forward",
                "iptables -t nat -A POSTROUTING -o eth0 -j MASQUERADE",
                "iptables -P FORWARD DROP",
                "iptables -A FORWARD -i lan -j ACCEPT",
                "iptables -A FORWARD " + ACCEPT_REPLIES);
        setHomeAddress(name, HOME_ADDRESS);
        return newMachine(name);
    }

    /** Adds a second computer to a home's network, at 192.168.1.11. */
    Machine addNeighbour(Machine home, String name) throws IOException {
        addNamespace(name);
        configure(
                home.name() + "-router",
                "ip link add switch type bridge",
                "ip addr flush dev lan",
                "ip addr add " + ROUTER_ADDRESS + "/24 dev switch",
                "ip link add lan2 type veth peer name eth0 netns " + prefix + name,
                "ip link set lan master switch",
                "ip link set lan2 master switch up",
                "ip link set switch up",
                "iptables -A FORWARD -i switch -j ACCEPT");
        setHomeAddress(name, "192.168.1.11");
        return newMachine(name);
    }

    /** Gives a home computer an address, as a DHCP server does. */
    void setHomeAddress(String name, String address) throws IOException {
        configure(
                name,
                "ip addr flush dev eth0",
                "ip addr add " + address + "/24 dev eth0",
                "ip link set eth0 up",
                "ip route add default via " + ROUTER_ADDRESS);
    }

    /** Creates a namespace that accepts no connections, and returns its public address. */
    private String connectToBackbone(String name) throws IOException {
        String address = PUBLIC_SUBNET + ++publicAddresses;
        String port = "port" + publicAddresses;
        addNamespace(name);
        configure(
                BACKBONE,
                "ip link add %s type veth peer name eth0 netns %s".formatted(port, prefix + name),
                "ip link set %s master bridge0 up".formatted(port));
        configure(
                name,
                "ip addr add " + address + "/24 dev eth0",
                "ip link set eth0 up",
                "iptables -P INPUT DROP",
                "iptables -A INPUT -i lo -j ACCEPT",
                "iptables -A INPUT " + ACCEPT_REPLIES);
        return address;
    }

    private void addNamespace(String name) throws IOException {
        NetworkCommand.run("ip", "netns", "add", prefix + name);
        namespaces.add(prefix + name);
        configure(name, "ip link set lo up");
    }

    /**
     * Runs shell lines in the namespace of a machine, or of a home's router, which is {@code
     * NAME-router}.
     */
    void configure(String name, String... lines) throws IOException {
        NetworkCommand.run(
                "ip", "netns", "exec", prefix + name, "sh", "-ec", String.join("\n", lines));
    }

    void addHostsEntry(String address, String name) throws IOException {
        Files.writeString(
                folder.resolve("hosts"), address + " " + name + "\n", StandardOpenOption.APPEND);
    }

    private Machine newMachine(String name) throws IOException {
        addHostsEntry("127.0.1.1", name);
        return new Machine(name, Files.createDirectory(folder.resolve(name)));
    }

    /** A server or a home computer. Its commands run as root, with a minimal environment. */
    final class Machine {
        private final String name;
        private final Path home;

        private Machine(String name, Path home) {
            this.name = name;
            this.home = home;
        }

        String name() {
            return name;
        }

        /** The home and working folder of its commands, which starts empty. */
        Path home() {
            return home;
        }

        /** Starts a command, which may begin with NAME=VALUE. Closing the network kills it. */
        Node start(Object... command) throws IOException {
            ProcessBuilder builder =
                    new ProcessBuilder(wrap(command)).redirectInput(Path.of("/dev/null").toFile());
            nodes.add(Node.start(builder, name + "-" + nodes.size(), folder));
            return nodes.getLast();
        }

        /** Starts a command of the distribution. */
        Node sahkar(Object... arguments) throws IOException {
            return start(
                    Stream.concat(
                                    Stream.of(PublicPool.JAVA_HOME, Distribution.launcher()),
                                    Stream.of(arguments))
                            .toArray());
        }

        /** Runs a command of the distribution that must succeed, and returns its output. */
        String succeed(Object... arguments) throws IOException {
            Node command = sahkar(arguments);
            assertThat(awaitExit(command)).as(command::output).isZero();
            return command.output();
        }

        /** Runs a command that must succeed, and returns its output. */
        String run(Object... command) throws IOException {
            Node node = start(command);
            assertThat(awaitExit(node)).as(node::output).isZero();
            return node.output();
        }

        /** Writes a script that runs a command on this machine, and passes its arguments on. */
        Path launcherOf(Object... command) throws IOException {
            String words =
                    wrap(command).stream()
                            .map(word -> "'" + word.replace("'", "'\\''") + "'")
                            .collect(Collectors.joining(" "));
            Path script = Files.createTempFile(folder, name, ".sh");
            Files.writeString(script, "#!/bin/sh\nexec " + words + " \"$@\"\n");
            return Files.setPosixFilePermissions(
                    script, PosixFilePermissions.fromString("rwx------"));
        }

        /** The bytes that its network interface has received, including packet headers. */
        long receivedBytes() throws IOException {
            return Long.parseLong(run("cat", "/sys/class/net/eth0/statistics/rx_bytes").strip());
        }

        private List<String> wrap(Object... command) {
            return Stream.of(
                            List.of("ip", "netns", "exec", prefix + name),
                            List.of("unshare", "--mount", "--uts", "sh", "-ec", ENTER, "sh"),
                            List.of(name, folder, home),
                            List.of(command))
                    .flatMap(List::stream)
                    .map(Object::toString)
                    .toList();
        }
    }

    /** Waits for a command to exit, and returns its exit code. */
    static int awaitExit(Node node) {
        await().untilAsserted(() -> assertThat(node.alive()).as(node::output).isFalse());
        return node.exitCode();
    }

    /** The output of all commands so far, for a failure report. */
    String transcript() {
        return nodes.stream()
                .map(node -> "--- %s\n%s".formatted(node.id(), node.output()))
                .collect(Collectors.joining());
    }

    @Override
    public void close() throws IOException {
        for (Node node : nodes.reversed()) {
            if (node.alive()) {
                ProcessHandle.of(node.pid()).ifPresent(TestInternet::killTree);
            }
        }
        for (String namespace : namespaces) {
            NetworkCommand.run("ip", "netns", "del", namespace);
        }
    }

    private static void killTree(ProcessHandle process) {
        List<ProcessHandle> descendants = process.descendants().toList();
        process.destroyForcibly();
        descendants.forEach(ProcessHandle::destroyForcibly);
        process.onExit().join();
    }
}
