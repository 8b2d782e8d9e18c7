package coop.sahkar.deploy.lab.load;

import com.google.protobuf.ByteString;
import coop.sahkar.base.datafolder.Identity;
import coop.sahkar.coordinator.FreePort;
import coop.sahkar.coordinator.log.ManifestReader;
import coop.sahkar.coordinator.raft.RaftNode;
import coop.sahkar.coordinator.raft.RatisLog;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.AdoptPlacement;
import coop.sahkar.coordinator.state.command.Command.PostUsage;
import coop.sahkar.coordinator.state.command.Command.PublishModel;
import coop.sahkar.coordinator.state.command.Command.RegisterWorker;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.governance.ledger.UsageBatch;
import coop.sahkar.governance.ledger.Work;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.Blob;
import coop.sahkar.proto.v1.Manifest;
import coop.sahkar.proto.v1.TensorEntryMessage;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.IntConsumer;

/**
 * Measures the throughput of the coordinators' Raft log with the commands of a large pool. Three
 * nodes run in one process, each with its own directory. Each kind of command is first written at
 * the maximum rate, then all kinds together at the rates that the pool needs. A rejected command
 * aborts the run, because only commands that change the state count.
 */
public final class LogBench implements AutoCloseable {
    private static final List<String> NODES = List.of("c1", "c2", "c3");
    private static final int START_MILLIS = 30_000;
    private static final int BLOCKS = 80;
    private static final int REGISTRATION_THREADS = 64;
    private static final long GIGA = 1_000_000_000L;

    private final Plan plan;
    private final Consumer<String> progress;
    private final AtomicLong ids = new AtomicLong();
    private final AtomicLong restarts = new AtomicLong();
    private final AtomicLong generations = new AtomicLong();
    private final List<AtomicLong> sequences =
            List.of(new AtomicLong(), new AtomicLong(), new AtomicLong());
    private final List<RatisLog> nodes = new ArrayList<>();
    private final ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor();
    private final ModelManifest model = model();

    /**
     * The benchmark parameters. The component names are JSON keys.
     *
     * @param workers the number of workers in the pool
     * @param requestsPerSecond the request rate, with each request from a different account
     * @param writers concurrent writers of small commands
     * @param seconds the duration of each phase
     */
    public record Plan(int workers, int requestsPerSecond, int writers, int seconds) {}

    /**
     * Starts the three nodes.
     *
     * @param folder an empty directory for the logs
     * @param progress receives progress messages
     */
    public LogBench(Plan plan, Path folder, Consumer<String> progress) throws IOException {
        this.plan = plan;
        this.progress = progress;
        List<RaftNode.Address> addresses = new ArrayList<>();
        for (String id : NODES) {
            addresses.add(new RaftNode.Address(id, "127.0.0.1", FreePort.pick()));
        }
        List<CompletableFuture<RatisLog>> starting =
                addresses.stream()
                        .map(self ->
                                CompletableFuture.supplyAsync(
                                        () -> start(self, addresses, folder), threads))
                        .toList();
        try {
            starting.forEach(future -> nodes.add(future.join()));
        } catch (CompletionException e) {
            threads.close();
            for (CompletableFuture<RatisLog> future : starting) {
                var _ = future.thenAccept(RatisLog::close);
            }
            throw new BenchException("The log cannot be started: " + e.getMessage(), e);
        }
    }

    private RatisLog start(RaftNode.Address self, List<RaftNode.Address> peers, Path folder) {
        return RatisLog.start(
                new RaftNode(Identity.DEFAULT_GROUP, self, peers, false),
                folder.resolve(self.id()),
                () -> new CommandId(1, ids.incrementAndGet()),
                START_MILLIS,
                Transport.OPEN,
                Time.system());
    }

