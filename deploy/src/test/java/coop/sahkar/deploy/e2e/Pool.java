package coop.sahkar.deploy.e2e;

import static org.awaitility.Awaitility.await;

import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.ModelInfo;
import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command.AdoptPlacement;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.coordinator.state.command.WorkerRemoval;
import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.store.publish.Publication;
import coop.sahkar.model.store.publish.PublishOptions;
import coop.sahkar.model.store.publish.Publisher;
import coop.sahkar.proto.v1.ClusterGrpc;
import coop.sahkar.proto.v1.GroupRequest;
import coop.sahkar.proto.v1.LedgerGrpc;
import coop.sahkar.proto.v1.LedgerPart;
import coop.sahkar.proto.v1.LedgerRequest;
import coop.sahkar.proto.v1.PoolGrpc;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.PoolStatusRequest;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.WorkerStatus;
import coop.sahkar.testing.TestDefaults;
import io.grpc.ManagedChannel;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import org.awaitility.core.ConditionTimeoutException;
import org.junit.jupiter.api.Assertions;

/**
 * A running pool as its clients and its operator see it. {@link InProcessPool} runs the nodes in
 * this JVM, and {@link TestPool} as processes.
 */
abstract class Pool implements AutoCloseable {
    static final String LOOPBACK = "127.0.0.1";

    /** The id of the first coordinator, and the name of its folder. */
    static final String COORDINATOR = "coordinator";

    /** The bytes per second that workers claim. Measured speeds would change the placement. */
    static final long WORKER_SPEED = 1_000_000_000;

    private final Path scratch;
    private final String host;
    private final int port;
    private final ManagedChannel channel;
    private final InferenceClient client;
    private String model = "";
    private int shardCount;

    Pool(Path scratch, String host, int port) {
        this.scratch = scratch;
        this.host = host;
        this.port = port;
        this.channel = open(host + ":" + port);
        this.client = client(List.of(host + ":" + port), "");
    }

    /** Publishes a model and waits until it is served. */
    void publish(Path published, int stages) throws Exception {
        publish(published, stages, "");
    }

    /** Publishes a model with a different chat template, and waits until it is served. */
    void publish(Path published, int stages, String template) throws Exception {
        publish(published, stages, template, this::awaitServed);
    }

    /** Publishes a model that the planner never places, and waits as {@link #place} does. */
    void publish(Path published, Layout layout) throws Exception {
        publish(published, layout, "");
    }

    /** Like {@link #publish(Path, Layout)}, with a different chat template. */
    void publish(Path published, Layout layout, String template) throws Exception {
        coordinators().forEach(Coordinator::freezePlacement);
        publish(published, layout.stages(), template, () -> place(layout));
    }

    private void publish(Path published, int stages, String template, Runnable whileOffered)
            throws Exception {
        shardCount = stages;
        PublishOptions options =
                PublishOptions.local(List.of(address()), TestDefaults.TIME)
                        .withMinStages(stages)
                        .withChatTemplate(template)
                        .withBind(new InetSocketAddress(host, 0), host);
        try (Publication publication =
                Publisher.publish(published, options, ProgressListener.NONE)) {
            model = publication.modelId();
            whileOffered.run();
        }
    }

    /**
     * Stops the planner for good, assigns the model's shards, and waits until the layout's workers
     * serve exactly those. A worker keeps its assignment through a failure or a restart. Since no
     * replacement is planned, a request that finds no route does not wait for one.
     */
    void place(Layout layout) {
        coordinators().forEach(Coordinator::freezePlacement);
        ReplicatedLog log = log();
        SortedMap<String, List<AssignedShard>> wanted =
                layout.assignments(log.latest().modelsNamed(model).getFirst().manifest());
        awaitPlacement(
                layout.toString(),
                () -> adopt(log, wanted) && Serving.matches(status(), wanted) && ready());
    }

    /** Like {@link #place(Layout)}, for a model that was published earlier. */
    void place(String published, Layout layout) {
        model = published;
        place(layout);
    }

