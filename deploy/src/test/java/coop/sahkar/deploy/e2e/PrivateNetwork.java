package coop.sahkar.deploy.e2e;

import coop.sahkar.deploy.server.network.NetworkCommand;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * A network namespace connected to this machine by one veth pair. Processes inside can connect out,
 * but the loopback address that a worker listens on there is unreachable from outside.
 */
final class PrivateNetwork implements AutoCloseable {
    /** Namespaces are named after the process that created them. */
    private static final Pattern OWNED = Pattern.compile("sk(\\d{1,9})");

    private static final String OUTSIDE = "10.77.31.1";
    private static final String INSIDE = "10.77.31.2";

    private final String name;

    private PrivateNetwork(String name) {
        this.name = name;
    }

    /** Whether this process can create namespaces, which needs root and iproute2. */
    static boolean isSupported() {
        try (PrivateNetwork ignored = new PrivateNetwork("skprobe")) {
            NetworkCommand.run("ip", "netns", "add", ignored.name);
            return true;
        } catch (IOException e) {
            return false;
        }
    }

    static PrivateNetwork create() throws IOException {
        removeStale();
        PrivateNetwork network = new PrivateNetwork("sk" + ProcessHandle.current().pid());
        try {
            network.build();
            return network;
        } catch (IOException e) {
            network.close();
            throw e;
        }
    }

    /**
     * Removes namespaces left by killed tests; they have the same addresses and would receive the
     * packets.
     */
    private static void removeStale() throws IOException {
        Path networks = Path.of("/run/netns");
        if (!Files.isDirectory(networks)) {
            return;
        }
        try (Stream<Path> all = Files.list(networks)) {
            all.map(path -> OWNED.matcher(path.getFileName().toString()))
                    .filter(Matcher::matches)
                    .filter(name -> ProcessHandle.of(Long.parseLong(name.group(1))).isEmpty())
                    .forEach(name -> new PrivateNetwork(name.group()).close());
        }
    }

    private void build() throws IOException {
        String cable = name + "o";
        String inner = name + "i";
        NetworkCommand.run("ip", "netns", "add", name);
        NetworkCommand.run("ip", "link", "add", cable, "type", "veth", "peer", "name", inner);
        NetworkCommand.run("ip", "link", "set", inner, "netns", name);
        NetworkCommand.run("ip", "addr", "add", OUTSIDE + "/30", "dev", cable);
        NetworkCommand.run("ip", "link", "set", cable, "up");
        NetworkCommand.run("ip", "-n", name, "addr", "add", INSIDE + "/30", "dev", inner);
        NetworkCommand.run("ip", "-n", name, "link", "set", inner, "up");
        NetworkCommand.run("ip", "-n", name, "link", "set", "lo", "up");
    }

    /** This machine's address as seen from the namespace. */
    static String outside() {
        return OUTSIDE;
    }

    /** Wraps a command so that it runs in the namespace. */
    List<String> inside(List<String> command) {
        List<String> all = new ArrayList<>(List.of("ip", "netns", "exec", name));
        all.addAll(command);
        return all;
    }

    /** Takes the inner interface down, so that packets are dropped silently. */
    void disconnect() throws IOException {
        NetworkCommand.run("ip", "-n", name, "link", "set", name + "i", "down");
    }

    @Override
    public void close() {
        try {
            NetworkCommand.run("ip", "netns", "del", name);
        } catch (IOException e) {
            System.err.println("could not remove a test network: " + e.getMessage());
        }
    }
}
