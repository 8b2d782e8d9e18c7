package coop.sahkar.deploy.e2e;

import static org.awaitility.Awaitility.await;

import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.ModelInfo;
import coop.sahkar.coordinator.FreePort;
import coop.sahkar.deploy.cli.ExitCode;
import coop.sahkar.deploy.cli.Inside;
import coop.sahkar.deploy.demo.Distribution;
import coop.sahkar.proto.v1.PoolGrpc;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.PoolStatusRequest;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.WorkerStatus;
import coop.sahkar.worker.gguf.Progress;
import coop.sahkar.worker.store.Publication;
import coop.sahkar.worker.store.PublishOptions;
import coop.sahkar.worker.store.Publisher;
import io.grpc.ManagedChannel;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.PathMatcher;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.awaitility.core.ConditionTimeoutException;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Assertions;

/**
 * A pool of real processes from the built distribution, on free ports of this machine. Whatever a
 * test did to them, closing the pool, or the end of this JVM, ends them all.
 */
final class TestPool implements AutoCloseable {
    /** In which a healthy pool on a busy machine does what it is asked. */
    static final Duration SOON = Duration.ofMinutes(5);

    /** A worker lends room for any part of the bundled model, and for copies of other parts. */
    private static final String ROOMY = "2G";

    /**
     * It has room for one part of two or three with 2,048 positions, and for no other beside it.
     */
    static final String ONE_PART = "38M";

    private static final PathMatcher PART_FILE =
            FileSystems.getDefault().getPathMatcher("glob:blocks-*.gguf");

    private static final int MOST_BEGINNINGS = 5;
    private static final int CALL_SECONDS = 60;
    private static final String LOOPBACK = "127.0.0.1";
    private static final String COORDINATOR = "coordinator";

    private final Path scratch;
    private final String host;
    private final Distribution sahkar;
    private final int port;
    private final int raftPort;
    private final Map<String, Node> nodes = new ConcurrentHashMap<>();
    private final Thread lastResort = new Thread(this::killAll, "kill-test-pool");
    private final ManagedChannel channel;
    private final InferenceClient client;
    private final Map<String, String> environment = new ConcurrentHashMap<>();
    private String memory = ROOMY;
    private String model = "";
    private @Nullable Path file;
    private int parts;

    private TestPool(Path scratch, String host, Distribution sahkar) throws IOException {
        this.scratch = scratch;
        this.host = host;
        this.sahkar = sahkar;
        this.port = FreePort.pick(host);
        this.raftPort = FreePort.pick(LOOPBACK);
        this.channel = open(address());
        this.client = InferenceClient.connect(address());
        Runtime.getRuntime().addShutdownHook(lastResort);
    }

    /** A pool with a coordinator and nobody else yet. */
    static TestPool start(Path scratch) throws IOException {
        return start(scratch, LOOPBACK);
    }

    /** The same on another address of this machine. */
    static TestPool start(Path scratch, String host) throws IOException {
        return start(scratch, host, new Distribution(scratch), "--expose-without-encryption");
    }

    /** A pool whose coordinator says everything. */
    static TestPool talkative(Path scratch) throws IOException {
        return start(scratch, LOOPBACK, new Distribution(scratch), "-vv");
    }

    private static TestPool start(Path scratch, String host, Distribution sahkar, String how)
            throws IOException {
        TestPool pool = new TestPool(scratch, host, sahkar);
        try {
            pool.startCoordinator(how);
            return pool;
        } catch (RuntimeException | Error e) {
            pool.close();
            throw e;
        }
    }

    /** A pool whose {@code workers} serve a model in at least {@code stages} parts. */
    static TestPool serving(Path scratch, Path model, int workers, int stages) throws Exception {
        return serving(start(scratch), model, workers, stages);
    }

    /** The same of workers that have room for a part each: none can stand in for another. */
    static TestPool tight(Path scratch, Path model, int workers, int stages) throws Exception {
        return serving(start(scratch).withTightWorkers(), model, workers, stages);
    }