    /** Returns false while a worker has not registered, or if the planner's last proposal won. */
    private static boolean adopt(ReplicatedLog log, SortedMap<String, List<AssignedShard>> wanted) {
        PoolState state = log.state();
        long parent = state.placement().generation();
        return state.placement().assignments().equals(wanted)
                || (state.workers().keySet().containsAll(wanted.keySet())
                        && log.propose(
                                        new AdoptPlacement(
                                                new Placement(parent + 1, parent, wanted)))
                                .isEmpty());
    }

    /**
     * Waits until a worker of a fixed layout is leaving, and unassigns its shards as the planner
     * would.
     */
    void releaseLeaving(String id) {
        awaitPlacement(id + " to be leaving", () -> statusOf(id).getLeaving());
        Assertions.assertEquals(Optional.empty(), WorkerRemoval.unassign(log(), id));
    }

    private ReplicatedLog log() {
        Assertions.assertFalse(
                coordinators().isEmpty(), "a fixed layout needs TestPool.withEmbeddedCoordinator");
        return (ReplicatedLog) coordinators().getFirst().pool();
    }

    /** The coordinators that run in this JVM, in the order in which they started. */
    abstract List<Coordinator> coordinators();

    /** Withdraws a model immediately, after setting the notice period to zero. */
    void withdraw(String name) throws Exception {
        run("policy", "set", "pool.withdrawal_notice_seconds=0");
        run("models", "withdraw", name);
        await(name + " to be withdrawn")
                .until(() -> client.models().stream().noneMatch(known -> known.id().equals(name)));
    }

    /** Creates an API key, and its account if that is new. */
    String createKey(String account, String... options) {
        List<String> command = new ArrayList<>(List.of("keys", "create", "--account", account));
        command.addAll(List.of(options));
        return run(command.toArray(String[]::new)).strip();
    }

    /** Waits until the log has this release's feature level and a coordinator's address. */
    void awaitFeatures() {
        var cluster = ClusterGrpc.newBlockingStub(channel);
        await("the current feature level")
                .until(
                        () -> cluster.group(GroupRequest.getDefaultInstance()),
                        group ->
                                group.getLevel() == FeatureLevel.SUPPORTED
                                        && group.getMembersList().stream()
                                                .anyMatch(
                                                        member -> !member.getGateway().isEmpty()));
    }

    /** The current ledger, with its postings. */
    LedgerPart ledger() {
        LedgerPart.Builder all = LedgerPart.newBuilder();
        LedgerGrpc.newBlockingStub(channel)
                .withDeadlineAfter(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS)
                .read(LedgerRequest.newBuilder().setLatest(true).setPostings(true).build())
                .forEachRemaining(all::mergeFrom);
        return all.build();
    }

    /** Runs a command as the coordinator's operator, and returns its output. */
    String run(String... command) {
        return succeeded(asOperator(command));
    }

    /** The output of a command that must have succeeded. */
    static String succeeded(InProcessCli.Run run) {
        Assertions.assertEquals(0, run.exitCode(), run.err());
        return run.out();
    }

    /** Runs an operator command that must fail, and returns its output and error. */
    String fails(String... command) {
        InProcessCli.Run run = asOperator(command);
        Assertions.assertNotEquals(0, run.exitCode(), run.out());
        return run.out() + run.err();
    }

    InProcessCli.Run asOperator(String... command) {
        List<String> arguments = new ArrayList<>(List.of(command));
        arguments.addAll(List.of("--coordinator", address()));
        arguments.addAll(List.of("--data", scratch.resolve(COORDINATOR).toString()));
        return InProcessCli.run(
                Map.of("HOME", scratch.toString()), arguments.toArray(String[]::new));
    }

    /** Waits until a model that was published by other means is served. */
    void awaitServed(String published) {
        model = published;
        awaitServed();
    }

    void awaitServed() {
        try {
            await("a served model")
                    .ignoreExceptionsMatching(e -> !(e instanceof AssertionError))
                    .until(this::served);
        } catch (ConditionTimeoutException e) {
            throw new AssertionError("not served: " + status().getModelsList() + logs(), e);
        }
    }

