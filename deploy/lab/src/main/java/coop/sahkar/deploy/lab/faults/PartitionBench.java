package coop.sahkar.deploy.lab.faults;

import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.deploy.server.network.NamespaceNetwork;
import coop.sahkar.proto.v1.AccountsGrpc.AccountsBlockingStub;
import coop.sahkar.proto.v1.CreateKeyRequest;
import coop.sahkar.proto.v1.GetPolicyRequest;
import coop.sahkar.proto.v1.GroupReply;
import coop.sahkar.proto.v1.PolicySetting;
import coop.sahkar.proto.v1.SetPolicyRequest;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Partitions the network between coordinators in each {@link PartitionKind} in turn, while clients
 * of all coordinators read and write the same registers, and checks the history for
 * linearizability.
 */
public final class PartitionBench {
    private static final int CALL_TIMEOUT_SECONDS = 10;
    private static final int SETTLE_SECONDS = 90;
    private static final int POLL_MILLIS = 20;
    private static final int MIN_PARTITION_MILLIS = 2_000;
    private static final int MAX_PARTITION_MILLIS = 4_000;

    /** A partition ends after this time even if no write was acknowledged during it. */
    private static final int PARTITION_TIMEOUT_MILLIS = 20_000;

    /** The range of run ids, which keep the values of different runs in one pool apart. */
    private static final int MAX_RUNS = 1_000;

    private static final int MAX_PAUSE_MILLIS = 60;

    private final ClusterPool pool;
    private final NamespaceNetwork network;
    private final int clients;
    private final ReadMode readMode;
    private final Random random;
    private final Consumer<String> step;
    private final Registers registers;
    private final HistoryRecorder histories = new HistoryRecorder();
    private final Map<PartitionKind, List<Double>> firstWriteMillis =
            new EnumMap<>(PartitionKind.class);
    private final Map<String, AccountsBlockingStub> operatorStubs = new ConcurrentHashMap<>();
    private final AtomicReference<@Nullable RuntimeException> failure = new AtomicReference<>();
    private volatile boolean stopped;

    /** How settings are read. */
    public enum ReadMode {
        /** Linearizable reads, which include every earlier acknowledged write. */
        LATEST,
        /** Local reads, which may be stale; the checker must detect this. */
        LOCAL
    }

    /**
     * Creates the benchmark.
     *
     * @param pool a pool whose coordinators have their own network namespaces
     * @param network the network of those namespaces
     * @param clients the number of concurrent clients, assigned to the coordinators round-robin
     * @param step receives progress messages
     */
    public PartitionBench(
            ClusterPool pool,
            NamespaceNetwork network,
            int clients,
            ReadMode readMode,
            Random random,
            Consumer<String> step) {
        this.pool = pool;
        this.network = network;
        this.clients = clients;
        this.readMode = readMode;
        this.random = random;
        this.step = step;
        this.registers = new Registers(random.nextInt(MAX_RUNS));
    }

    /**
     * Runs the benchmark; each partition takes a few seconds.
     *
     * @param partitions the number of partitions
     * @param timeLimit the time after which no further partition starts
     */
    public PartitionReport run(int partitions, Duration timeLimit)
            throws IOException, InterruptedException {
        setUp();
        List<Thread> threads = new ArrayList<>();
        for (int i = 0; i < clients; i++) {
            String coordinator = pool.ids().get(i % pool.ids().size());
            RegisterClient client = client("%s-%d".formatted(coordinator, i), coordinator, i);
            Random pauses = new Random(random.nextLong());
            threads.add(Thread.ofVirtual().start(() -> runClient(client, pauses)));
        }
        try {
            List<PartitionKind> kinds = List.of(PartitionKind.values());
            long startNanos = System.nanoTime();
            for (int i = 0;
                    i < partitions && System.nanoTime() - startNanos < timeLimit.toNanos();
                    i++) {
                PartitionKind partition = kinds.get(i % kinds.size());
                step.accept("%s, %d of %d".formatted(partition.description(), i + 1, partitions));
                runPartition(partition);
            }
        } finally {
            stopped = true;
            network.heal();
            for (Thread thread : threads) {
                thread.join();
            }
        }
        rethrowClientFailure();
        step.accept("checking linearizability");
        return new PartitionReport(
                pool.ids().size(),
                clients,
                firstWriteMillis,
                histories.calls(),
                histories.checkLinearizability());
    }

    private RegisterClient client(String name, String coordinator, int number) {
        Supplier<Map<String, String>> latest = () -> settings(coordinator);
        Supplier<Map<String, String>> local = new LocalPolicyReader(pool.gateway(coordinator));
        return new RegisterClient(
                name,
                registers,
                histories,
                () -> accounts(coordinator),
                readMode == ReadMode.LATEST ? latest : local,
                number / pool.ids().size() % 2 == 1,
                new Random(random.nextLong() + number));
    }

