package coop.sahkar.deploy.e2e;

import static org.awaitility.Awaitility.await;

import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.client.ModelInfo;
import coop.sahkar.client.routing.Policy;
import coop.sahkar.deploy.server.network.NamespaceNetwork;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.model.store.publish.Publication;
import coop.sahkar.model.store.publish.PublishOptions;
import coop.sahkar.model.store.publish.Publisher;
import coop.sahkar.proto.v1.ClusterGrpc;
import coop.sahkar.proto.v1.GroupRequest;
import coop.sahkar.proto.v1.PoolGrpc;
import coop.sahkar.proto.v1.PoolStatusRequest;
import coop.sahkar.testing.CampaignOnly;
import coop.sahkar.testing.TestDefaults;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * A chaos test: three machines with a real model suffer random power cuts, full disks, address
 * changes, leader loss and clock jumps, one at a time, while clients send requests. Reports how
 * many requests succeeded, and the duration and cause of each outage.
 *
 * <p>A round injects every kind of fault once, in random order, and the pool must then serve again.
 * Rounds repeat for an hour, or for {@code -Dsahkar.misfortunes.minutes}; {@code
 * -Dsahkar.misfortunes.seed} repeats a sequence of faults.
 */
@CampaignOnly
class MisfortunesIT {
    private static final int MINUTES = Integer.getInteger("sahkar.misfortunes.minutes", 60);
    private static final long SEED =
            Long.getLong("sahkar.misfortunes.seed", System.nanoTime() & 0xFFFF);

    /** Disk space per machine, in addition to three copies of the model. */
    private static final int DISK_KILOBYTES = 200_000;

    private static final int MIN_SECONDS = 5;
    private static final int MAX_SECONDS = 40;

    /** Short completions, so that there are many. */
    private static final int TOKENS = 8;

    private static final long CLOCK_SECONDS = TimeUnit.HOURS.toSeconds(3);

    @TempDir private Path scratch = Path.of("");

    private final Random random = new Random(SEED);
    private final List<PoolMachine> machines = new ArrayList<>();

    private interface Fault {
        /** Injects the fault into a machine, and returns the action that undoes it. */
        Undo inject(PoolMachine victim) throws Exception;
    }

    private interface Undo {
        void run() throws Exception;
    }

    @Test
    void aPoolRecoversByItself() throws Exception {
        NamespaceSupport.orSkip("the chaos test");
        Path model = RealModel.orSkip("the chaos test");
        int diskKilobytes = DISK_KILOBYTES + Math.toIntExact(3 * Files.size(model) / 1024);
        try (NamespaceNetwork internet = NamespaceNetwork.create()) {
            try {
                for (String id : List.of("attic", "barn", "cellar")) {
                    machines.add(new PoolMachine(id, internet, scratch, diskKilobytes));
                }
                runScenario(internet, model);
            } finally {
                machines.forEach(PoolMachine::close);
            }
        }
    }

    private void runScenario(NamespaceNetwork internet, Path model) throws Exception {
        List<String> gateways = new ArrayList<>();
        for (PoolMachine machine : machines) {
            machine.firstBoot(gateways);
            gateways.add(machine.gateway());
            await("three workers and coordinators")
                    .ignoreExceptions()
                    .until(() -> presentWorkers(machine) == gateways.size());
        }
        try (InferenceClient client =
                InferenceClient.connect(gateways.toArray(String[]::new)).under(Policy.ONCE)) {
            String id = publish(internet, client, model);
            try (AvailabilityMonitor timeline = new AvailabilityMonitor(client, question(id))) {
                powerCut(timeline);
                injectFaults(timeline, internet, model);
                System.out.println(timeline.report());
            }
        }
    }

    private static InferenceRequest question(String model) {
        GenerationOptions options =
                GenerationOptions.builder()
                        .temperature(0)
                        .maxTokens(TOKENS)
                        .timeout(Duration.ofMinutes(1))
                        .build();
        return InferenceRequest.ask(model, "Who are you?").with(options);
    }

    /**
     * Measures the time from killing every process to the first completion, with all data on disk.
     */
    private void powerCut(AvailabilityMonitor timeline) throws Exception {
        var _ = timeline.awaitNextCompletion();
        for (PoolMachine machine : machines) {
            machine.powerOff();
        }
        timeline.recordEvent("kill -9 of everything");
        for (PoolMachine machine : machines) {
            machine.boot();
        }
        System.out.printf(
                "the first completion came after %.1f s%n", timeline.awaitNextCompletion());
    }