    /** The same pool, whose workers from now on have room for a part each. */
    TestPool withTightWorkers() {
        memory = ONE_PART;
        return this;
    }

    /** The same pool, whose nodes from now on lend so much, and see this in their environment. */
    TestPool withWorkers(String lent, Map<String, String> more) {
        memory = lent;
        environment.putAll(more);
        return this;
    }

    /** The same for what is measured: its JVMs are as a donor's. */
    static TestPool lasting(Path scratch, Path model, int workers, int stages) throws Exception {
        Distribution sahkar = Distribution.lasting(scratch);
        TestPool pool = start(scratch, LOOPBACK, sahkar, "--expose-without-encryption");
        return serving(pool, model, workers, stages);
    }

    private static TestPool serving(TestPool pool, Path model, int workers, int stages)
            throws Exception {
        try {
            for (int i = 1; i <= workers; i++) {
                pool.startWorker("worker-" + i);
            }
            pool.awaitPresent(workers);
            pool.publish(model, stages);
            return pool;
        } catch (Exception | Error e) {
            System.err.println(pool.logs());
            pool.close();
            throw e;
        }
    }

    /** Starts the coordinator, for the first time or again, and waits until it answers. */
    Node startCoordinator(String... more) throws IOException {
        Node node = launchCoordinator(more);
        channel.resetConnectBackoff();
        await("the coordinator").atMost(SOON).ignoreExceptions().until(() -> status() != null);
        return node;
    }

    /** Starts the coordinator and does not wait. */
    Node launchCoordinator(String... more) throws IOException {
        List<String> arguments =
                new ArrayList<>(
                        List.of(
                                "coordinator",
                                "--listen",
                                address(),
                                "--raft-listen",
                                "127.0.0.1:" + raftPort,
                                "--data",
                                scratch.resolve(COORDINATOR).toString()));
        arguments.addAll(List.of(more));
        return start(COORDINATOR, arguments);
    }

    /**
     * Begins anew, whatever was done to the pool before: so many workers with nothing on their
     * disks serve a part each, and none has room for another, or its bytes.
     */
    void crew(int workers) throws Exception {
        // A worker that a busy machine has silenced for long makes the pool cut the model anew.
        // What
        // was fetched before lies on disks then, and stands in for parts that are lost.
        for (int times = 0; times < MOST_BEGINNINGS; times++) {
            begin(workers, ONE_PART);
            awaitOnePartEach(workers);
            awaitServed();
            if (partsOnDisks() == workers) {
                return;
            }
        }
        Assertions.fail("the model was cut anew each time" + logs());
    }

    private long partsOnDisks() throws IOException {
        try (Stream<Path> files = Files.walk(scratch)) {
            return files.filter(file -> PART_FILE.matches(file.getFileName())).count();
        }
    }

    /** The same of workers that have room to hold second copies of each other's parts. */
    void roomyCrew(int workers) throws Exception {
        begin(workers, ROOMY);
        awaitTwoHolders(workers);
    }

    private void begin(int workers, String lent) throws Exception {
        for (Node node : List.copyOf(nodes.values())) {
            if (node != coordinator()) {
                node.kill();
                nodes.remove(node.id());
                Folders.delete(scratch.resolve(node.id()).resolve("worker/shards"));
            }
        }
        // What stands stays: a model that is still known would be cut as the workers before had it.
        withdraw(model);
        memory = lent;
        for (int i = 1; i <= workers; i++) {
            startWorker("worker-" + i);
        }
        awaitPresent(workers);
        publish(Objects.requireNonNull(file), parts);
    }

    /** Starts a worker, for the first time or again, and does not wait. */
    Node startWorker(String id, String... more) throws IOException {
        return start(id, workerArguments(id, more));
    }

