package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.deploy.server.demo.Distribution;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.yaml.snakeyaml.Yaml;

/**
 * Runs the services of the distribution's compose file with the plain {@code docker} command, using
 * a private network, a private image and free ports. Downloads nothing and removes everything
 * afterwards.
 */
final class Containers implements AutoCloseable {
    private static final String TIMEOUT = "600s";
    private static final Path BASE = Path.of("src/test/container/base.sh");
    private static final Path HOME = Distribution.launcher().resolve("../..").normalize();

    private final String name = "sahkar-test-" + ProcessHandle.current().pid();
    private final Thread cleanupHook = new Thread(this::remove, "remove-containers");
    private final Map<String, Map<String, Object>> services;

    private Containers(Map<String, Map<String, Object>> services) {
        this.services = services;
        Runtime.getRuntime().addShutdownHook(cleanupHook);
    }

    /** True if this process can use a Docker daemon. */
    static boolean isAvailable() {
        try {
            return call(List.of("docker", "info")).exitCode() == 0;
        } catch (IOException noCommand) {
            return false;
        }
    }

    /** Builds the image from the Dockerfile, on a base image made from this machine's Java. */
    static Containers build() throws IOException {
        Map<String, Map<String, Map<String, Object>>> file =
                new Yaml().load(Files.readString(HOME.resolve("container/compose.yaml")));
        Containers containers = new Containers(file.getOrDefault("services", Map.of()));
        try {
            containers.shell("bash \"$0\" | docker import - \"$1:base\"", BASE.toString());
            containers.shell(
                    """
                    tar -C "$0" --exclude=./aot -c . |
                        docker build --network none --build-arg "BASE=$1:base" -t "$1" -f container/Dockerfile -
                    """,
                    HOME.toString());
            containers.docker("network", "create", containers.name);
            return containers;
        } catch (IOException | RuntimeException | Error e) {
            containers.close();
            throw e;
        }
    }

    /** Starts another container of a service, with the service name as its network alias. */
    void start(String service, String container) {
        List<String> line = new ArrayList<>(List.of("run", "--detach"));
        line.addAll(List.of("--name", containerName(container), "--network-alias", service));
        line.addAll(List.of("--restart", text(service, "restart")));
        if (service(service).containsKey("ports")) {
            line.addAll(List.of("--publish", "127.0.0.1::7311"));
        }
        if (service(service).containsKey("stop_grace_period")) {
            line.addAll(
                    List.of("--stop-timeout", text(service, "stop_grace_period").replace("s", "")));
        }
        run(service, line, List.of(text(service, "command").split("\\s+")));
    }

    /** Runs a service to completion and returns its output. */
    String runToCompletion(String service, String... arguments) {
        List<String> command = new ArrayList<>();
        if (service(service).get("entrypoint") instanceof List<?> words) {
            words.stream().skip(1).map(String::valueOf).forEach(command::add); // after "sahkar"
        }
        command.addAll(List.of(arguments));
        return run(service, List.of("run", "--rm"), command);
    }

    private String run(String service, List<String> dockerArguments, List<String> command) {
        List<String> line = new ArrayList<>(dockerArguments);
        line.addAll(List.of("--network", name));
        if (service(service).get("environment") instanceof Map<?, ?> variables) {
            variables.forEach((key, value) -> line.addAll(List.of("--env", key + "=" + value)));
        }
        line.add(name);
        line.addAll(command);
        return docker(line.toArray(String[]::new));
    }

    private Map<String, Object> service(String service) {
        return Objects.requireNonNull(services.get(service), service);
    }

    private String text(String service, String key) {
        return String.valueOf(service(service).get(key)).strip();
    }

    /** Returns a client for the port on which a coordinator's gateway is currently published. */
    Http gateway(String container) {
        return new Http(
                docker("port", containerName(container), "7311/tcp")
                        .lines()
                        .findFirst()
                        .orElseThrow());
    }

    /** Runs a coordinator's Docker health check once. */
    void checkHealth(String service) {
        Map<?, ?> check = (Map<?, ?>) service(service).getOrDefault("healthcheck", Map.of());
        docker("exec", containerName(service), "sh", "-c", String.valueOf(check.get("test")));
    }

    /** Runs {@code docker inspect} with a Go template. */
    String inspect(String container, String template) {
        return docker("inspect", "--format", template, containerName(container));
    }

    /** Runs a Docker action such as start, stop or kill on a container. */
    void act(String action, String container) {
        docker(action, containerName(container));
    }

    String logs(String container) {
        return docker("logs", containerName(container));
    }

    private String containerName(String container) {
        return name + "-" + container;
    }

    private void shell(String script, String argument) throws IOException {
        Distribution.Run run =
                call(List.of("bash", "-c", "set -o pipefail; " + script, argument, name));
        assertThat(run.exitCode()).as(run.out()).isZero();
    }

    private String docker(String... arguments) {
        List<String> line = new ArrayList<>(List.of("docker"));
        line.addAll(List.of(arguments));
        try {
            Distribution.Run run = call(line);
            assertThat(run.exitCode()).as("%s: %s", line, run.out()).isZero();
            return run.out().strip();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static Distribution.Run call(List<String> line) throws IOException {
        List<String> limited = new ArrayList<>(List.of("timeout", TIMEOUT));
        limited.addAll(line);
        ProcessBuilder builder = new ProcessBuilder(limited).redirectErrorStream(true);
        builder.environment().put("JAVA_HOME", System.getProperty("java.home"));
        Process process = builder.start();
        process.getOutputStream().close();
        String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        return new Distribution.Run(process.onExit().join().exitValue(), output, "");
    }

    private void remove() {
        try {
            shell(
                    """
                    docker ps --all --quiet --filter "network=$1" | xargs --no-run-if-empty docker rm --force --volumes
                    docker network rm "$1"; docker image rm "$1" "$1:base"; true
                    """,
                    "remove");
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public void close() {
        Runtime.getRuntime().removeShutdownHook(cleanupHook);
        remove();
    }
}
