package coop.sahkar.deploy.lab.crowd;

import coop.sahkar.coordinator.FreePort;
import coop.sahkar.coordinator.cluster.ClusterClient;
import coop.sahkar.deploy.cli.support.Endpoint;
import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.deploy.server.demo.NodeProcess;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.CertificateAuthority;
import coop.sahkar.proto.tls.Credentials;
import coop.sahkar.proto.tls.IdentityException;
import coop.sahkar.proto.tls.JoinToken;
import coop.sahkar.proto.tls.Joining;
import coop.sahkar.proto.tls.NodeFolder;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.IdentityGrpc;
import coop.sahkar.proto.v1.TokenReply;
import coop.sahkar.proto.v1.TokenRequest;
import io.grpc.ManagedChannel;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The coordinator processes of a public pool on loopback, with TLS and default settings. */
final class CoordinatorGroup implements AutoCloseable {
    private static final String HOST = "127.0.0.1:";
    private static final int TOKEN_MINUTES = 10;
    private static final Pattern HEAP_TOTAL = Pattern.compile("Total\\s+\\d+\\s+(\\d+)");

    private final Path launcher;
    private final Path folder;
    private final List<String> addresses = new ArrayList<>();
    private final List<NodeProcess> processes = new CopyOnWriteArrayList<>();

    CoordinatorGroup(Path launcher, Path folder) {
        this.launcher = launcher;
        this.folder = folder;
    }

    /** Founds the pool, or adds a coordinator to it. */
    void add() throws IOException, InterruptedException, IdentityException {
        String address = HOST + FreePort.pick();
        List<String> arguments =
                new ArrayList<>(
                        addresses.isEmpty()
                                ? List.of("init", "--public", address, "--no-acme")
                                : List.of(
                                        "join",
                                        addresses.getFirst(),
                                        "--join",
                                        Files.writeString(
                                                        folder.resolve("token"),
                                                        joinToken(Role.COORDINATOR, 1).text())
                                                .toString()));
        arguments.addAll(List.of("--listen", address, "--raft-listen", HOST + FreePort.pick()));
        addresses.add(address);
        processes.add(
                NodeProcess.coordinator(launcher, "c" + processes.size(), arguments, folder, null));
        start(processes.size() - 1);
        // A new pool listens before it has announced its address, which invitations contain.
        ClusterClient cluster = new ClusterClient(addresses.getFirst(), transport(), Time.system());
        Polling.until(
                "the pool's address", () -> !cluster.group().getMembers(0).getGateway().isEmpty());
    }

    /** Enrols a worker, as its own process would. */
    Credentials enrol(JoinToken token, String workerId) throws IdentityException {
        return new Joining(NodeFolder.in(folder.resolve(workerId)), Time.system())
                .join(token, workerId, List.of());
    }

    /** Returns an operator's token. */
    JoinToken joinToken(Role role, int uses) throws IdentityException {
        ManagedChannel channel = transport().to(addresses.getFirst(), PeerRule.COORDINATOR).build();
        try {
            TokenReply reply =
                    IdentityGrpc.newBlockingStub(channel)
                            .withDeadlineAfter(1, TimeUnit.MINUTES)
                            .issueToken(
                                    TokenRequest.newBuilder()
                                            .setRole(role.toWire())
                                            .setUses(uses)
                                            .setMinutes(TOKEN_MINUTES)
                                            .build());
            return JoinToken.of(
                    addresses, authority().certificate(), reply.getSecret().toByteArray(), role);
        } finally {
            channel.shutdownNow();
        }
    }

    /** Kills a coordinator with SIGKILL, and starts it again. */
    void restart(int index) throws IOException, InterruptedException {
        NodeProcess old = processes.get(index);
        old.kill();
        old.close();
        processes.set(index, NodeProcess.coordinator(launcher, old.id(), List.of(), folder, null));
        start(index);
    }

    private void start(int index) throws IOException, InterruptedException {
        NodeProcess process = processes.get(index);
        process.start();
        Polling.until(
                "coordinator " + process.id(),
                () -> !process.isAlive() || listens(Endpoint.parse(addresses.get(index))));
        if (!process.isAlive()) {
            throw new BenchException("A coordinator has stopped:\n" + process.outputTail());
        }
    }

    private static boolean listens(Endpoint address) {
        try (Socket _ = new Socket(InetAddress.getLoopbackAddress(), address.port())) {
            return true;
        } catch (IOException _) {
            return false;
        }
    }

    List<String> addresses() {
        return addresses;
    }

    int indexOf(String id) {
        return processes.stream().map(NodeProcess::id).toList().indexOf(id);
    }

    private Path foundersData() {
        return folder.resolve(processes.getFirst().id()).resolve("coordinator");
    }

    CertificateAuthority authority() throws IdentityException {
        return NodeFolder.in(foundersData()).authority(new SecureRandom()).orElseThrow();
    }

    /** Returns the founder's own transport, which has an operator's rights. */
    Transport transport() throws IdentityException {
        return Transport.of(
                new NodeTls(
                        NodeFolder.in(foundersData()).credentials().orElseThrow(),
                        Time.system()::unixMillis));
    }

    String operatorKey() throws IOException {
        return Files.readString(foundersData().resolve("operator-key")).strip();
    }

    /** Returns the CPU time of all running coordinators so far, without their JIT compilers. */
    double cpuSeconds() throws IOException {
        double seconds = 0;
        for (NodeProcess process : processes) {
            seconds += ProcessCpu.seconds(process.pid());
        }
        return seconds;
    }

    /** Returns the size of the founder's live objects; 0 if this Java has no jcmd. */
    long heapBytes() throws IOException {
        Path jcmd = Path.of(System.getProperty("java.home"), "bin", "jcmd");
        if (!Files.isExecutable(jcmd)) {
            return 0;
        }
        Process histogram =
                new ProcessBuilder(
                                jcmd.toString(),
                                Long.toString(processes.getFirst().pid()),
                                "GC.class_histogram")
                        .redirectErrorStream(true)
                        .start();
        try (InputStream in = histogram.getInputStream()) {
            Matcher total =
                    HEAP_TOTAL.matcher(new String(in.readAllBytes(), StandardCharsets.UTF_8));
            return total.find() ? Long.parseLong(total.group(1)) : 0;
        }
    }

    @Override
    public void close() {
        processes.forEach(NodeProcess::kill);
        processes.forEach(NodeProcess::close);
    }
}
