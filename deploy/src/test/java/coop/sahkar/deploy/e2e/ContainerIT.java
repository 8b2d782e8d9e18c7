package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import coop.sahkar.deploy.docs.Example;
import coop.sahkar.deploy.docs.Page;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.io.TempDir;

/**
 * Runs the pool of the distribution's compose file, three coordinators and three workers, and
 * injects faults during responses.
 *
 * <p>Each worker has room for one of the model's two shards. Whatever the planner picks, a route
 * then crosses the network, and one of its two stages has a replica. The faults hit that stage.
 *
 * <p>A generation does not wait for its client, so the workers have the lowest upload limit. A
 * token's hidden state is 1 KB, which leaves about nine seconds for a fault on any machine. Each
 * test then asserts a repair or a resumption, which a fault after the response would not cause.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
@SystemStage
@ChangesHostNetwork
class ContainerIT {
    private static final String MODEL =
            "/opt/sahkar/models/sahkar-tiny/sahkar-tiny-Q8_0.gguf"; // in the image
    private static final String QUESTION =
            """
            {"model": "sahkar-tiny-q8_0", "temperature": 0, "max_tokens": 40,
             "messages": [{"role": "user", "content": "What is a worker?"}]}
            """;
    private static final List<String> COORDINATORS =
            List.of("coordinator-1", "coordinator-2", "coordinator-3");
    private static final Map<String, String> ENVIRONMENT =
            Map.of(
                    "SAHKAR_TIMEOUT_FACTOR", "10",
                    "SAHKAR_UPLOAD", "100kbit/s",
                    "SAHKAR_PUBLIC_VISIBILITY", "names",
                    "SAHKAR_CODEC", "F32",
                    "SAHKAR_JAVA_OPTS", System.getenv().getOrDefault("SAHKAR_JAVA_OPTS", ""));

    private final List<ContainerCoordinator> coordinators = new ArrayList<>();
    private Containers containers;
    private String baseline;

    @BeforeAll
    void start(@TempDir Path scratch) throws Exception {
        assumeTrue(
                Containers.isAvailable(),
                "containers, which need a Docker daemon that this process may use");
        containers = Containers.build(ENVIRONMENT);
        for (String id : COORDINATORS) {
            containers.start(id, id);
        }
        for (String id : COORDINATORS) {
            coordinators.add(new ContainerCoordinator(scratch, containers, id, COORDINATORS));
        }
        startWorker("worker-1");
        startWorker("worker-2");
        ContainerCoordinator first = coordinators.getFirst();
        first.awaitFeatures();
        coordinators.forEach(coordinator -> coordinator.awaitPresent(2));
        assertThat(containers.runToCompletion("publish", "--min-stages", "2", MODEL))
                .contains("Published");
        startWorker("worker-3");
        baseline = Questions.steadyText(scratch);
        String model = first.status().getModels(0).getModelId();
        coordinators.forEach(coordinator -> coordinator.awaitServed(model));
    }

    private void startWorker(String id) throws IOException {
        String speed = Long.toString(Pool.WORKER_SPEED);
        containers.start(
                "worker", id, "--id", id, "--memory", TestPool.ONE_SHARD_MEMORY, "--speed", speed);
    }

    @AfterAll
    void close() {
        coordinators.forEach(Pool::close);
        if (containers != null) {
            containers.close();
        }
    }

    @Test
    @Order(1)
    void everyCoordinatorIsHealthyAndServes() throws Exception {
        for (ContainerCoordinator coordinator : coordinators) {
            containers.checkHealth(coordinator.id());
            assertThat(coordinator.group().getMembersList()).hasSameSizeAs(COORDINATORS);
            awaitCompletion(coordinator);
        }
    }

    @Test
    @Order(2)
    void aResponseSurvivesAKilledWorker() throws Exception {
        assertRepaired(containers::kill, containers::restart);
    }

    @Test
    @Order(3)
    void aResponseSurvivesAPausedWorker() throws Exception {
        assertRepaired(containers::pause, containers::unpause);
    }

    @Test
    @Order(4)
    void aResponseSurvivesADisconnectedWorker() throws Exception {
        assertRepaired(containers::disconnect, containers::reconnect);
    }

    @Test
    @Order(5)
    void aResponseSurvivesAKilledLeader() throws Exception {
        var _ = awaitReplicas();
        ContainerCoordinator leader = awaitLeader(coordinators);
        List<ContainerCoordinator> followers = new ArrayList<>(coordinators);
        followers.remove(leader);
        double finishedBefore = finishedGenerations(followers);

        FaultedGeneration generation =
                FaultedGeneration.run(
                        leader,
                        _ -> {
                            assertThat(leader.group().getLeaderId()).isEqualTo(leader.id());
                            assertThat(leader.metric("sahkar_generations_running")).isOne();
                            containers.kill(leader.id());
                        });
        ContainerCoordinator successor = awaitLeader(followers);
        containers.restart(leader.id());

        assertThat(generation.text()).isEqualTo(baseline);
        await("a follower to count the resumed generation")
                .until(() -> finishedGenerations(followers) == finishedBefore + 1);
        awaitCompletion(successor);
        awaitCompletion(leader);
    }

    /** Only the volumes have the pool's state then. */
    @Test
    @Order(6)
    void thePoolServesAfterAllCoordinatorsAreKilledAndRestarted() {
        COORDINATORS.forEach(containers::kill);
        COORDINATORS.forEach(containers::restart);
        coordinators.forEach(ContainerIT::awaitCompletion);
    }

    @Test
    @Order(7)
    void aWorkerStopsCleanlyWithAndWithoutAReplica() {
        String replicated = awaitReplicas().getFirst();
        assertStopsCleanly(replicated);
        containers.restart(replicated);

        List<String> unreplicated = new ArrayList<>(List.of("worker-1", "worker-2", "worker-3"));
        unreplicated.removeAll(awaitReplicas());
        assertStopsCleanly(unreplicated.getFirst());
    }

    private void assertStopsCleanly(String worker) {
        assertThat(containers.stop("worker", worker)).as(containers::logs).isZero();
        awaitCompletion(coordinators.getFirst());
    }

    /** Only the image's name is replaced, so that a developer's own image is left alone. */
    @Test
    @Order(8)
    void theExampleOfTheDocumentationRuns(@TempDir Path folder) throws Exception {
        List<Example> examples =
                Page.all().stream()
                        .flatMap(page -> page.examples().stream())
                        .filter(example -> example.marker().equals("run by ContainerIT"))
                        .filter(example -> example.language().equals("java"))
                        .toList();
        assertThat(examples).hasSize(1);
        Path source = folder.resolve("Application.java");
        Files.writeString(
                source,
                """
                import static org.junit.jupiter.api.Assertions.*;

                import coop.sahkar.client.*;
                import java.time.Duration;
                import java.util.List;
                import org.testcontainers.containers.*;
                import org.testcontainers.containers.wait.strategy.Wait;

                public class Application {
                    public static void test() throws Exception {
                        %s
                    }
                }
                """
                        .formatted(
                                examples.getFirst()
                                        .with("sahkar:latest", containers.image())
                                        .text()));
        String[] arguments = {"--release", "17", "-proc:none", source.toString()};
        assertThat(ToolProvider.getSystemJavaCompiler().run(null, null, null, arguments)).isZero();
        try (var loader =
                new URLClassLoader(
                        new URL[] {folder.toUri().toURL()}, getClass().getClassLoader())) {
            loader.loadClass("Application").getMethod("test").invoke(null);
        }
    }

    /** Injects a fault into one stage's container, and undoes it only after the response. */
    private void assertRepaired(Consumer<String> fault, Consumer<String> undo) throws Exception {
        List<String> replicas = awaitReplicas();
        long startNanos = System.nanoTime();
        FaultedGeneration generation =
                FaultedGeneration.run(
                        coordinators.getFirst(),
                        route -> {
                            assertThat(route).hasSize(2).doesNotHaveDuplicates();
                            fault.accept(replicatedStage(route, replicas));
                        });
        String worker = replicatedStage(generation.route(), replicas);
        undo.accept(worker);

        assertThat(generation.text()).isEqualTo(baseline);
        // The head may ask any coordinator for the repair.
        assertThat(coordinators)
                .flatMap(coordinator -> coordinator.status().getRepairs().getLastList())
                .filteredOn(repair -> repair.getAgoMillis() <= millisSince(startNanos))
                .as("a repair without %s", worker)
                .anyMatch(repair -> repair.getLostWorkersList().contains(worker));
    }

    private static String replicatedStage(List<String> route, List<String> replicas) {
        return route.stream().filter(replicas::contains).findFirst().orElseThrow();
    }

    /**
     * Waits until all three workers have reported anew to every coordinator that they serve, and
     * returns the two that serve the same shard.
     */
    private List<String> awaitReplicas() {
        long startNanos = System.nanoTime();
        List<List<String>> holders = new ArrayList<>();
        for (ContainerCoordinator coordinator : coordinators) {
            coordinator.awaitPlacement(
                    "two shards and a replica at " + coordinator.id(),
                    () -> {
                        holders.clear();
                        holders.addAll(workersByShard(coordinator, millisSince(startNanos)));
                        holders.sort(Comparator.comparingInt(List::size));
                        return holders.stream().map(List::size).toList().equals(List.of(1, 2));
                    });
        }
        return holders.getLast();
    }

    /** Leaves out workers with an older report, and those that load or unload a shard. */
    private static Collection<List<String>> workersByShard(Pool pool, long maxAgeMillis) {
        return pool.status().getWorkersList().stream()
                .filter(worker -> worker.getPresent() && worker.getSilentMillis() < maxAgeMillis)
                .filter(worker -> worker.getShardsCount() == 1 && worker.getAssignedCount() == 1)
                .filter(worker -> worker.getShards(0).getState() == ShardState.SHARD_STATE_SERVING)
                .collect(
                        Collectors.groupingBy(
                                worker -> worker.getShards(0).getSpan(),
                                Collectors.mapping(
                                        worker -> worker.getHello().getWorkerId(),
                                        Collectors.toList())))
                .values();
    }

    private static long millisSince(long startNanos) {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - startNanos);
    }

    private static ContainerCoordinator awaitLeader(List<ContainerCoordinator> candidates) {
        return await("a leader")
                .until(
                        () ->
                                candidates.stream()
                                        .filter(one -> one.group().getLeaderId().equals(one.id()))
                                        .toList(),
                        leaders -> leaders.size() == 1)
                .getFirst();
    }

    private static double finishedGenerations(List<ContainerCoordinator> gateways)
            throws Exception {
        double finished = 0;
        for (ContainerCoordinator gateway : gateways) {
            finished += gateway.metric("sahkar_generations_ended_total{outcome=\"finished\"}");
        }
        return finished;
    }

    private static void awaitCompletion(ContainerCoordinator coordinator) {
        Http gateway = coordinator.http();
        await(coordinator.id())
                .ignoreExceptions()
                .until(() -> gateway.get("/health/ready").statusCode() == 200);
        await("a completion")
                .untilAsserted(() ->
                        assertThat(gateway.post("/v1/chat/completions", QUESTION).body())
                                .contains("A worker is a computer"));
    }
}
