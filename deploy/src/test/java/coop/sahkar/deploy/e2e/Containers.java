package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import com.github.dockerjava.api.DockerClient;
import com.github.dockerjava.api.command.BuildImageCmd;
import com.github.dockerjava.api.command.CreateContainerCmd;
import com.github.dockerjava.api.model.ContainerNetwork;
import com.github.dockerjava.api.model.RestartPolicy;
import coop.sahkar.coordinator.FreePort;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.function.Executable;
import org.testcontainers.DockerClientFactory;
import org.testcontainers.containers.Container.ExecResult;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.containers.Network;
import org.testcontainers.containers.startupcheck.OneShotStartupCheckStrategy;
import org.testcontainers.containers.wait.strategy.Wait;
import org.yaml.snakeyaml.Yaml;

/**
 * Runs the services of the distribution's compose file with Testcontainers, using a private
 * network, a private image and free ports. It needs no image registry, and removes its containers,
 * volumes, network and images without Ryuk, when it is closed or the JVM exits.
 */
final class Containers implements AutoCloseable {
    private static final int GATEWAY_PORT = 7311;

    private final DockerClient docker = DockerClientFactory.instance().client();
    private final String image = "sahkar-test-" + UUID.randomUUID();
    private final Network network = Network.newNetwork();
    private final Map<String, GenericContainer<?>> containers = new TreeMap<>();
    private final Deque<Executable> cleanup = new ConcurrentLinkedDeque<>();
    private final Thread cleanupHook = new Thread(this::remove, "remove-containers");
    private final Map<String, Map<String, Object>> services;
    private final Map<String, String> environment;

    private Containers(Map<String, Map<String, Object>> services, Map<String, String> environment) {
        this.services = services;
        this.environment = environment;
        cleanup.push(network::close);
        Runtime.getRuntime().addShutdownHook(cleanupHook);
    }

    /** True if this process can use a Docker daemon. */
    static boolean isAvailable() {
        return DockerClientFactory.instance().isDockerAvailable();
    }

    /**
     * Builds the image from the Dockerfile, on a base image made from this machine's Java.
     *
     * @param environment variables for every container, in addition to those of the compose file
     */
    static Containers build(Map<String, String> environment) throws IOException {
        Map<String, Map<String, Map<String, Object>>> file =
                new Yaml()
                        .load(
                                Files.readString(
                                        Distribution.folder().resolve("container/compose.yaml")));
        Containers containers =
                new Containers(file.getOrDefault("services", Map.of()), environment);
        try {
            containers.buildImages();
            return containers;
        } catch (IOException | RuntimeException | Error e) {
            containers.close();
            throw e;
        }
    }

    private void buildImages() throws IOException {
        String base = image + ":base";
        buildImage(base, docker.buildImageCmd(), List.of("bash", "src/test/container/base.sh"));
        buildImage(
                image,
                docker.buildImageCmd()
                        .withDockerfilePath("container/Dockerfile")
                        .withBuildArg("BASE", base),
                List.of(
                        "tar",
                        "-C",
                        Distribution.folder().toString(),
                        "--exclude=./aot",
                        "-c",
                        "."));
    }

