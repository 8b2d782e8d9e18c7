package coop.sahkar.deploy.e2e;

import coop.sahkar.deploy.server.network.NamespaceNetwork;
import coop.sahkar.deploy.server.network.NetworkCommand;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;

/**
 * Home networks behind NAT routers, in namespaces. No router has a route beyond the test's bridge.
 */
final class Homes implements AutoCloseable {
    private static final Path UPNP_DAEMON = Path.of("/usr/sbin/miniupnpd");

    private final NamespaceNetwork internet;
    private final String prefix =
            "skh%d-%x-".formatted(ProcessHandle.current().pid(), System.identityHashCode(this));

    /** The command that enters each router's or machine's namespace. */
    private final Map<String, List<String>> entries = new HashMap<>();

    private final Map<String, String> subnets = new HashMap<>();
    private final List<String> namespaces = new ArrayList<>();
    private final List<Process> daemons = new ArrayList<>();

    /** How a router treats connections. */
    enum Nat {
        /** Keeps source ports, and drops what nobody has asked for. */
        DROPPING,
        /** Keeps source ports, and answers unknown connections with a reset. */
        RESETTING,
        /** Gives each connection a random source port. */
        RANDOM_PORTS
    }

    Homes(NamespaceNetwork internet) {
        this.internet = internet;
    }

    /** Adds a machine with a public address and no firewall. */
    void addPublicMachine(String id) throws IOException {
        internet.addHost(id);
        entries.put(id, internet.inNamespace(id, List.of()));
    }

    /** Adds a machine behind a router. */
    void addMachine(String id, String router) throws IOException {
        String port = "port" + namespaces.size();
        String subnet = subnets.get(router);
        NetworkCommand.run("ip", "netns", "add", prefix + id);
        namespaces.add(prefix + id);
        entries.put(id, List.of("ip", "netns", "exec", prefix + id));
        run(router, "ip link add %s type veth peer name wan netns %s".formatted(port, prefix + id));
        run(router, "ip link set %s master lan up".formatted(port));
        run(id, "ip addr add %s%d/24 dev wan".formatted(subnet, 10 + namespaces.size()));
        run(id, "ip link set wan up");
        run(id, "ip link set lo up");
        run(id, "ip route add default via %s1".formatted(subnet));
    }

    /** Adds a machine with a router of its own, named {@code ID-router}. */
    void addHome(String id, Nat nat) throws IOException {
        addPublicMachine(id + "-router");
        makeRouter(id + "-router", nat);
        addMachine(id, id + "-router");
    }

    void makeRouter(String id, Nat nat) throws IOException {
        subnets.put(id, "192.168.%d.".formatted(1 + subnets.size()));
        run(id, "ip link add lan type bridge");
        run(id, "ip addr add %s1/24 dev lan".formatted(subnets.get(id)));
        run(id, "ip link set lan up");
        NetworkCommand.run(
                wrap(id, List.of("sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_forward"))
                        .toArray(String[]::new));
        run(
                id,
                "iptables -t nat -A POSTROUTING ! -o lan -j MASQUERADE"
                        + (nat == Nat.RANDOM_PORTS ? " --random-fully" : ""));
        run(
                id,
                "iptables -A INPUT ! -i lan -p tcp -j "
                        + (nat == Nat.RESETTING ? "REJECT --reject-with tcp-reset" : "DROP"));
    }

    static boolean hasUpnpDaemon() {
        return Files.isExecutable(UPNP_DAEMON) && Files.isExecutable(Path.of("/usr/sbin/nft"));
    }

    /** Runs miniupnpd on the router of {@link #addHome}. */
    void enableUpnp(String id, Path scratch) throws IOException {
        String router = id + "-router";
        Path rules =
                Files.writeString(
                        scratch.resolve("upnp.nft"),
                        """
                        table inet filter {
                          chain miniupnpd {}
                          chain prerouting_miniupnpd { type nat hook prerouting priority -101; }
                          chain postrouting_miniupnpd {}
                        }
                        """);
        // The daemon refuses to work with a private address. No packet is sent to the one it
        // reports.
        Path config =
                Files.writeString(
                        scratch.resolve("upnp.conf"),
                        """
                        ext_ifname=%s
                        ext_ip=198.52.0.1
                        listening_ip=lan
                        enable_natpmp=yes
                        uuid=00000000-0000-0000-0000-000000000001
                        """
                                .formatted(internet.innerInterface(router)));
        run(router, "nft -f " + rules);
        daemons.add(
                new ProcessBuilder(
                                wrap(
                                        router,
                                        List.of(
                                                UPNP_DAEMON.toString(),
                                                "-d",
                                                "-f",
                                                config.toString(),
                                                "-P",
                                                scratch.resolve("upnp.pid").toString())))
                        .redirectErrorStream(true)
                        .redirectOutput(scratch.resolve("upnp.log").toFile())
                        .start());
    }

    /** Wraps a command so that it runs on a machine. */
    List<String> wrap(String id, List<String> command) {
        return Stream.concat(Objects.requireNonNull(entries.get(id)).stream(), command.stream())
                .toList();
    }

    private void run(String id, String command) throws IOException {
        NetworkCommand.run(wrap(id, List.of(command.split(" "))).toArray(String[]::new));
    }

    @Override
    public void close() throws IOException {
        daemons.forEach(Process::destroyForcibly);
        for (String namespace : namespaces) {
            NetworkCommand.run("ip", "netns", "del", namespace);
        }
    }
}