    /** Waits until the model is served, and asserts its response to {@link Questions#steady}. */
    void assertServes(String expected) {
        awaitServed();
        Assertions.assertEquals(expected, client().complete(Questions.steady(model)).text());
    }

    private boolean served() {
        checkNodes();
        return ready();
    }

    /** Fails if a node has exited unexpectedly. */
    void checkNodes() {}

    /** The output of all nodes that have their own, for the message of a failed test. */
    String logs() {
        return "";
    }

    /** Whether the model is ready, even if nodes have exited. */
    boolean ready() {
        return client.models().stream()
                .filter(known -> known.id().equals(model))
                .anyMatch(ModelInfo::ready);
    }

    void awaitPresent(int workers) {
        awaitPlacement(workers + " workers", () -> present() == workers);
    }

    long present() {
        return status().getWorkersList().stream().filter(WorkerStatus::getPresent).count();
    }

    /** Ids of the workers that serve the model, in layer order, replicas included. */
    List<String> chain() {
        return Serving.chain(status());
    }

    /** Waits until the given number of workers serve exactly one shard each. */
    void awaitOneShardEach(int workers) {
        awaitPlacement(
                "one shard per worker; workers: " + workers,
                () -> {
                    List<String> chain = chain();
                    return chain.size() == workers && chain.stream().distinct().count() == workers;
                });
    }

    /**
     * Waits until the given number of workers are present, the model is ready, and each shard has
     * two replicas.
     */
    void awaitTwoReplicas(int workers) {
        awaitPlacement(
                "two replicas of each shard",
                () -> present() == workers && ready() && chain().size() == 2 * shardCount);
    }

    /** Waits until any worker can be lost: each layer of the model is served by two workers. */
    void awaitSpares() {
        awaitPlacement(
                "a spare for every layer", () -> ready() && Serving.isReplicated(status(), model));
    }

    /** Waits for a condition; a timeout reports the pool's status and the nodes' output. */
    void awaitPlacement(String description, Callable<Boolean> condition) {
        try {
            await(description).until(condition);
        } catch (ConditionTimeoutException e) {
            throw new AssertionError("timed out: " + description + "\n" + status() + logs(), e);
        }
    }

    /** Every shard as its worker last reported it. */
    List<ShardReport> shards() {
        return status().getWorkersList().stream()
                .map(WorkerStatus::getShardsList)
                .flatMap(Collection::stream)
                .toList();
    }

    /** Whether no shard has a session or a KV cache reservation. */
    boolean idle() {
        return shards().stream()
                .allMatch(shard -> shard.getSessions() == 0 && shard.getKvReserved() == 0);
    }

    PoolStatus status() {
        return PoolGrpc.newBlockingStub(channel)
                .withDeadlineAfter(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS)
                .status(PoolStatusRequest.getDefaultInstance());
    }

    /** The status of a worker that the pool knows. */
    WorkerStatus statusOf(String id) {
        return status().getWorkersList().stream()
                .filter(worker -> worker.getHello().getWorkerId().equals(id))
                .findFirst()
                .orElseThrow();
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

    /** A new client with an API key. */
    InferenceClient client(String key) {
        return client(List.of(address()), key);
    }

    static InferenceClient client(List<String> addresses, String key) {
        return InferenceClient.builder()
                .policy(coop.sahkar.client.routing.Policy.ONCE)
                .addresses(addresses)
                .key(key)
                .time(TestDefaults.TIME)
                .build();
    }

    /** The coordinator's gRPC services. */
    ManagedChannel channel() {
        return channel;
    }

    Path scratch() {
        return scratch;
    }

    /** A channel to a gRPC server of this machine. */
    static ManagedChannel open(String address) {
        return NettyChannelBuilder.forTarget(address).usePlaintext().build();
    }

    @Override
    public void close() {
        client.close();
        channel.shutdownNow();
    }
}
