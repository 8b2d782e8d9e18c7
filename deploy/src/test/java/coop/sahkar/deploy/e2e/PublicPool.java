package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.deploy.e2e.TestInternet.Machine;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * A pool at a public IP address of a {@link TestInternet}, whose founder has published the bundled
 * model.
 */
final class PublicPool {
    static final String URL = "https://" + TestInternet.FIRST_PUBLIC_ADDRESS;
    static final String JAVA_HOME = "JAVA_HOME=" + System.getProperty("java.home");

    private final Machine server;
    private final Path launcher;
    private final Node coordinator;

    /**
     * Starts the coordinator.
     *
     * @param server the first machine of its network
     * @param address the value of {@code --public}
     * @param llamaMirror the value of {@code SAHKAR_FETCH_LLAMA}
     */
    PublicPool(Machine server, Path distribution, String address, String llamaMirror)
            throws IOException {
        this.server = server;
        this.launcher = distribution.resolve("bin/sahkar");
        coordinator =
                server.start(
                        JAVA_HOME,
                        "SAHKAR_FETCH_LLAMA=" + llamaMirror,
                        launcher,
                        "coordinator",
                        "init",
                        "--public",
                        address,
                        "--no-acme",
                        "--timeout-factor",
                        TestDefaults.TIMEOUT_FACTOR);
        awaitOutput(coordinator, "is ready");
    }

    /** Waits until a process has printed this text, and fails at once if it exits without. */
    static void awaitOutput(Node node, String text) {
        await().untilAsserted(() ->
                assertThat(!node.alive() || node.output().contains(text))
                        .as(node::output)
                        .isTrue());
        assertThat(node.output()).contains(text);
    }

    /** Runs a command as the founder. */
    String run(Object... arguments) throws IOException {
        return server.run(
                Stream.concat(Stream.of(JAVA_HOME, launcher), Stream.of(arguments)).toArray());
    }

    String invitation() throws IOException {
        return find("https://\\S+/invite#[\\w.-]+", run("invite"));
    }

    String joinToken() throws IOException {
        return find("sahkar-join-\\S+", run("identity", "token"));
    }

    static String find(String regex, String text) {
        return Pattern.compile(regex).matcher(text).results().findFirst().orElseThrow().group();
    }

    /** The installer's command for {@code sh} or {@code powershell}, with a new token. */
    String installCommand(String shell) throws IOException {
        String installer = server.run("curl", "-fsSk", URL + "/v1/installer");
        return JsonMapper.shared()
                .readTree(installer)
                .get(shell)
                .asString()
                .replace("{token}", joinToken());
    }

    /** Returns once workers serve the bundled model in this many stages. */
    void publish(int stages) throws IOException {
        run("publish", Distribution.bundledModel(), "--min-stages", stages);
    }

    JsonNode status() throws IOException {
        return JsonMapper.shared().readTree(run("status", "--json"));
    }

    /** The kinds of the links between all workers. */
    List<String> links() throws IOException {
        return status().findValues("links").stream()
                .flatMap(JsonNode::valueStream)
                .map(JsonNode::asString)
                .toList();
    }
}
