package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.coordinator.FreePort;
import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.proto.tls.Hosts;
import coop.sahkar.proto.tls.JoinToken;
import coop.sahkar.proto.tls.NodeFolder;
import coop.sahkar.testing.ReservedPort;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import io.netty.handler.ssl.util.InsecureTrustManagerFactory;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import javax.net.ssl.SSLContext;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Founds and renames a public pool. Its public names are loopback addresses, for which no public
 * certificate is requested.
 */
@SystemStage
class PublicPoolIT {
    @TempDir private Path scratch = Path.of("");
    private final List<Process> processes = new ArrayList<>();

    private record Node(Process process, Path out) {
        String awaitOutput(String text) throws IOException {
            await().untilAsserted(() -> assertThat(Files.readString(out)).contains(text));
            return Files.readString(out);
        }

        void stop() throws InterruptedException {
            process.destroy();
            assertThat(process.waitFor(TestDefaults.HANG)).isTrue();
        }
    }

    @AfterEach
    void stopProcesses() throws InterruptedException {
        for (Process process : processes) {
            assertThat(process.destroyForcibly().waitFor(TestDefaults.HANG)).isTrue();
        }
    }

    private List<String> arguments(String machine, String line) {
        List<String> all = new ArrayList<>(List.of(line.split(" ")));
        all.addAll(List.of("--data", scratch.resolve(machine).toString()));
        return all;
    }

    private Node start(String machine, String line) throws IOException {
        Path out = Files.createTempFile(scratch, machine, ".txt");
        ProcessBuilder builder = new Distribution(scratch).command(arguments(machine, line));
        processes.add(builder.redirectErrorStream(true).redirectOutput(out.toFile()).start());
        return new Node(processes.getLast(), out);
    }

    private InProcessCli.Run run(String machine, String line) {
        return InProcessCli.run(
                Map.of("HOME", scratch.toString()),
                arguments(machine, line).toArray(String[]::new));
    }

    private String onServer(String line) {
        return Pool.succeeded(run("server", line));
    }

    private List<String> certificateNames(String machine) throws Exception {
        NodeFolder folder = NodeFolder.in(scratch.resolve(machine).resolve("coordinator"));
        return Hosts.of(folder.credentials().orElseThrow().certificate());
    }

    private static int httpStatus(String address, String path, String key) throws Exception {
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(null, InsecureTrustManagerFactory.INSTANCE.getTrustManagers(), null);
        try (HttpClient client = HttpClient.newBuilder().sslContext(context).build()) {
            HttpRequest request =
                    HttpRequest.newBuilder(URI.create("https://" + address + path))
                            .header("authorization", "Bearer " + key)
                            .build();
            return client.send(request, HttpResponse.BodyHandlers.discarding()).statusCode();
        }
    }

    @Test
    void aFailedStartLeavesNothingAndTheServerNeedsNoRouteToItsPublicName() throws Exception {
        try (ReservedPort outside = new ReservedPort()) {
            String name = "127.0.0.1:" + outside.port();
            int port = FreePort.pick();
            String init =
                    "coordinator init --public %s --listen 127.0.0.1:%d --raft-listen 127.0.0.1:0"
                            .formatted(name, port);
            try (ServerSocket _ = new ServerSocket(port, 1, InetAddress.ofLiteral("127.0.0.1"))) {
                assertThat(run("server", init).err()).contains("cannot listen", "Use another port");
            }
            Node failed = start("server", init + " --publish-from " + scratch.resolve("missing"));
            failed.awaitOutput("there is no folder");
            failed.stop();
            assertThat(scratch.resolve("server/coordinator")).isEmptyDirectory();

            assertThat(start("server", init).awaitOutput("sahkar doctor"))
                    .contains("is ready at https://" + name, "https://" + name + "/invite#")
                    .doesNotContain("Warning");
            assertThat(onServer("policy")).contains("anonymous=off", "requests_per_minute=60");
            assertThat(JoinToken.parse(onServer("identity token").strip()).coordinators())
                    .containsExactly(name);
            assertThat(onServer("coordinator status")).contains("leads");
            assertThat(onServer("doctor"))
                    .contains("https://" + name + " does not respond", "only from the same network")
                    .doesNotContain("does not answer");
        }
    }

    @Test
    void aPublicPoolHidesItsMembersAndWorkersFollowItToANewAddress() throws Exception {
        String first = "127.0.0.1:" + FreePort.pick();
        Node server =
                start(
                        "server",
                        "coordinator init --public %1$s --listen %1$s --raft-listen 127.0.0.1:0"
                                .formatted(first));
        server.awaitOutput("is ready");
        Path token = Files.writeString(scratch.resolve("token"), onServer("identity token"));
        start("donor", "worker --id attic --listen 127.0.0.1:0 --memory 256M --join " + token);
        await().until(() -> onServer("status").contains("attic"));
        checkVisibility(first);
        server.stop();

        String second = "127.0.0.2:" + FreePort.pick("127.0.0.2");
        server = start("server", "coordinator --public %1$s --listen %1$s".formatted(second));
        assertThat(server.awaitOutput("is ready at https://" + second))
                .contains("Also listening at " + first);
        assertThat(certificateNames("server")).contains("127.0.0.2");
        Path known = scratch.resolve("donor/worker/coordinators");
        await().untilAsserted(() -> assertThat(known).content().contains(second));
        assertThat(onServer("doctor")).contains("reaches this pool at 127.0.0.2");
        checkSecondCoordinator(second);
    }

    private void checkVisibility(String address) throws Exception {
        String key =
                onServer("keys create --account asha")
                        .replaceFirst("(?s).*(sk-sahkar-\\S+).*", "$1");
        String remote =
                " -c %s --ca %s"
                        .formatted(address, scratch.resolve("server/coordinator/tls/ca.pem"));
        assertThat(Pool.succeeded(run("visitor", "status --json" + remote)))
                .doesNotContain("attic");
        assertThat(run("visitor", "ledger" + remote).err()).contains("API key");
        assertThat(httpStatus(address, "/metrics", "none")).isEqualTo(401);
        assertThat(httpStatus(address, "/v1/models", "none")).isEqualTo(401);

        assertThat(run("visitor", "status --api-key " + key + remote).out()).contains("attic");
        Pool.succeeded(run("visitor", "ledger --api-key " + key + remote));
        assertThat(httpStatus(address, "/metrics", key)).isEqualTo(200);
        assertThat(run("donor", "status").out()).contains("attic");
        Pool.succeeded(run("donor", "ledger"));
    }

    private void checkSecondCoordinator(String name) throws Exception {
        Path token =
                Files.writeString(
                        scratch.resolve("coordinator-token"),
                        onServer("identity token --role coordinator"));
        String own = "127.0.0.1:" + FreePort.pick();
        String join =
                "coordinator join %1$s --public %1$s --join %2$s --listen %3$s --raft-listen 127.0.0.1:%4$d"
                        .formatted(name, token, own, FreePort.pick());
        assertThat(run("second", join).err()).contains("add --advertise");
        Node second = start("second", join + " --advertise " + own);
        second.awaitOutput("is ready at https://" + name);
        second.stop();
        start("second", "coordinator --host 127.0.0.3").awaitOutput("is ready at https://" + name);
        await().untilAsserted(() -> assertThat(certificateNames("second")).contains("127.0.0.3"));
    }
}
