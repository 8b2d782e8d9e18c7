package coop.sahkar.deploy.lab.faults;

import coop.sahkar.base.datafolder.HostKey;
import coop.sahkar.coordinator.FreePort;
import coop.sahkar.deploy.server.demo.DemoException;
import coop.sahkar.deploy.server.demo.DemoFolder;
import coop.sahkar.deploy.server.demo.DemoPool;
import coop.sahkar.deploy.server.demo.NodeProcess;
import coop.sahkar.deploy.server.network.NamespaceNetwork;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.model.store.publish.Publication;
import coop.sahkar.model.store.publish.PublishOptions;
import coop.sahkar.model.store.publish.Publisher;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.AccountsGrpc;
import coop.sahkar.proto.v1.AccountsGrpc.AccountsBlockingStub;
import coop.sahkar.proto.v1.ClusterGrpc;
import coop.sahkar.proto.v1.GroupReply;
import coop.sahkar.proto.v1.GroupRequest;
import coop.sahkar.proto.v1.LedgerGrpc;
import coop.sahkar.proto.v1.LedgerGrpc.LedgerBlockingStub;
import coop.sahkar.proto.v1.ListModelsReply;
import coop.sahkar.proto.v1.ListModelsRequest;
import coop.sahkar.proto.v1.ModelStatus;
import coop.sahkar.proto.v1.ModelsGrpc;
import coop.sahkar.proto.v1.PoolGrpc;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.PoolStatusRequest;
import coop.sahkar.proto.v1.RemoveRequest;
import coop.sahkar.proto.v1.WorkerStatus;
import io.grpc.Channel;
import io.grpc.ClientInterceptor;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.StatusRuntimeException;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.stub.MetadataUtils;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * A test pool whose coordinators also run as child processes, started as a user would, so that they
 * can be killed. Thread-safe.
 */