    private void runClient(RegisterClient client, Random pauses) {
        try {
            while (!stopped) {
                client.callRandom();
                TimeUnit.MILLISECONDS.sleep(pauses.nextInt(MAX_PAUSE_MILLIS));
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } catch (RuntimeException e) {
            failure.compareAndSet(null, e);
        }
    }

    /**
     * Creates all registers and waits until the pool's feature level supports conditional writes.
     */
    private void setUp() throws InterruptedException {
        String first = pool.ids().getFirst();
        for (String register : registers.settings()) {
            PolicySetting setting =
                    PolicySetting.newBuilder()
                            .setName(register)
                            .setValue(registers.freshValue(register))
                            .build();
            var _ =
                    accounts(first)
                            .setPolicy(SetPolicyRequest.newBuilder().addSettings(setting).build());
            await(
                    "the pool to support conditional writes",
                    () -> supportsConditionalWrites(first, setting));
        }
        Map<String, String> initial = settings(first);
        registers.settings().forEach(r -> histories.addRegister(r, initial.getOrDefault(r, "")));
        for (String account : registers.accounts()) {
            var key =
                    accounts(first)
                            .createKey(CreateKeyRequest.newBuilder().setAccount(account).build())
                            .getKey();
            histories.addRegister(Registers.tierRegister(account), key.getTier());
        }
    }

    private boolean supportsConditionalWrites(String coordinator, PolicySetting setting) {
        try {
            var _ =
                    accounts(coordinator)
                            .setPolicy(
                                    SetPolicyRequest.newBuilder()
                                            .addSettings(setting)
                                            .addExpected(setting)
                                            .build());
            return true;
        } catch (StatusRuntimeException e) {
            if (e.getStatus().getCode() == Status.Code.INVALID_ARGUMENT) {
                return false;
            }
            throw e;
        }
    }

    private void runPartition(PartitionKind partition) throws IOException, InterruptedException {
        String leader = awaitAgreement();
        int millis =
                MIN_PARTITION_MILLIS + random.nextInt(MAX_PARTITION_MILLIS - MIN_PARTITION_MILLIS);
        partition.apply(network, pool.ids(), leader, random);
        long startNanos = System.nanoTime();
        boolean written = false;
        while (!hasElapsed(startNanos, written ? millis : PARTITION_TIMEOUT_MILLIS)) {
            if (!written && histories.wroteSince(startNanos)) {
                written = true;
                firstWriteMillis
                        .computeIfAbsent(partition, _ -> new ArrayList<>())
                        .add((System.nanoTime() - startNanos) / 1e6);
            }
            TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
        }
        if (!written) {
            firstWriteMillis
                    .computeIfAbsent(partition, _ -> new ArrayList<>())
                    .add((double) PARTITION_TIMEOUT_MILLIS);
        }
        network.heal();
        pool.reconnect();
        long healed = System.nanoTime();
        await("writes after a partition", () -> histories.wroteSince(healed));
    }

    private static boolean hasElapsed(long sinceNanos, int millis) {
        return System.nanoTime() - sinceNanos >= TimeUnit.MILLISECONDS.toNanos(millis);
    }

    /** Waits until all coordinators report the same leader, and returns it. */
    private String awaitAgreement() throws InterruptedException {
        String[] leader = {""};
        await(
                "the coordinators to agree on a leader",
                () -> {
                    leader[0] = agreedLeader();
                    return !leader[0].isEmpty();
                });
        return leader[0];
    }

    /** The leader that all coordinators report; empty if they disagree. */
    private String agreedLeader() {
        Set<String> leaders = new TreeSet<>();
        for (String id : pool.ids()) {
            Optional<GroupReply> group = pool.group(id);
            leaders.add(group.map(GroupReply::getLeaderId).orElse(""));
        }
        return leaders.size() == 1 ? leaders.iterator().next() : "";
    }

    private void await(String description, BooleanSupplier condition) throws InterruptedException {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(SETTLE_SECONDS);
        while (!condition.getAsBoolean()) {
            rethrowClientFailure();
            if (System.nanoTime() > deadline) {
                throw new BenchException(
                        "Waiting for %s took more than %d s."
                                .formatted(description, SETTLE_SECONDS));
            }
            TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
        }
    }

    private void rethrowClientFailure() {
        RuntimeException first = failure.get();
        if (first != null) {
            throw first;
        }
    }

    private Map<String, String> settings(String coordinator) {
        Map<String, String> settings = new LinkedHashMap<>();
        accounts(coordinator)
                .getPolicy(GetPolicyRequest.getDefaultInstance())
                .getSettingsList()
                .forEach(setting -> settings.put(setting.getName(), setting.getValue()));
        return settings;
    }

    private AccountsBlockingStub accounts(String coordinator) {
        return operatorStubs
                .computeIfAbsent(coordinator, pool::accounts)
                .withDeadlineAfter(CALL_TIMEOUT_SECONDS, TimeUnit.SECONDS);
    }
}