    private void injectFaults(AvailabilityMonitor timeline, NamespaceNetwork internet, Path model)
            throws Exception {
        System.out.printf("faults with seed %d%n", SEED);
        Map<String, Fault> faults = faults(internet, model);
        long end = System.nanoTime() + TimeUnit.MINUTES.toNanos(MINUTES);
        do {
            List<String> round = new ArrayList<>(faults.keySet());
            Collections.shuffle(round, random);
            for (String name : round) {
                PoolMachine victim = machines.get(random.nextInt(machines.size()));
                timeline.recordEvent(name + " (" + victim.id + ")");
                Undo undo = Objects.requireNonNull(faults.get(name)).inject(victim);
                runForAWhile();
                undo.run();
                timeline.recordEvent("the fault is undone");
                runForAWhile();
            }
            timeline.recordEvent("the round is over");
            var _ = timeline.awaitNextCompletion();
        } while (System.nanoTime() < end);
    }

    /** Waits for a random time, and restarts crashed processes meanwhile. */
    private void runForAWhile() throws Exception {
        int seconds = random.nextInt(MIN_SECONDS, MAX_SECONDS);
        for (int i = 0; i < seconds; i++) {
            TimeUnit.SECONDS.sleep(1);
            for (PoolMachine machine : machines) {
                machine.restartCrashed();
            }
        }
    }

    private Map<String, Fault> faults(NamespaceNetwork internet, Path model) {
        Map<String, Fault> faults = new LinkedHashMap<>();
        faults.put(
                "all machines lose power",
                _ -> {
                    for (PoolMachine machine : machines) {
                        machine.powerOff();
                    }
                    return () -> {
                        for (PoolMachine machine : machines) {
                            machine.boot();
                        }
                    };
                });
        faults.put(
                "a disk is full",
                victim -> {
                    victim.fillDisk();
                    return victim::emptyDisk;
                });
        faults.put(
                "an address changes",
                victim -> {
                    victim.changeAddress();
                    return victim::restoreAddress;
                });
        faults.put(
                "the leader is lost",
                victim -> {
                    PoolMachine leader = leader(victim);
                    leader.killCoordinator();
                    return leader::startCoordinator;
                });
        faults.put(
                "a worker is drained",
                victim -> {
                    victim.drain();
                    return victim::startWorker;
                });
        faults.put("the model is resharded", _ -> reshard(internet, model));
        faults.put(
                "a clock jumps",
                victim -> {
                    victim.clock().setOffset(random.nextBoolean() ? CLOCK_SECONDS : -CLOCK_SECONDS);
                    return () -> victim.clock().setOffset(0);
                });
        return faults;
    }

    private Undo reshard(NamespaceNetwork internet, Path model) throws InterruptedException {
        try {
            Publication again =
                    Publisher.publish(
                            model,
                            options(internet).withMinStages(random.nextInt(4)),
                            ProgressListener.NONE);
            return again::close;
        } catch (StoreException e) {
            System.out.println("cannot publish the model now: " + e.getMessage());
            return () -> {};
        }
    }

    private PublishOptions options(NamespaceNetwork internet) {
        return PublishOptions.local(
                        machines.stream().map(PoolMachine::gateway).toList(), TestDefaults.TIME)
                .withBind(
                        new InetSocketAddress(internet.localAddress(), 0), internet.localAddress());
    }

    private String publish(NamespaceNetwork internet, InferenceClient client, Path model)
            throws Exception {
        try (Publication publication =
                Publisher.publish(model, options(internet), ProgressListener.NONE)) {
            await("a served model")
                    .ignoreExceptions()
                    .until(() -> client.models().stream().anyMatch(ModelInfo::ready));
            return publication.modelId();
        }
    }

    /** The leader according to a machine's coordinator, or that machine if it knows no leader. */
    private PoolMachine leader(PoolMachine machine) {
        ManagedChannel channel = TestPool.open(machine.gateway());
        try {
            String leader =
                    ClusterGrpc.newBlockingStub(channel)
                            .withDeadlineAfter(10, TimeUnit.SECONDS)
                            .group(GroupRequest.getDefaultInstance())
                            .getLeaderId();
            return machines.stream().filter(m -> m.id.equals(leader)).findFirst().orElse(machine);
        } catch (StatusRuntimeException unreachable) {
            return machine;
        } finally {
            channel.shutdownNow();
        }
    }

    private static long presentWorkers(PoolMachine machine) {
        ManagedChannel channel = TestPool.open(machine.gateway());
        try {
            return PoolGrpc.newBlockingStub(channel)
                    .withDeadlineAfter(10, TimeUnit.SECONDS)
                    .status(PoolStatusRequest.getDefaultInstance())
                    .getWorkersList()
                    .stream()
                    .filter(worker -> worker.getPresent())
                    .count();
        } finally {
            channel.shutdownNow();
        }
    }
}