    /** Has a worker told to leave, as from another terminal; a command of its own. */
    Node drain(String id) throws IOException {
        List<String> arguments = List.of("drain", "--data", scratch.resolve(id).toString());
        return Node.start(sahkar.command(arguments), "drain-" + id, scratch);
    }

    /** Has another process run a command that speaks with this pool; waits for nothing. */
    Node running(String... words) throws IOException {
        List<String> arguments = new ArrayList<>(List.of(words));
        arguments.addAll(List.of("--coordinator", address()));
        ProcessBuilder command = sahkar.command(arguments);
        command.environment().putAll(environment);
        return Node.start(command, words[0], scratch);
    }

    private List<String> workerArguments(String id, String... more) {
        List<String> arguments =
                new ArrayList<>(
                        List.of("worker", "--exit-with-parent", "--id", id, "--threads", "1"));
        arguments.addAll(List.of("--coordinator", address(), "--speed", "1000000000"));
        arguments.addAll(List.of("--data", scratch.resolve(id).toString()));
        arguments.addAll(List.of("--memory", memory));
        arguments.addAll(List.of(more));
        return arguments;
    }

    /**
     * Starts a worker in a network of its own.
     *
     * @param inside makes of a command the one that runs it there
     */
    Node startWorkerIn(UnaryOperator<List<String>> inside, String id, String... more)
            throws IOException {
        ProcessBuilder command = sahkar.command(workerArguments(id, more));
        command.command(inside.apply(command.command()));
        return started(Node.start(command, id, scratch));
    }

    private Node start(String id, List<String> arguments) throws IOException {
        ProcessBuilder command = sahkar.command(arguments);
        command.environment().putAll(environment);
        return started(Node.start(command, id, scratch));
    }

    private Node started(Node node) {
        String id = node.id();
        nodes.put(id, node);
        return node;
    }

    Node node(String id) {
        return Objects.requireNonNull(nodes.get(id), id);
    }

    Node coordinator() {
        return node(COORDINATOR);
    }

    /** Publishes a model and waits until it is served. */
    void publish(Path published, int stages) throws Exception {
        publish(published, stages, "");
    }

    /** The same with another chat template than its own. */
    void publish(Path published, int stages, String template) throws Exception {
        file = published;
        parts = stages;
        PublishOptions options =
                PublishOptions.local(List.of(address()))
                        .withMinStages(stages)
                        .withChatTemplate(template)
                        .withBind(new InetSocketAddress(host, 0), host);
        try (Publication publication = Publisher.publish(published, options, Progress.NONE)) {
            model = publication.modelId();
            awaitServed();
        }
    }

    /** Takes a model out of the pool, as its operator would in a pool that promises no notice. */
    void withdraw(String name) throws Exception {
        run("policy", "set", "pool.withdrawal_notice_seconds=0");
        run("models", "withdraw", name);
        await(name + " to go")
                .atMost(SOON)
                .until(() -> client.models().stream().noneMatch(known -> known.id().equals(name)));
    }

    /** Runs a command as the coordinator's operator; what it prints. */
    String run(String... command) {
        return answered(() -> asOperator(command));
    }

    /**
     * What a command says once a coordinator can answer: on a busy machine one may not, at first.
     */
    static String answered(Supplier<Inside.Run> command) {
        Inside.Run run =
                await().atMost(SOON)
                        .until(command::get, one -> one.exitCode() != ExitCode.UNREACHABLE);
        Assertions.assertEquals(0, run.exitCode(), run.err());
        return run.out();
    }

    /** The same with one that is refused; what it says. */
    String fails(String... command) {
        Inside.Run run = asOperator(command);
        Assertions.assertNotEquals(0, run.exitCode(), run.out());
        return run.out() + run.err();
    }

    private Inside.Run asOperator(String... command) {
        List<String> arguments = new ArrayList<>(List.of(command));
        arguments.addAll(List.of("--coordinator", address()));
        arguments.addAll(List.of("--data", scratch.resolve(COORDINATOR).toString()));
        return Inside.run(Map.of("HOME", scratch.toString()), arguments.toArray(String[]::new));
    }

