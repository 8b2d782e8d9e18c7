package coop.sahkar.deploy.e2e;

import static org.awaitility.Awaitility.await;

import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.client.ModelInfo;
import coop.sahkar.deploy.network.NamespaceNetwork;
import coop.sahkar.proto.v1.ClusterGrpc;
import coop.sahkar.proto.v1.GroupRequest;
import coop.sahkar.proto.v1.PoolGrpc;
import coop.sahkar.proto.v1.PoolStatusRequest;
import coop.sahkar.testing.CampaignOnly;
import coop.sahkar.testing.TestDefaults;
import coop.sahkar.worker.gguf.ProgressListener;
import coop.sahkar.worker.store.Publication;
import coop.sahkar.worker.store.PublishOptions;
import coop.sahkar.worker.store.Publisher;
import coop.sahkar.worker.store.StoreException;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * What an operator meets in a year, within an hour: three machines with a real model lose power,
 * disks, addresses, leaders and the time, one after the other and by chance, while readers ask. It
 * says how many were answered, and how long and why nobody was.
 *
 * <p>{@code -Dsahkar.misfortunes.minutes} says for how long, {@code -Dsahkar.misfortunes.seed}
 * repeats what was drawn.
 */
@CampaignOnly
class MisfortunesIT {
    private static final int MINUTES = Integer.getInteger("sahkar.misfortunes.minutes", 60);
    private static final long SEED =
            Long.getLong("sahkar.misfortunes.seed", System.nanoTime() & 0xFFFF);

    /** Of each machine, beside three copies of the model. */
    private static final int DISK_KILOBYTES = 200_000;

    private static final int LEAST_SECONDS = 5;
    private static final int MOST_SECONDS = 40;

    /** Short answers, so that there are many. */
    private static final int TOKENS = 8;

    private static final long CLOCK_SECONDS = TimeUnit.HOURS.toSeconds(3);

    @TempDir private Path scratch = Path.of("");

    private final Random chance = new Random(SEED);
    private final List<PoolMachine> machines = new ArrayList<>();

    private interface Blow {
        /** Does it to a machine; what is returned undoes it. */
        Undo fall(PoolMachine victim) throws Exception;
    }

    private interface Undo {
        void run() throws Exception;
    }

    @Test
    void aPoolComesBackByItself() throws Exception {
        NetworksHere.orSkip("the chaos test");
        Path model = RealModel.orSkip("the chaos test");
        int diskKilobytes = DISK_KILOBYTES + Math.toIntExact(3 * Files.size(model) / 1024);
        try (NamespaceNetwork internet = NamespaceNetwork.create()) {
            try {
                for (String id : List.of("attic", "barn", "cellar")) {
                    machines.add(new PoolMachine(id, internet, scratch, diskKilobytes));
                }
                live(internet, model);
            } finally {
                machines.forEach(PoolMachine::close);
            }
        }
    }

    private void live(NamespaceNetwork internet, Path model) throws Exception {
        List<String> gateways = new ArrayList<>();
        for (PoolMachine machine : machines) {
            machine.begin(gateways);
            gateways.add(machine.gateway());
            await("three workers and coordinators")
                    .ignoreExceptions()
                    .until(() -> present(machine) == gateways.size());
        }
        try (InferenceClient client = InferenceClient.connect(gateways.toArray(String[]::new))) {
            String id = publish(internet, client, model);
            try (Diary diary = new Diary(client, question(id))) {
                powerCut(diary);
                misfortunes(diary, internet, model);
                diary.happens("all faults are over");
                var _ = diary.untilNextAnswer();
                System.out.println(diary.report());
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

    /** From the end of every process to the first answer, with everything on disk. */
    private void powerCut(Diary diary) throws Exception {
        var _ = diary.untilNextAnswer();
        for (PoolMachine machine : machines) {
            machine.cut();
        }
        diary.happens("kill -9 of everything");
        for (PoolMachine machine : machines) {
            machine.boot();
        }
        System.out.printf("the first completion came after %.1f s%n", diary.untilNextAnswer());
    }

    private void misfortunes(Diary diary, NamespaceNetwork internet, Path model) throws Exception {
        System.out.printf("%d minutes of faults with seed %d%n", MINUTES, SEED);
        Map<String, Blow> all = all(internet, model);
        long end = System.nanoTime() + TimeUnit.MINUTES.toNanos(MINUTES);
        while (System.nanoTime() < end) {
            String name = List.copyOf(all.keySet()).get(chance.nextInt(all.size()));
            PoolMachine victim = machines.get(chance.nextInt(machines.size()));
            diary.happens(name + " (" + victim.id + ")");
            Undo undo = Objects.requireNonNull(all.get(name)).fall(victim);
            passes();
            undo.run();
            diary.happens("the fault is undone");
            passes();
        }
    }

    /** Some time goes by, in which what ended starts again. */
    private void passes() throws Exception {
        int seconds = chance.nextInt(LEAST_SECONDS, MOST_SECONDS);
        for (int i = 0; i < seconds; i++) {
            TimeUnit.SECONDS.sleep(1);
            for (PoolMachine machine : machines) {
                machine.look();
            }
        }
    }

    private Map<String, Blow> all(NamespaceNetwork internet, Path model) {
        Map<String, Blow> all = new LinkedHashMap<>();
        all.put(
                "all machines lose power",
                _ -> {
                    for (PoolMachine machine : machines) {
                        machine.cut();
                    }
                    return () -> {
                        for (PoolMachine machine : machines) {
                            machine.boot();
                        }
                    };
                });
        all.put(
                "a disk is full",
                victim -> {
                    victim.fillDisk();
                    return victim::emptyDisk;
                });
        all.put(
                "an address changes",
                victim -> {
                    victim.move();
                    return victim::moveBack;
                });
        all.put(
                "the leader is lost",
                victim -> {
                    PoolMachine leader = leader(victim);
                    leader.killCoordinator();
                    return leader::startCoordinator;
                });
        all.put(
                "a worker is drained",
                victim -> {
                    victim.drain();
                    return victim::startWorker;
                });
        all.put("the model is resharded", _ -> cutAnew(internet, model));
        all.put(
                "a clock jumps",
                victim -> {
                    victim.clock().offBy(chance.nextBoolean() ? CLOCK_SECONDS : -CLOCK_SECONDS);
                    return () -> victim.clock().offBy(0);
                });
        return all;
    }

    private Undo cutAnew(NamespaceNetwork internet, Path model) throws InterruptedException {
        try {
            Publication again =
                    Publisher.publish(
                            model,
                            options(internet).withMinStages(chance.nextInt(4)),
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

    /** Who leads, as a machine's coordinator knows it; that machine if it knows nobody. */
    private PoolMachine leader(PoolMachine asked) {
        ManagedChannel channel = TestPool.open(asked.gateway());
        try {
            String leader =
                    ClusterGrpc.newBlockingStub(channel)
                            .withDeadlineAfter(10, TimeUnit.SECONDS)
                            .group(GroupRequest.getDefaultInstance())
                            .getLeaderId();
            return machines.stream().filter(m -> m.id.equals(leader)).findFirst().orElse(asked);
        } catch (StatusRuntimeException away) {
            return asked;
        } finally {
            channel.shutdownNow();
        }
    }

    private static long present(PoolMachine machine) {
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