    /** Registers the workers, then runs each phase for the planned duration. */
    public LogReport run() {
        try {
            progress.accept("registering %,d workers".formatted(plan.workers()));
            propose(0, new PublishModel(model, List.of("sahkar://127.0.0.1:1"), 1, 1));
            registerWorkers();
            List<LogReport.CommandStats> maxRate = new ArrayList<>();
            List<LogReport.CommandStats> requiredRate = new ArrayList<>();
            progress.accept("writing each kind of command at the maximum rate");
            for (Load load : loads()) {
                maxRate.add(write(load, 0).kind());
            }
            progress.accept("writing all kinds at the rates that the pool needs");
            List<CompletableFuture<WriteSamples>> concurrentRuns =
                    loads().stream()
                            .map(load ->
                                    CompletableFuture.supplyAsync(
                                            () -> write(load, load.requiredPerSecond()), threads))
                            .toList();
            concurrentRuns.forEach(future -> requiredRate.add(future.join().kind()));
            return new LogReport(
                    plan,
                    maxRate,
                    requiredRate,
                    loads().stream().map(Load::requiredPerSecond).toList());
        } catch (LogUnavailableException | CompletionException e) {
            throw new BenchException("The log became unavailable: " + e.getMessage(), e);
        }
    }

    /**
     * The workload for one kind of command.
     *
     * @param name the display name
     * @param writers the number of concurrent writers
     * @param requiredPerSecond commands per second that the pool needs
     * @param write writes one command, given the writer's index
     */
    private record Load(String name, int writers, double requiredPerSecond, IntConsumer write) {}

    private record WriteSamples(String name, double seconds, List<Double> millis) {
        LogReport.CommandStats kind() {
            return LogReport.CommandStats.of(name, seconds, millis);
        }
    }

    private List<Load> loads() {
        return List.of(
                new Load(
                        "small",
                        plan.writers(),
                        LogReport.smallCommandRate(plan),
                        this::restartWorker),
                new Load("usage", NODES.size(), LogReport.usageBatchRate(plan), this::postUsage),
                new Load("placement", 1, LogReport.placementRate(), _ -> adoptPlacement()));
    }

    /** Registers a worker again, as after a restart. */
    private void restartWorker(int writer) {
        long number = restarts.incrementAndGet();
        int worker = (int) (number % plan.workers());
        propose(writer, new RegisterWorker(worker(worker, number)));
    }

    /** Posts a usage batch of the maximum size for one coordinator. */
    private void postUsage(int writer) {
        int half = UsageBatch.MAX_ENTRIES / 2;
        long sequence = sequences.get(writer).incrementAndGet();
        SortedMap<String, Work> payers = new TreeMap<>();
        SortedMap<String, Work> workers = new TreeMap<>();
        for (int i = 0; i < half; i++) {
            payers.put("account-%05d".formatted(i), new Work(1000, 500));
            workers.put("w%05d".formatted(i % plan.workers()), Work.NONE);
        }
        workers.replaceAll((_, _) -> new Work(1000, 500));
        long missing = (long) half - workers.size();
        Work unproven = new Work(1000 * missing, 500 * missing);
        String coordinator = NODES.get(writer);
        propose(
                writer,
                new PostUsage(
                        new UsageBatch(
                                coordinator, 1, sequence, sequence, payers, workers, unproven)));
    }

    /** Proposes a new placement for the whole pool through the leader, as in production. */
    private void adoptPlacement() {
        long generation = generations.incrementAndGet();
        SortedMap<String, List<AssignedShard>> assignments = new TreeMap<>();
        for (int i = 0; i < plan.workers(); i++) {
            int block = (int) ((i + generation) % BLOCKS);
            Span span = new Span(block, block + 1);
            assignments.put(name(i), List.of(new AssignedShard(model.id(), span, 4096)));
        }
        int leader = 0;
        for (int i = 0; i < nodes.size(); i++) {
            leader = nodes.get(i).isLeader() ? i : leader;
        }
        propose(leader, new AdoptPlacement(new Placement(generation, generation - 1, assignments)));
    }

    private void registerWorkers() {
        List<CompletableFuture<Void>> futures = new ArrayList<>();
        for (int thread = 0; thread < REGISTRATION_THREADS; thread++) {
            int first = thread;
            futures.add(
                    CompletableFuture.runAsync(
                            () -> {
                                for (int i = first; i < plan.workers(); i += REGISTRATION_THREADS) {
                                    propose(i, new RegisterWorker(worker(i, 0)));
                                }
                            },
                            threads));
        }
        futures.forEach(CompletableFuture::join);
    }

    private void propose(int writer, Command command) {
        nodes.get(writer % nodes.size())
                .propose(command)
                .ifPresent(refusal -> {
                    throw new BenchException("A command was refused: " + refusal.message());
                });
    }

