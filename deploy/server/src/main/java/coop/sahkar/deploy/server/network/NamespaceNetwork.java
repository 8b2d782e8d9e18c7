package coop.sahkar.deploy.server.network;

import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;

/**
 * Emulates several hosts on one machine. Each has its own network namespace and a veth link to one
 * bridge, on which this process also has an address. Links can be taken down, and traffic between
 * two hosts can be dropped.
 */
public final class NamespaceNetwork implements AutoCloseable {
    private static final int FIRST_HOST = 10;
    private static final int FIRST_SPARE_HOST = 100;
    private static final int SPARE_HOSTS = 150;

    /** Makes names unique, because the kernel removes a network asynchronously. */
    private static final AtomicInteger INSTANCE_COUNT = new AtomicInteger();

    /**
     * The distance between one process's subnets, which leaves room for processes with nearby pids.
     */
    private static final int SUBNET_STRIDE = 1031;

    private final int number = INSTANCE_COUNT.incrementAndGet();
    private final String name = "sk%dn%d".formatted(ProcessHandle.current().pid(), number);
    private final String bridge = name + "b";
    private final String subnet;
    private final Map<String, Integer> hosts = new LinkedHashMap<>();
    private final Set<String> unplugged = new LinkedHashSet<>();
    private final Set<String> withDropRules = new LinkedHashSet<>();

    private int moves;
    private @Nullable PacketShaper shaper;

    /** Whether the iptables rule that accepts traffic across the bridge has been added. */
    private boolean forwardRuleAdded;

    private NamespaceNetwork() {
        // Two runs may share a machine, and one run may create several networks.
        long subnet = ProcessHandle.current().pid() + (long) number * SUBNET_STRIDE;
        this.subnet = "10.%d.%d.".formatted(64 + subnet / 256 % 64, subnet % 256);
    }

    /**
     * The reason why this process cannot create a network; empty if it can. It needs root, iproute2
     * and iptables.
     */
    public static Optional<String> unavailableReason() {
        try (NamespaceNetwork probe = create()) {
            probe.addHost("a");
            probe.addHost("b");
            probe.drop("a", "b");
            NetworkCommand.run(probe.inNamespace("a", List.of("true")));
            return Optional.empty();
        } catch (IOException e) {
            return Optional.of(String.valueOf(e.getMessage()));
        }
    }

    /** Creates a bridge with only this process on it. */
    public static NamespaceNetwork create() throws IOException {
        NamespaceNetwork network = new NamespaceNetwork();
        try {
            NetworkCommand.run("ip", "link", "add", network.bridge, "type", "bridge");
            NetworkCommand.run(
                    "ip", "addr", "add", network.localAddress() + "/24", "dev", network.bridge);
            NetworkCommand.run("ip", "link", "set", network.bridge, "up");
            // Docker sets the FORWARD policy to DROP.
            NetworkCommand.run(network.forwardRule("-I"));
            network.forwardRuleAdded = true;
            return network;
        } catch (IOException e) {
            network.close();
            throw e;
        }
    }

    private List<String> forwardRule(String operation) {
        return List.of(
                "iptables", operation, "FORWARD", "-i", bridge, "-o", bridge, "-j", "ACCEPT");
    }

    /** This process's address on the bridge. */
    public String localAddress() {
        return subnet + 1;
    }

    public void addHost(String id) throws IOException {
        int host = FIRST_HOST + hosts.size();
        hosts.put(id, host);
        String inner = innerInterface(id);
        String outer = outerInterface(id);
        NetworkCommand.run("ip", "netns", "add", namespace(id));
        NetworkCommand.run("ip", "link", "add", outer, "type", "veth", "peer", "name", inner);
        NetworkCommand.run("ip", "link", "set", inner, "netns", namespace(id));
        NetworkCommand.run("ip", "link", "set", outer, "master", bridge, "up");
        runIp(id, "addr", "add", address(id) + "/24", "dev", inner);
        runIp(id, "link", "set", inner, "up");
        runIp(id, "link", "set", "lo", "up");
        if (shaper != null) {
            String device = name + "t" + host;
            shaper.addHost(host, device);
            NetworkCommand.run("ip", "link", "set", device, "netns", namespace(id));
            runIp(id, "link", "set", device, "up");
            runIp(id, "route", "add", localAddress(), "dev", inner);
            // CUBIC is the default on most donors' machines, whatever this one uses.
            runIp(
                    id,
                    "route",
                    "add",
                    subnet + "0/25",
                    "dev",
                    device,
                    "src",
                    address(id),
                    "congctl",
                    "cubic");
        }
    }