    /** Builds an image from the context that a command writes to its standard output. */
    private void buildImage(String tag, BuildImageCmd build, List<String> command)
            throws IOException {
        ProcessBuilder builder =
                new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.INHERIT);
        builder.environment().put("JAVA_HOME", System.getProperty("java.home"));
        Process process = builder.start();
        try (InputStream context = process.getInputStream()) {
            build.withTarInputStream(context)
                    .withNetworkMode("none")
                    .withForcerm(true)
                    .withTags(Set.of(tag))
                    .start()
                    .awaitImageId(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS);
            cleanup.push(() -> docker.removeImageCmd(tag).exec());
        }
        assertThat(process.onExit().join().exitValue()).as("exit code of %s", command).isZero();
    }

    String image() {
        return image;
    }

    /**
     * Starts another container of a service, with the service name as its network alias. For a
     * coordinator, it waits until the gateway is ready.
     *
     * @param options pairs of an option and its value, which replace or extend the service's
     */
    void start(String service, String name, String... options) throws IOException {
        List<String> command = new ArrayList<>(List.of(text(service, "command").split("\\s+")));
        for (int i = 0; i < options.length; i += 2) {
            int existing = command.indexOf(options[i]);
            if (existing >= 0) {
                command.set(existing + 1, options[i + 1]);
            } else {
                command.addAll(List.of(options[i], options[i + 1]));
            }
        }
        GenericContainer<?> container = create(service, command.toArray(String[]::new));
        if (service(service).containsKey("ports")) {
            // A port that Docker picks would change at each restart.
            container.setPortBindings(
                    List.of(Pool.LOOPBACK + ":" + FreePort.pick() + ":" + GATEWAY_PORT));
            container.waitingFor(
                    Wait.forHttp("/health/ready")
                            .forPort(GATEWAY_PORT)
                            .withStartupTimeout(TestDefaults.HANG));
        }
        containers.put(name, container);
        container.start();
    }

    /** Runs a service that must succeed to completion, and returns its output. */
    String runToCompletion(String service, String... arguments) {
        try (GenericContainer<?> container = create(service, arguments)) {
            container
                    .withStartupCheckStrategy(
                            new OneShotStartupCheckStrategy().withTimeout(TestDefaults.HANG))
                    .start();
            return container.getLogs();
        }
    }

    private GenericContainer<?> create(String service, String... command) {
        GenericContainer<?> container = new GenericContainer<>(image);
        cleanup.push(container::close);
        container
                .withImagePullPolicy(_ -> false)
                .withNetwork(network)
                .withNetworkAliases(service)
                .withEnv(environment)
                .withCommand(command)
                .withCreateContainerCmdModifier(request -> configure(request, service));
        if (service(service).get("environment") instanceof Map<?, ?> variables) {
            variables.forEach((key, value) -> container.addEnv(key.toString(), value.toString()));
        }
        return container;
    }

    private void configure(CreateContainerCmd request, String service) {
        Objects.requireNonNull(request.getHostConfig())
                .withRestartPolicy(RestartPolicy.parse(text(service, "restart")));
        if (service(service).get("entrypoint") instanceof List<?> words) {
            request.withEntrypoint(words.stream().map(String::valueOf).toList());
        }
    }

    private Map<String, Object> service(String service) {
        return Objects.requireNonNull(services.get(service), service);
    }

    private String text(String service, String key) {
        return String.valueOf(service(service).get(key)).strip();
    }

    /** The loopback port on which a coordinator's gateway is published. */
    int gatewayPort(String name) {
        return container(name).getMappedPort(GATEWAY_PORT);
    }

    /** Runs a coordinator's Docker health check once. */
    void checkHealth(String service) throws IOException, InterruptedException {
        Map<?, ?> check = (Map<?, ?>) service(service).getOrDefault("healthcheck", Map.of());
        ExecResult result =
                container(service).execInContainer("sh", "-c", String.valueOf(check.get("test")));
        assertThat(result.getExitCode()).as("%s: %s", service, result).isZero();
    }

    /** Sends SIGKILL, and waits until the container has exited. */
    void kill(String name) {
        docker.killContainerCmd(id(name)).exec();
        var _ = awaitExitCode(name);
    }

    /** Stops a container within its service's grace period, and returns its exit code. */
    int stop(String service, String name) {
        int seconds = Integer.parseInt(text(service, "stop_grace_period").replace("s", ""));
        docker.stopContainerCmd(id(name)).withTimeout(seconds).exec();
        return awaitExitCode(name);
    }

    private int awaitExitCode(String name) {
        return docker.waitContainerCmd(id(name))
                .start()
                .awaitStatusCode(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS);
    }

    /** Starts a killed or stopped container again, with its volume, and does not wait. */
    void restart(String name) {
        docker.startContainerCmd(id(name)).exec();
    }

    void pause(String name) {
        docker.pauseContainerCmd(id(name)).exec();
    }

    void unpause(String name) {
        docker.unpauseContainerCmd(id(name)).exec();
    }

    void disconnect(String name) {
        docker.disconnectFromNetworkCmd()
                .withNetworkId(network.getId())
                .withContainerId(id(name))
                .exec();
    }

    void reconnect(String name) {
        docker.connectToNetworkCmd()
                .withNetworkId(network.getId())
                .withContainerId(id(name))
                .withContainerNetwork(
                        new ContainerNetwork().withAliases(container(name).getNetworkAliases()))
                .exec();
    }

    /** The output of all containers, for the message of a failed test. */
    String logs() {
        StringBuilder all = new StringBuilder();
        containers.forEach((name, container) ->
                all.append("--- ").append(name).append('\n').append(container.getLogs()));
        return all.toString();
    }

    private GenericContainer<?> container(String name) {
        return Objects.requireNonNull(containers.get(name), name);
    }

    private String id(String name) {
        return container(name).getContainerId();
    }

    /** Runs every step, even after one has failed. */
    private void remove() {
        Assertions.assertAll("cleanup", cleanup);
    }

    @Override
    public void close() {
        Runtime.getRuntime().removeShutdownHook(cleanupHook);
        remove();
    }
}