public final class ClusterPool implements AutoCloseable {
    private static final Metadata.Key<String> AUTHORIZATION =
            Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER);

    private static final String LOOPBACK = "127.0.0.1";
    private static final long KV_BYTES = 512L << 20;
    private static final int START_SECONDS = 600;
    private static final int POLL_MILLIS = 20;
    private static final int CALL_TIMEOUT_MILLIS = 2_000;
    private static final int MEMBERSHIP_TIMEOUT_SECONDS = 60;

    /** In separate network namespaces, all coordinators can use the same ports. */
    private static final int GATEWAY_PORT = 7311;

    private static final int RAFT_PORT = 7312;

    private final Path launcher;
    private final DemoFolder folder;
    private final @Nullable NamespaceNetwork network;
    private final Map<String, Member> members = new LinkedHashMap<>(); // guarded by itself
    private final List<NodeProcess> workers = new ArrayList<>();
    private @Nullable Publication publication;
    private String modelId = "";
    private int blockCount;

    /** A coordinator, running or not. */
    private static final class Member {
        final String gateway;
        final ManagedChannel channel;
        NodeProcess process;

        Member(String gateway, NodeProcess process) {
            this.gateway = gateway;
            this.process = process;
            this.channel = NettyChannelBuilder.forTarget(gateway).usePlaintext().build();
        }
    }

    private ClusterPool(Path launcher, DemoFolder folder, @Nullable NamespaceNetwork network) {
        this.launcher = launcher;
        this.folder = folder;
        this.network = network;
    }

    /**
     * Starts the first coordinator, c1.
     *
     * @param launcher bin/sahkar of the distribution
     * @throws DemoException if it cannot be started
     */
    public static ClusterPool start(Path launcher) throws InterruptedException {
        return start(launcher, null);
    }

    /**
     * Starts the first coordinator, c1.
     *
     * @param launcher bin/sahkar of the distribution
     * @param network gives each coordinator its own network namespace; null to share this machine's
     * @throws DemoException if it cannot be started
     */
    public static ClusterPool start(Path launcher, @Nullable NamespaceNetwork network)
            throws InterruptedException {
        DemoFolder folder;
        try {
            folder = DemoFolder.create(Path.of(System.getProperty("java.io.tmpdir")));
        } catch (IOException e) {
            throw new DemoException("Cannot create a temporary folder: " + e.getMessage() + ".", e);
        }
        ClusterPool pool = new ClusterPool(launcher, folder, network);
        try {
            pool.add("c1");
            return pool;
        } catch (DemoException | InterruptedException e) {
            pool.close();
            throw e;
        }
    }

    /** Starts another coordinator and waits until it has joined and serves. */
    public void add(String id) throws InterruptedException {
        String seedAddress = gateways().isEmpty() ? "" : gateways().getFirst();
        String gateway = allocateGatewayAddress(id);
        Member member = new Member(gateway, process(id, gateway, seedAddress));
        start(member.process);
        synchronized (members) {
            members.put(id, member);
        }
        awaitServing(id);
    }

    private String allocateGatewayAddress(String id) {
        if (network == null) {
            return LOOPBACK + ":" + freePort();
        }
        try {
            network.addHost(id);
            return network.address(id) + ":" + GATEWAY_PORT;
        } catch (IOException e) {
            throw new DemoException(
                    "Cannot create a network namespace for %s: %s.".formatted(id, e.getMessage()),
                    e);
        }
    }

    /** Removes a coordinator from the group and waits until its process has exited. */
    public void remove(String id) throws InterruptedException {
        Member removed = member(id);
        String other =
                ids().stream().filter(candidate -> !candidate.equals(id)).findFirst().orElseThrow();
        try {
            ClusterGrpc.newBlockingStub(member(other).channel)
                    .withDeadlineAfter(MEMBERSHIP_TIMEOUT_SECONDS, TimeUnit.SECONDS)
                    .remove(RemoveRequest.newBuilder().setId(id).build());
        } catch (StatusRuntimeException e) {
            throw new DemoException("%s cannot be removed: %s".formatted(id, e.getStatus()), e);
        }
        await(id + " to exit", () -> !removed.process.isAlive());
        synchronized (members) {
            members.remove(id);
        }
        removed.channel.shutdownNow();
    }

    /** Kills a coordinator with SIGKILL. */
    public void kill(String id) {
        member(id).process.kill();
    }

    /** Restarts a killed coordinator from its data folder alone, and waits until it serves. */
    public void restart(String id) throws InterruptedException {
        Member member = member(id);
        member.process = process(id, member.gateway, "");
        start(member.process);
        member.channel.resetConnectBackoff();
        awaitServing(id);
    }

    private NodeProcess process(String id, String gateway, String join) {
        try {
            String raft = network == null ? LOOPBACK + ":0" : network.address(id) + ":" + RAFT_PORT;
            return NodeProcess.coordinator(
                    launcher, id, gateway, raft, join, folder.path(), network);
        } catch (IOException e) {
            throw new DemoException("%s cannot be started: %s.".formatted(id, e.getMessage()), e);
        }
    }

    private static void start(NodeProcess process) {
        try {
            process.start();
        } catch (IOException e) {
            throw new DemoException(
                    "%s cannot be started: %s.".formatted(process.id(), e.getMessage()), e);
        }
    }

    private void awaitServing(String id) throws InterruptedException {
        Member member = member(id);
        await(
                id + " to serve",
                () -> {
                    if (!member.process.isAlive()) {
                        throw new DemoException(
                                "%s exited unexpectedly. Its output:\n%s"
                                        .formatted(id, member.process.outputTail()));
                    }
                    member.channel.resetConnectBackoff();
                    return group(id).filter(g -> !g.getLeaderId().isEmpty()).isPresent();
                });
    }

    /**
     * Starts workers, publishes a model, and waits until it is served.
     *
     * @param count the number of workers
     * @param stages the minimum number of stages
     */
    public void serve(Path model, int count, int stages) throws InterruptedException {
        try {
            long memory = Files.size(model) + KV_BYTES;
            String coordinators = String.join(",", gateways());
            for (int i = 1; i <= count; i++) {
                NodeProcess worker =
                        NodeProcess.worker(
                                launcher,
                                "worker-" + i,
                                new DemoPool.WorkerConfig(count, 1),
                                coordinators,
                                memory,
                                folder.path(),
                                null,
                                NodeProcess.FAST_LINK_CODECS);
                worker.start();
                workers.add(worker);
            }
            await("the workers to register", () -> minConnectedWorkers() >= count);
            publication =
                    Publisher.publish(
                            model,
                            PublishOptions.local(gateways(), Time.system()).withMinStages(stages),
                            ProgressListener.NONE);
            modelId = publication.modelId();
            await("the model to be served", () -> ids().stream().allMatch(this::isModelReady));
        } catch (IOException | StoreException e) {
            throw new DemoException(String.valueOf(e.getMessage()), e);
        }
    }

    /** The smallest number of connected workers that any coordinator reports. */
    private long minConnectedWorkers() {
        return ids().stream()
                .mapToLong(id ->
                        status(id).stream()
                                .flatMap(status -> status.getWorkersList().stream())
                                .filter(WorkerStatus::getPresent)
                                .count())
                .min()
                .orElse(0);
    }

    private boolean isModelReady(String id) {
        try {
            ListModelsReply models =
                    ModelsGrpc.newBlockingStub(member(id).channel)
                            .withDeadlineAfter(CALL_TIMEOUT_MILLIS, TimeUnit.MILLISECONDS)
                            .list(ListModelsRequest.getDefaultInstance());
            Optional<ModelStatus> model =
                    models.getModelsList().stream()
                            .filter(status -> status.getModelId().equals(modelId))
                            .findFirst();
            model.ifPresent(status -> blockCount = status.getBlockCount());
            return model.map(ModelStatus::getReady).orElse(false);
        } catch (StatusRuntimeException e) {
            return false;
        }
    }

    /** The Raft group as one coordinator sees it; empty if it does not respond. */
    public Optional<GroupReply> group(String id) {
        try {
            return Optional.of(
                    ClusterGrpc.newBlockingStub(member(id).channel)
                            .withDeadlineAfter(CALL_TIMEOUT_MILLIS, TimeUnit.MILLISECONDS)
                            .group(GroupRequest.getDefaultInstance()));
        } catch (StatusRuntimeException e) {
            return Optional.empty();
        }
    }

    /** The pool status as one coordinator sees it; empty if it does not respond. */
    public Optional<PoolStatus> status(String id) {
        try {
            return Optional.of(
                    PoolGrpc.newBlockingStub(member(id).channel)
                            .withDeadlineAfter(CALL_TIMEOUT_MILLIS, TimeUnit.MILLISECONDS)
                            .status(PoolStatusRequest.getDefaultInstance()));
        } catch (StatusRuntimeException e) {
            return Optional.empty();
        }
    }

    /** The leader according to the first coordinator that knows one; empty if none does. */
    public String leader() {
        for (String id : ids()) {
            Optional<GroupReply> group = group(id);
            if (group.isPresent() && !group.get().getLeaderId().isEmpty()) {
                return group.get().getLeaderId();
            }
        }
        return "";
    }

    /** The coordinators' ids. */
    public List<String> ids() {
        synchronized (members) {
            return List.copyOf(members.keySet());
        }
    }

    /** The gateway addresses as host:port. */
    public List<String> gateways() {
        synchronized (members) {
            return members.values().stream().map(member -> member.gateway).toList();
        }
    }

    /** A stub for a coordinator's accounts and policy, authenticated with its operator key. */
    public AccountsBlockingStub accounts(String id) {
        return AccountsGrpc.newBlockingStub(channel(id)).withInterceptors(asOperator(id));
    }

    /** A stub for a coordinator's ledger; only an operator gets the credits of the current day. */
    public LedgerBlockingStub ledger(String id) {
        return LedgerGrpc.newBlockingStub(channel(id)).withInterceptors(asOperator(id));
    }

    private ClientInterceptor asOperator(String id) {
        String key =
                HostKey.read(folder.path().resolve(id).resolve("coordinator"))
                        .orElseThrow(() ->
                                new DemoException(
                                        "%s has no operator key in its data folder."
                                                .formatted(id)));
        Metadata headers = new Metadata();
        headers.put(AUTHORIZATION, "Bearer " + key);
        return MetadataUtils.newAttachHeadersInterceptor(headers);
    }

    /** A coordinator's gateway address as {@code host:port}. */
    public String gateway(String id) {
        return member(id).gateway;
    }

    /** Resets the connection backoff, so that failed channels reconnect immediately. */
    public void reconnect() {
        ids().forEach(id -> member(id).channel.resetConnectBackoff());
    }

    public Channel channel(String id) {
        return member(id).channel;
    }

    /** The published model's id. */
    public String modelId() {
        return modelId;
    }

    /** The number of layers of the published model. */
    public int blockCount() {
        return blockCount;
    }

    private Member member(String id) {
        synchronized (members) {
            Member member = members.get(id);
            if (member == null) {
                throw new DemoException(id + " is not a coordinator of this pool.");
            }
            return member;
        }
    }

    private static int freePort() {
        try {
            return FreePort.pick();
        } catch (IOException e) {
            throw new DemoException("No port is free.", e);
        }
    }

    private static void await(String description, BooleanSupplier condition)
            throws InterruptedException {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(START_SECONDS);
        while (!condition.getAsBoolean()) {
            if (System.nanoTime() > deadline) {
                throw new DemoException(
                        "Waiting for %s took more than %d seconds."
                                .formatted(description, START_SECONDS));
            }
            TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
        }
    }

    @Override
    public void close() {
        synchronized (members) {
            workers.forEach(NodeProcess::requestStop);
            members.values().forEach(member -> member.process.requestStop());
            workers.forEach(NodeProcess::close);
            members.values().forEach(member -> member.process.close());
            members.values().forEach(member -> member.channel.shutdownNow());
        }
        if (publication != null) {
            publication.close();
        }
        folder.close();
    }
}