    /** Routes the traffic between hosts that are added later through a shaper, and returns it. */
    public PacketShaper shapeTraffic() {
        shaper = new PacketShaper();
        return shaper;
    }

    /** A host's original address. */
    public String address(String id) {
        return subnet + hostNumber(id);
    }

    /**
     * Replaces a host's address with an unused one.
     *
     * @return the new address
     */
    public String changeAddress(String id) throws IOException {
        String next = subnet + (FIRST_SPARE_HOST + moves++ % SPARE_HOSTS);
        runIp(id, "addr", "flush", "dev", innerInterface(id));
        runIp(id, "addr", "add", next + "/24", "dev", innerInterface(id));
        return next;
    }

    /** Adds a host's original address back, in addition to its current one. */
    public void restoreAddress(String id) throws IOException {
        runIp(id, "addr", "add", address(id) + "/24", "dev", innerInterface(id));
    }

    /** Wraps a command so that it runs in a host's namespace. */
    public List<String> inNamespace(String id, List<String> command) {
        List<String> all = new ArrayList<>(List.of("ip", "netns", "exec", namespace(id)));
        all.addAll(command);
        return all;
    }

    /** Takes a host's link down, so that traffic is lost in both directions. */
    public void unplug(String id) throws IOException {
        runIp(id, "link", "set", innerInterface(id), "down");
        unplugged.add(id);
    }

    /** Drops packets from one host to another; the reverse direction still works. */
    public void drop(String from, String to) throws IOException {
        addDropRule(to, "INPUT", "-s", address(from));
    }

    /** Refuses one host's TCP connections to a port of another. */
    public void reject(String from, String to, int port) throws IOException {
        String rule =
                "iptables -A INPUT -s %s -p tcp --dport %d -j REJECT --reject-with tcp-reset"
                        .formatted(address(from), port);
        NetworkCommand.run(inNamespace(to, List.of(rule.split(" "))));
        withDropRules.add(to);
    }

    /** Drops packets from this process to a host. */
    public void dropFromLocal(String to) throws IOException {
        addDropRule(to, "INPUT", "-s", localAddress());
    }

    /** Drops packets from a host to this process. */
    public void dropToLocal(String from) throws IOException {
        addDropRule(from, "OUTPUT", "-d", localAddress());
    }

    private void addDropRule(String id, String chain, String addressFlag, String address)
            throws IOException {
        List<String> rule = List.of("iptables", "-A", chain, addressFlag, address, "-j", "DROP");
        NetworkCommand.run(inNamespace(id, rule));
        withDropRules.add(id);
    }

    /** Brings all links up and removes all drop rules. */
    public void heal() throws IOException {
        for (String id : withDropRules) {
            List<String> rule = List.of("iptables", "-F");
            NetworkCommand.run(inNamespace(id, rule));
        }
        for (String id : unplugged) {
            runIp(id, "link", "set", innerInterface(id), "up");
        }
        withDropRules.clear();
        unplugged.clear();
    }

    private void runIp(String id, String... arguments) throws IOException {
        List<String> command = new ArrayList<>(List.of("ip", "-n", namespace(id)));
        command.addAll(List.of(arguments));
        NetworkCommand.run(command);
    }

    private int hostNumber(String id) {
        return Objects.requireNonNull(hosts.get(id), id);
    }

    private String namespace(String id) {
        return name + "-" + hostNumber(id);
    }

    /** The name of a host's network interface. */
    public String innerInterface(String id) {
        return name + "i" + hostNumber(id);
    }

    private String outerInterface(String id) {
        return name + "o" + hostNumber(id);
    }

    @Override
    public void close() {
        if (shaper != null) {
            shaper.close();
        }
        for (String id : hosts.keySet()) {
            runCleanup("ip", "link", "del", outerInterface(id));
            runCleanup("ip", "netns", "del", namespace(id));
        }
        if (forwardRuleAdded) {
            runCleanup(forwardRule("-D").toArray(String[]::new));
        }
        runCleanup("ip", "link", "del", bridge);
    }

    private static void runCleanup(String... command) {
        try {
            NetworkCommand.run(command);
        } catch (IOException e) {
            System.err.println("could not remove a test network: " + e.getMessage());
        }
    }
}