    /**
     * Runs one workload.
     *
     * @param perSecond the total rate of all writers; 0 for the maximum rate
     */
    private WriteSamples write(Load load, double perSecond) {
        ConcurrentLinkedQueue<Double> millis = new ConcurrentLinkedQueue<>();
        long startNanos = System.nanoTime();
        long durationNanos = TimeUnit.SECONDS.toNanos(plan.seconds());
        List<CompletableFuture<Void>> writers = new ArrayList<>();
        for (int i = 0; i < load.writers(); i++) {
            int writer = i;
            long intervalNanos = perSecond == 0 ? 0 : (long) (load.writers() / perSecond * 1e9);
            long first = startNanos + intervalNanos * writer / load.writers();
            writers.add(
                    CompletableFuture.runAsync(
                            () ->
                                    writeOnSchedule(
                                            load,
                                            writer,
                                            first,
                                            intervalNanos,
                                            startNanos + durationNanos,
                                            millis),
                            threads));
        }
        writers.forEach(CompletableFuture::join);
        double seconds = (System.nanoTime() - startNanos) / 1e9;
        return new WriteSamples(load.name(), seconds, List.copyOf(millis));
    }

    /**
     * Writes on a fixed schedule. Latency counts from the due time, to avoid coordinated omission.
     */
    private static void writeOnSchedule(
            Load load,
            int writer,
            long firstNanos,
            long intervalNanos,
            long endNanos,
            ConcurrentLinkedQueue<Double> millis) {
        long due = firstNanos;
        while (Math.max(due, System.nanoTime()) < endNanos) {
            try {
                TimeUnit.NANOSECONDS.sleep(Math.max(0, due - System.nanoTime()));
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                return;
            }
            long from = intervalNanos == 0 ? System.nanoTime() : due;
            load.write().accept(writer);
            millis.add((System.nanoTime() - from) / 1e6);
            due += intervalNanos;
        }
    }

    private static String name(int number) {
        return "w%05d".formatted(number);
    }

    private static WorkerRecord worker(int number, long atMillis) {
        return new WorkerRecord(
                name(number),
                "worker-%05d.example.org:40000".formatted(number),
                "0.1.0",
                "llama.cpp b4916",
                16 * GIGA,
                20 * GIGA,
                4,
                atMillis,
                "",
                "");
    }

    private static ModelManifest model() {
        Manifest.Builder manifest =
                Manifest.newBuilder()
                        .setName("model")
                        .setDigest(ByteString.copyFrom(new byte[32]))
                        .setArchitecture("llama")
                        .setBlockCount(BLOCKS)
                        .setWidth(64)
                        .setVocabulary(32)
                        .setContextLength(4096)
                        .setQuantization("F32")
                        .setGrain(1)
                        .setOldestLlama("b4916")
                        .setGgufVersion(3)
                        .setKvBytesPerPositionPerBlock(16);
        long offset = addTensor(manifest, "token_embd.weight", 1024, List.of(64L, 32L));
        for (int i = 0; i < BLOCKS; i++) {
            offset = addTensor(manifest, "blk." + i + ".attn_q.weight", offset, List.of(64L, 64L));
        }
        offset = addTensor(manifest, "output_norm.weight", offset, List.of(64L));
        Blob head = Blob.newBuilder().setOffset(24).setBytes(1000).setSha256(zeroSha256()).build();
        return ManifestReader.read(
                manifest.setFileBytes(offset).setKeyValues(head).build().toByteArray());
    }

    private static ByteString zeroSha256() {
        return ByteString.copyFrom(new byte[32]);
    }

    private static long addTensor(
            Manifest.Builder manifest, String name, long offset, List<Long> shape) {
        long bytes = shape.stream().reduce(4L, (a, b) -> a * b);
        manifest.addTensors(
                TensorEntryMessage.newBuilder()
                        .setName(name)
                        .addAllShape(shape)
                        .setData(
                                Blob.newBuilder()
                                        .setOffset(offset)
                                        .setBytes(bytes)
                                        .setSha256(zeroSha256())));
        return offset + bytes;
    }

    @Override
    public void close() {
        nodes.forEach(RatisLog::close);
        threads.close();
    }
}
