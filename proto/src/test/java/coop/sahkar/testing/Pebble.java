package coop.sahkar.testing;

import coop.sahkar.proto.tls.PublicTrust;
import java.io.File;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.awaitility.Awaitility;

/**
 * Pebble, the ACME test CA, with a DNS server of its own, both on loopback. It really validates
 * challenges, and neither sleeps nor rejects nonces at random. Every name resolves to 127.0.0.1
 * until {@link #resolve} changes it. Its certificates are valid for five years of real time.
 */
public final class Pebble implements AutoCloseable {
    private final Path folder;
    private final ReservedPort acme = new ReservedPort();
    private final ReservedPort management = new ReservedPort();
    private final ReservedPort dns = new ReservedPort();
    private final ReservedPort dnsManagement = new ReservedPort();
    private final List<Process> processes = new ArrayList<>();

    private Pebble(Path folder) {
        this.folder = folder;
    }

    /** Whether the programs that it needs are on the path. */
    public static boolean isInstalled() {
        return List.of("pebble", "pebble-challtestsrv", "openssl").stream()
                .allMatch(program ->
                        Arrays.stream(System.getenv("PATH").split(File.pathSeparator, -1))
                                .anyMatch(dir -> Files.isExecutable(Path.of(dir, program))));
    }

    /**
     * Starts the CA.
     *
     * @param tlsPort the port to which it connects for TLS-ALPN-01, instead of 443
     */
    public static Pebble start(Path folder, int tlsPort) throws IOException, InterruptedException {
        Pebble pebble = new Pebble(Files.createDirectories(folder));
        try {
            pebble.launch(tlsPort);
            return pebble;
        } catch (IOException | InterruptedException | RuntimeException e) {
            pebble.close();
            throw e;
        }
    }

    private void launch(int tlsPort) throws IOException, InterruptedException {
        OpenSsl.selfSigned(directoryRoot(), folder.resolve("api.key"), "IP:127.0.0.1");
        Files.writeString(
                folder.resolve("pebble.json"),
                """
                {"pebble": {"listenAddress": "%s", "managementListenAddress": "%s",
                  "certificate": "api.pem", "privateKey": "api.key", "tlsPort": %d}}
                """
                        .formatted(acme.address(), management.address(), tlsPort));
        spawn(
                "pebble-challtestsrv",
                "-dns01=" + dns.address(),
                "-management=" + dnsManagement.address(),
                "-defaultIPv6=",
                "-http01=",
                "-https01=",
                "-tlsalpn01=");
        spawn("pebble", "-config=pebble.json", "-dnsserver=" + dns.address());
        for (ReservedPort port : List.of(dns, dnsManagement, acme, management)) {
            Awaitility.await().until(() -> isListening(port));
        }
        Files.writeString(
                root(),
                send(
                        HttpRequest.newBuilder(
                                URI.create("https://" + management.address() + "/roots/0"))));
    }

    private void spawn(String... command) throws IOException {
        ProcessBuilder builder =
                new ProcessBuilder(command).directory(folder.toFile()).redirectErrorStream(true);
        builder.environment().put("PEBBLE_VA_NOSLEEP", "1");
        builder.environment().put("PEBBLE_WFE_NONCEREJECT", "0");
        builder.environment().put("PEBBLE_AUTHZREUSE", "0");
        processes.add(builder.redirectOutput(folder.resolve(command[0] + ".log").toFile()).start());
    }

    private boolean isListening(ReservedPort port) {
        if (!processes.stream().allMatch(Process::isAlive)) {
            throw new IllegalStateException("Pebble has exited; see the logs in " + folder);
        }
        try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), port.port())) {
            return socket.isConnected();
        } catch (IOException e) {
            return false;
        }
    }

    private String send(HttpRequest.Builder request) throws IOException, InterruptedException {
        HttpResponse<String> response =
                HttpClient.newBuilder()
                        .version(HttpClient.Version.HTTP_1_1)
                        .sslContext(PublicTrust.including(directoryRoot()).sslContext())
                        .build()
                        .send(request.build(), HttpResponse.BodyHandlers.ofString());
        if (response.statusCode() != 200) {
            throw new IOException("Pebble responded with " + response);
        }
        return response.body();
    }

    /** Makes a name resolve to this IPv4 address only. */
    public void resolve(String host, String address) throws IOException, InterruptedException {
        String json = "{\"host\": \"%s\", \"addresses\": [\"%s\"]}".formatted(host, address);
        for (String path : List.of("/clear-a", "/add-a")) {
            send(
                    HttpRequest.newBuilder(URI.create(dnsManagement.url() + path))
                            .POST(HttpRequest.BodyPublishers.ofString(json)));
        }
    }

    /** The value for {@code --acme-directory}. */
    public URI directory() {
        return URI.create("https://" + acme.address() + "/dir");
    }

    /** The content of its directory. */
    public String directoryJson() throws IOException, InterruptedException {
        return send(HttpRequest.newBuilder(directory()));
    }

    /** The value for {@code --acme-ca}. */
    public Path directoryRoot() {
        return folder.resolve("api.pem");
    }

    /** The root of the certificates that it issues. */
    public Path root() {
        return folder.resolve("root.pem");
    }

    /** The number of orders that it has accepted. */
    public long orders() throws IOException {
        return Files.readAllLines(folder.resolve("pebble.log")).stream()
                .filter(line -> line.contains("Added order"))
                .count();
    }

    @Override
    public void close() {
        processes.forEach(process -> process.destroyForcibly().onExit().join());
        List.of(acme, management, dns, dnsManagement).forEach(ReservedPort::close);
    }
}
