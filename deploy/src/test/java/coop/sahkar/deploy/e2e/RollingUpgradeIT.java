package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;

import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.ModelInfo;
import coop.sahkar.client.routing.Policy;
import coop.sahkar.coordinator.FreePort;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.store.publish.Publication;
import coop.sahkar.model.store.publish.PublishOptions;
import coop.sahkar.model.store.publish.Publisher;
import coop.sahkar.proto.v1.ClusterGrpc;
import coop.sahkar.proto.v1.GroupReply;
import coop.sahkar.proto.v1.GroupRequest;
import coop.sahkar.proto.v1.PoolGrpc;
import coop.sahkar.proto.v1.PoolStatusRequest;
import coop.sahkar.proto.v1.WorkerStatus;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import io.grpc.ManagedChannel;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

/**
 * Upgrades three machines from the baseline release one at a time while clients send requests, and
 * reports what the clients saw. On the way, the pool has a new coordinator with only old workers,
 * and an old coordinator with only new workers.
 */
@SystemStage
class RollingUpgradeIT {
    private static final String OUTPUT_LIMIT = "pool.default_answer_tokens=";

    private static final int STAGES = 2;
    private static final Pattern KEY = Pattern.compile("sk-sahkar-\\w+");

    @TempDir private Path scratch = Path.of("");

    private final List<Machine> machines = new ArrayList<>();
    private int published;

    /** A coordinator and a worker. */
    private final class Machine {
        final String id;
        final String gateway;
        private final String raftAddress;
        private final ManagedChannel channel;
        private @Nullable Node coordinator;
        private @Nullable Node worker;

        Machine(String id) throws IOException {
            this.id = id;
            this.gateway = "127.0.0.1:" + FreePort.pick("127.0.0.1");
            this.raftAddress = "127.0.0.1:" + FreePort.pick("127.0.0.1");
            this.channel = TestPool.open(gateway);
        }

        void startCoordinator(Distribution build, String... first) throws IOException {
            List<String> arguments = new ArrayList<>(List.of("coordinator"));
            arguments.addAll(List.of(first));
            arguments.addAll(
                    List.of("--id", id, "--listen", gateway, "--raft-listen", raftAddress));
            coordinator = start(build, "coordinator", arguments);
            await(id + " knows a leader")
                    .ignoreExceptions()
                    .until(() -> !group().getLeaderId().isEmpty());
        }

        void startWorker(Distribution build) throws IOException {
            List<String> arguments = new ArrayList<>(List.of("worker", "--id", id));
            arguments.addAll(List.of("--threads", "1", "--memory", "2G"));
            arguments.addAll(List.of("--coordinator", String.join(",", gateways())));
            arguments.addAll(List.of("--speed", "1000000000"));
            worker = start(build, "worker", arguments);
        }

        private Node start(Distribution build, String what, List<String> arguments)
                throws IOException {
            List<String> all = new ArrayList<>(arguments);
            all.addAll(List.of("--exit-with-parent", "--data", scratch.resolve(id).toString()));
            return Node.start(build.command(all), id + "-" + what, scratch);
        }

        GroupReply group() {
            return ClusterGrpc.newBlockingStub(channel)
                    .withDeadlineAfter(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS)
                    .group(GroupRequest.getDefaultInstance());
        }

        long workers() {
            return PoolGrpc.newBlockingStub(channel)
                    .withDeadlineAfter(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS)
                    .status(PoolStatusRequest.getDefaultInstance())
                    .getWorkersList()
                    .stream()
                    .filter(WorkerStatus::getPresent)
                    .count();
        }

        /**
         * Stops both processes with SIGTERM, as an operator would, and starts those of these
         * builds.
         */
        void restart(Distribution coordinatorBuild, Distribution workerBuild) throws Exception {
            stop(worker);
            stop(coordinator);
            startCoordinator(coordinatorBuild);
            startWorker(workerBuild);
        }

        void restartWorker(Distribution build) throws Exception {
            stop(worker);
            startWorker(build);
        }

        private static void stop(@Nullable Node node) throws Exception {
            if (node != null) {
                node.signal("TERM");
                await(node.id() + " to exit").until(() -> !node.alive());
            }
        }

        void close() {
            channel.shutdownNow();
            for (Node node : Arrays.asList(worker, coordinator)) {
                if (node != null) {
                    node.close();
                }
            }
        }
    }

    @AfterEach
    void closeMachines() {
        machines.forEach(Machine::close);
    }