    /** Waits until a model is served that others have published. */
    void awaitServed(String published) {
        model = published;
        awaitServed();
    }

    void awaitServed() {
        try {
            await("a served model")
                    .atMost(SOON)
                    .ignoreExceptionsMatching(e -> !(e instanceof AssertionError))
                    .until(this::served);
        } catch (ConditionTimeoutException e) {
            throw new AssertionError("not served: " + status().getModelsList() + logs(), e);
        }
    }

    private boolean served() {
        for (Node node : nodes.values()) {
            if (!node.alive()) {
                Assertions.fail(node.id() + " ended by itself:\n" + node.output());
            }
        }
        return ready();
    }

    /** Whether the model is whole now, whoever has ended. */
    boolean ready() {
        return client.models().stream()
                .filter(known -> known.id().equals(model))
                .anyMatch(ModelInfo::ready);
    }

    void awaitPresent(int workers) {
        await(workers + " workers").atMost(SOON).until(() -> present() == workers);
    }

    long present() {
        return status().getWorkersList().stream().filter(WorkerStatus::getPresent).count();
    }

    /** Ids of the workers that serve the model, in the order of their blocks, replicas included. */
    List<String> chain() {
        return Serving.chain(status());
    }

    /** Waits until so many workers serve a part each, and nobody a spare beside it any more. */
    void awaitOnePartEach(int workers) {
        await("a part for each of " + workers)
                .atMost(SOON)
                .until(() -> {
                    List<String> chain = chain();
                    return chain.size() == workers && chain.stream().distinct().count() == workers;
                });
    }

    /** Waits until the model is whole, and each of its parts with two of so many workers. */
    void awaitTwoHolders(int workers) {
        await("two holders of each part")
                .atMost(SOON)
                .until(() -> present() == workers && ready() && chain().size() == 2 * parts);
    }

    /** Waits until any worker can be lost: each block of the model is served by two. */
    void awaitSpares() {
        await("a spare for every block")
                .atMost(SOON)
                .until(() -> ready() && Serving.twice(status(), model));
    }

    /** Every shard as its worker last reported it. */
    List<ShardReport> shards() {
        return status().getWorkersList().stream()
                .map(WorkerStatus::getShardsList)
                .flatMap(Collection::stream)
                .toList();
    }

    /** Whether no shard has a session or keeps room for one. */
    boolean idle() {
        return shards().stream()
                .allMatch(shard -> shard.getSessions() == 0 && shard.getKvReserved() == 0);
    }

    PoolStatus status() {
        return PoolGrpc.newBlockingStub(channel)
                .withDeadlineAfter(CALL_SECONDS, TimeUnit.SECONDS)
                .status(PoolStatusRequest.getDefaultInstance());
    }

    String model() {
        return model;
    }

    String address() {
        return host + ":" + port;
    }

    InferenceClient client() {
        return client;
    }

    /** The coordinator's gRPC services. */
    ManagedChannel channel() {
        return channel;
    }

    Path scratch() {
        return scratch;
    }

    /** What everybody printed, for a failed test. */
    String logs() {
        StringBuilder all = new StringBuilder();
        nodes.values()
                .forEach(node ->
                        all.append("--- ").append(node.id()).append('\n').append(node.output()));
        return all.toString();
    }

    /** A channel to a gRPC server of this machine. */
    static ManagedChannel open(String address) {
        return NettyChannelBuilder.forTarget(address).usePlaintext().build();
    }

    private void killAll() {
        nodes.values()
                .forEach(node ->
                        ProcessHandle.of(node.pid()).ifPresent(ProcessHandle::destroyForcibly));
    }

    @Override
    public void close() {
        client.close();
        channel.shutdownNow();
        killAll();
        nodes.values().forEach(Node::close);
        Runtime.getRuntime().removeShutdownHook(lastResort);
    }
}