    @Test
    void aPoolKeepsServingDuringARollingUpgrade() throws Exception {
        Distribution current = new Distribution(scratch).withDefaultTimeouts();
        Distribution released =
                current.of(ConfiguredPath.releasedOrSkip("the rolling upgrade of a serving pool"));
        startPool(released);
        assertThat(machines.getFirst().group().getLevel()).isEqualTo(FeatureLevel.BASELINE);
        try (InferenceClient client =
                InferenceClient.connect(gateways().toArray(String[]::new)).under(Policy.ONCE)) {
            String model = publish(client, publishOptions());
            FeatureRequests features =
                    new FeatureRequests(
                            publish(client, FeatureRequests.withReasoning(publishOptions())));
            features.recordBaseline(machines.getFirst().gateway);
            String key = find(KEY, run("keys", "create", "--account", "asha"));
            run("policy", "set", "tiers.member.requests_per_minute=7777");
            List<String> policy =
                    run("policy").lines().filter(line -> !line.startsWith(OUTPUT_LIMIT)).toList();
            try (AvailabilityMonitor timeline =
                    new AvailabilityMonitor(client, Questions.steady(model))) {
                var _ = timeline.awaitNextCompletion();
                Machine attic = machines.get(0);
                Machine barn = machines.get(1);
                Machine cellar = machines.get(2);
                step(
                        timeline,
                        client,
                        "attic's coordinator",
                        () -> attic.restart(current, released));
                features.assertSameAsBaseline(attic.gateway);
                step(timeline, client, "attic's worker", () -> attic.restartWorker(current));
                step(timeline, client, "barn", () -> barn.restart(current, current));
                step(timeline, client, "cellar's worker", () -> cellar.restartWorker(current));
                features.assertSameAsBaseline(cellar.gateway);
                step(
                        timeline,
                        client,
                        "cellar's coordinator",
                        () -> cellar.restart(current, current));
                System.out.println(timeline.report());
                assertThat(timeline.failed()).as("failed requests").isZero();
                assertThat(timeline.texts()).as("answers").hasSize(1);
            }
            assertThat(run("policy").lines()).containsAll(policy);
            assertKeyWorks(key, model);
        }
        await("the current feature level")
                .until(() -> machines.getFirst().group().getLevel() == FeatureLevel.SUPPORTED);
        await().untilAsserted(() -> assertThat(run("policy").lines()).contains(OUTPUT_LIMIT + "0"));
    }

    /** Upgrades a part of the pool, and waits until the pool serves with all its workers. */
    private void step(
            AvailabilityMonitor timeline, InferenceClient client, String part, Executable upgrade)
            throws Exception {
        assertThat(machines.getFirst().group().getLevel()).isEqualTo(FeatureLevel.BASELINE);
        timeline.recordEvent(part + " is upgraded");
        assertDoesNotThrow(upgrade);
        awaitModelsReady(client);
        timeline.recordEvent(part + " is back");
        var _ = timeline.awaitNextCompletion();
    }

    private void startPool(Distribution released) throws IOException {
        for (String id : List.of("attic", "barn", "cellar")) {
            Machine machine = new Machine(id);
            machines.add(machine);
            if (machines.size() == 1) {
                machine.startCoordinator(released);
            } else {
                machine.startCoordinator(released, "join", machines.getFirst().gateway);
            }
        }
        for (Machine machine : machines) {
            machine.startWorker(released);
        }
        awaitWorkers();
    }

    private List<String> gateways() {
        return machines.stream().map(machine -> machine.gateway).toList();
    }

    private void awaitWorkers() {
        await("the workers")
                .ignoreExceptions()
                .until(() ->
                        machines.stream()
                                .allMatch(machine -> machine.workers() == machines.size()));
    }

    private void awaitModelsReady(InferenceClient client) {
        awaitWorkers();
        await("the served models")
                .ignoreExceptions()
                .until(() ->
                        client.models().stream().filter(ModelInfo::ready).count() == published);
    }

    private PublishOptions publishOptions() {
        return PublishOptions.local(gateways(), TestDefaults.TIME).withMinStages(STAGES);
    }

    private String publish(InferenceClient client, PublishOptions options) throws Exception {
        try (Publication publication =
                Publisher.publish(Distribution.bundledModel(), options, ProgressListener.NONE)) {
            published++;
            awaitModelsReady(client);
            return publication.modelId();
        }
    }

    private void assertKeyWorks(String key, String model) {
        try (InferenceClient asha =
                InferenceClient.builder()
                        .addresses(gateways())
                        .policy(Policy.ONCE)
                        .key(key)
                        .build()) {
            assertThat(asha.complete(Questions.tiny(model, "Who are you?")).text()).isNotEmpty();
        }
    }

    private static String find(Pattern what, String text) {
        Matcher found = what.matcher(text);
        assertThat(found.find()).as(text).isTrue();
        return found.group();
    }

    private String run(String... command) {
        List<String> arguments = new ArrayList<>(List.of(command));
        arguments.addAll(List.of("--coordinator", String.join(",", gateways())));
        arguments.addAll(List.of("--data", scratch.resolve("attic").toString()));
        InProcessCli.Run run =
                InProcessCli.run(
                        Map.of("HOME", scratch.toString()), arguments.toArray(String[]::new));
        assertThat(run.exitCode()).as(run.err()).isZero();
        return run.out();
    }
}
