package coop.sahkar.deploy.server.demo;

import coop.sahkar.base.datafolder.CoordinatorException;
import coop.sahkar.base.datafolder.HostKey;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.CoordinatorOptions;
import coop.sahkar.coordinator.FreePort;
import coop.sahkar.coordinator.gateway.Gateway;
import coop.sahkar.coordinator.gateway.core.GatewayException;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.deploy.cli.connect.OperatorStubs;
import coop.sahkar.deploy.server.network.LatencyProxy;
import coop.sahkar.deploy.server.network.NamespaceNetwork;
import coop.sahkar.governance.Policy;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.manifest.GgufManifest;
import coop.sahkar.model.manifest.ManifestBuilder;
import coop.sahkar.model.manifest.ModelSizes;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.model.store.publish.LocalModel;
import coop.sahkar.model.store.publish.ModelOrigin;
import coop.sahkar.model.store.publish.Publication;
import coop.sahkar.model.store.publish.PublishOptions;
import coop.sahkar.model.store.publish.Publisher;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.AccountsGrpc.AccountsBlockingStub;
import coop.sahkar.proto.v1.CreateKeyRequest;
import coop.sahkar.proto.v1.RepairStatus;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.WorkerStatus;
import io.grpc.ManagedChannel;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * A temporary pool for demos and benchmarks: a coordinator and its gateway in this process, workers
 * in child processes, and one model split across them.
 */
public final class DemoPool implements AutoCloseable {
    /**
     * The minimum memory that a worker lends beyond the model's weights; a small model needs no
     * more.
     */
    private static final long MIN_HEADROOM_BYTES = 512L << 20;

    /** Each worker has memory for its own shard and for that of a lost worker. */
    private static final int SHARDS_PER_WORKER = 2;

    private static final String LOOPBACK = "127.0.0.1";

    /** How many ports are tried, and the step between them. */
    private static final int PORT_ATTEMPTS = 5;

    private static final int PORT_STEP = 10;

    /** A second loopback address, on which the delay proxies listen. */
    public static final String DELAYED_HOST = "127.0.0.2";

    private final DemoFolder folder;
    private final Coordinator coordinator;
    private final Gateway gateway;
    private final int kvPositions;
    private final DemoPoolMonitor monitor;

    /** Gives each worker its own network namespace; null if all share this machine's network. */
    private final @Nullable NamespaceNetwork network;

    private final List<NodeProcess> workers = new ArrayList<>();
    private final List<LatencyProxy> delayProxies = new ArrayList<>();
    private @Nullable Publication publication;
    private String modelId = "";
    private boolean remoteCodecs;
    private long minWorkerBytes;
    private final List<String> workerOptions = new ArrayList<>();

    /**
     * The configuration of a demo's workers.
     *
     * @param workers the number of workers
     * @param threads compute threads per worker
     * @param drainSeconds the drain timeout
     * @param delayable whether traffic to them can be {@linkplain DemoPool#setDelay delayed}
     * @param llama the folder of the llama.cpp release to use; null for the bundled one
     */
    public record WorkerConfig(
            int workers, int threads, int drainSeconds, boolean delayable, @Nullable Path llama) {
        /** Workers without delay proxies, using the bundled llama.cpp. */
        public WorkerConfig(int workers, int threads, int drainSeconds) {
            this(workers, threads, drainSeconds, false, null);
        }

        /** Workers that exit without draining, so that the demo stops immediately. */
        public WorkerConfig(int workers, int threads) {
            this(workers, threads, 0);
        }
    }

    private DemoPool(
            DemoFolder folder,
            Coordinator coordinator,
            Gateway gateway,
            int kvPositions,
            @Nullable NamespaceNetwork network) {
        this.folder = folder;
        this.coordinator = coordinator;
        this.gateway = gateway;
        this.kvPositions = kvPositions;
        this.monitor = new DemoPoolMonitor(coordinator, this::checkWorkersAlive);
        this.network = network;
    }

    /**
     * Starts the coordinator, without workers.
     *
     * @param policy the pool's policy
     * @throws DemoException if it cannot be started
     */
    public static DemoPool start(Policy policy) {
        return start(policy, null, Time.system());
    }

    /**
     * Starts the coordinator, without workers.
     *
     * @param network gives each worker its own network namespace; null to share this machine's
     * @param time the coordinator's clock; the workers get its timeout factor
     */
    public static DemoPool start(Policy policy, @Nullable NamespaceNetwork network, Time time) {
        try {
            DemoFolder folder = DemoFolder.create(Path.of(System.getProperty("java.io.tmpdir")));
            try {
                return start(folder, policy, network, time);
            } catch (CoordinatorException | GatewayException e) {
                folder.close();
                throw new DemoException(String.valueOf(e.getMessage()), e);
            }
        } catch (IOException e) {
            throw new DemoException("Cannot create a temporary folder: " + e.getMessage() + ".", e);
        }
    }

    private static DemoPool start(
            DemoFolder folder, Policy policy, @Nullable NamespaceNetwork network, Time time) {
        Coordinator coordinator =
                Coordinator.start(
                        CoordinatorOptions.single("demo", folder.path().resolve("coordinator"))
                                .withPolicy(policy),
                        time);
        try {
            String host = network == null ? LOOPBACK : network.localAddress();
            Gateway gateway = startGateway(coordinator, host);
            coordinator.announce(host + ":" + gateway.port());
            return new DemoPool(folder, coordinator, gateway, policy.kvPositions(), network);
        } catch (GatewayException e) {
            coordinator.close();
            throw e;
        }
    }

    /**
     * Starts the gateway on the default port or one of the next few. An ephemeral port is the last
     * resort: it is known to be free only in IPv4, and many programs resolve localhost to IPv6
     * first.
     */
    private static Gateway startGateway(Coordinator coordinator, String host) {
        GatewayOptions defaults = GatewayOptions.defaults();
        int first = defaults.port();
        int last =
                AotCacheRecorder.isTrainingRun()
                        ? first
                        : first
                                + PORT_ATTEMPTS
                                        * PORT_STEP; // Well-known ports are left to interactive
        // demos.
        for (int port = first; port < last; port += PORT_STEP) {
            try {
                return Gateway.start(coordinator, defaults.withAddress(host, port));
            } catch (GatewayException _) {
                // The port is in use, perhaps by another demo.
            }
        }
        return Gateway.start(coordinator, defaults.withAddress(host, 0));
    }

    /**
     * Starts the workers, waits until all have registered, publishes the model, and waits until it
     * is served.
     *
     * @param launcher bin/sahkar of the distribution
     * @param model a GGUF file
     * @param config the workers to start
     * @param stages the minimum number of stages
     * @param step receives progress messages
     * @throws DemoException on failure or timeout
     */
    public void serve(
            Path launcher, Path model, WorkerConfig config, int stages, Consumer<String> step)
            throws InterruptedException {
        try {
            serve(launcher, LocalModel.open(model), config, stages, step);
        } catch (IOException e) {
            throw new DemoException(String.valueOf(e.getMessage()), e);
        }
    }

    /**
     * Starts the workers and serves a model from any origin.
     *
     * @param model closed together with the pool
     */
    public void serve(
            Path launcher,
            ModelOrigin model,
            WorkerConfig config,
            int stages,
            Consumer<String> step)
            throws InterruptedException {
        startWorkers(launcher, model, config, stages, step);
        publish(model, stages, step);
    }

    /**
     * The first half of {@code serve}: starts workers with enough memory for the model.
     *
     * @return the llama.cpp release that they report
     */
    public String startWorkers(
            Path launcher,
            ModelOrigin model,
            WorkerConfig config,
            int stages,
            Consumer<String> step)
            throws InterruptedException {
        try {
            GgufManifest manifest =
                    model.withSidecars(
                            new ManifestBuilder(model.model(), "demo", "").buildWithoutDigests());
            long bytes = manifest.tensorFileBytes();
            long memory = bytes + headroomBytes(ModelSizes.of(manifest).footprint(), stages);
            monitor.setModelBytes(bytes);
            step.accept("starting %d workers".formatted(config.workers()));
            for (int i = 1; i <= config.workers(); i++) {
                start(
                        prepareWorker(
                                launcher, "worker-" + i, config, Math.max(memory, minWorkerBytes)));
            }
            monitor.await(
                    "the workers to register",
                    () -> monitor.connectedWorkers() == config.workers());
            return monitor.workers().getFirst().getHello().getLibrary();
        } catch (IOException e) {
            throw new DemoException(String.valueOf(e.getMessage()), e);
        }
    }

    /** The second half of {@code serve}: publishes the model and waits until it is served. */
    public void publish(ModelOrigin model, int stages, Consumer<String> step)
            throws InterruptedException {
        try {
            long bytes = model.model().fileBytes();
            step.accept("publishing %s, %s".formatted(model.fileName(), ByteSizes.format(bytes)));
            PublishOptions options =
                    PublishOptions.local(List.of(address()), coordinator.time())
                            .withMinStages(stages)
                            .withSources(List.of(), model.requiresServing())
                            .withBind(new InetSocketAddress(host(), 0), host());
            publication = Publisher.publish(model, options, ProgressListener.NONE);
            modelId = publication.modelId();
            publication.warning().ifPresent(step);
            step.accept("workers are downloading and loading their shards");
            monitor.await("the model to be served", this::isHealthy, step);
        } catch (StoreException e) {
            throw new DemoException(String.valueOf(e.getMessage()), e);
        }
    }

    /**
     * Prevents replicas, for a pool that exits after one completion: downloading and loading them
     * would take CPU time from it.
     */
    public void freezePlacement() {
        coordinator.freezePlacement();
    }

    /** Makes workers started later encode hidden states as they would between machines. */
    public void useRemoteCodecs() {
        remoteCodecs = true;
    }

    /** Gives workers started later these options too. */
    public void addWorkerOptions(String... options) {
        workerOptions.addAll(List.of(options));
    }

    /** Returns the last lines that the first worker has printed. */
    public synchronized String workerOutput() {
        return workers.getFirst().outputTail();
    }

    /** Makes workers started later lend this much memory, or more if the model needs it. */
    public void lendAtLeast(long bytes) {
        minWorkerBytes = bytes;
    }

    /** Creates an account, and returns an API key for it. */
    public String createKey(String account) {
        CreateKeyRequest request = CreateKeyRequest.newBuilder().setAccount(account).build();
        return asOperator(accounts -> accounts.createKey(request)).getSecret();
    }

    /** Calls the accounts service with the operator's key. */
    <T> T asOperator(Function<AccountsBlockingStub, T> call) {
        ManagedChannel channel = Transport.OPEN.to(address(), PeerRule.COORDINATOR).build();
        try {
            String secret = HostKey.read(folder().resolve("coordinator")).orElse("");
            return call.apply(OperatorStubs.accounts(channel, secret));
        } finally {
            channel.shutdownNow();
        }
    }

    /** The memory that a worker lends for KV caches and buffers. */
    private long headroomBytes(ModelFootprint model, int stages) {
        Span all = new Span(0, model.blockCount());
        long kvBytes = model.cacheBytes(all, kvPositions, KvMode.LEGACY);
        int shards = Math.min(SHARDS_PER_WORKER, stages);
        long buffers =
                model.buffers().bytes(true, kvPositions)
                        + model.hostOnlyBytes(all, kvPositions, model.batchRows())
                        + model.profile().placeholderBytes();
        return Math.max(MIN_HEADROOM_BYTES, shards * (kvBytes / stages + buffers));
    }

    private NodeProcess prepareWorker(Path launcher, String id, WorkerConfig config, long memory)
            throws IOException {
        if (network != null) {
            network.addHost(id);
        }
        List<String> options =
                new ArrayList<>(config.delayable() ? delayProxyOptions() : List.of());
        if (remoteCodecs) {
            options.addAll(NodeProcess.FAST_LINK_CODECS);
        } else if (config.delayable()) {
            options.addAll(NodeProcess.REMOTE_CODECS);
        }
        options.addAll(workerOptions);
        options.add("--timeout-factor=" + coordinator.time().timeoutFactor());
        return NodeProcess.worker(
                launcher, id, config, address(), memory, folder.path(), network, options);
    }

    /** Opens a delay proxy and returns the worker options that route peers through it. */
    private List<String> delayProxyOptions() throws IOException {
        InetAddress loopback = InetAddress.getLoopbackAddress();
        int port = FreePort.pick();
        delayProxies.add(LatencyProxy.open(DELAYED_HOST, new InetSocketAddress(loopback, port)));
        return List.of("--listen", LOOPBACK + ":" + port, "--advertise", DELAYED_HOST);
    }

    /**
     * Sets the one-way delay, in both directions, of traffic to the workers from each other and
     * from this process. Applies only to {@linkplain WorkerConfig#delayable delayable} workers.
     */
    public void setDelay(long millis) {
        delayProxies.forEach(proxy -> proxy.setDelayMillis(millis));
    }

    /** The bytes that have passed the delay proxies. */
    public long delayedBytes() {
        return delayProxies.stream().mapToLong(LatencyProxy::bytes).sum();
    }

    private synchronized void start(NodeProcess worker) throws IOException {
        worker.start();
        workers.add(worker);
    }

    /**
     * Kills a worker with SIGKILL, like a power cut.
     *
     * @param id a worker of this demo
     */
    public synchronized void kill(String id) {
        worker(id).kill();
    }

    /** Sends SIGTERM, so that the worker drains as on Ctrl-C. */
    public void terminate(String id) {
        signal(id, "TERM");
    }

    /** Waits until a worker's process has exited. */
    public void awaitExit(String id) throws InterruptedException {
        monitor.await(id + " to leave", () -> !isAlive(id));
    }

    private synchronized boolean isAlive(String id) {
        return worker(id).isAlive();
    }

    /**
     * Restarts a killed worker and waits until the pool is healthy.
     *
     * @throws DemoException on failure or timeout
     */
    public void restart(String id) throws InterruptedException {
        try {
            synchronized (this) {
                worker(id).start();
            }
        } catch (IOException e) {
            throw new DemoException("%s cannot be restarted: %s.".formatted(id, e.getMessage()), e);
        }
        monitor.await(id + " to serve again", this::isHealthy);
    }

    /** Suspends a worker with SIGSTOP; its connections stay open. */
    public void pause(String id) {
        signal(id, "STOP");
    }

    /** Resumes a suspended worker and waits until the pool is healthy. */
    public void resume(String id) throws InterruptedException {
        signal(id, "CONT");
        monitor.await(id + " to serve again", this::isHealthy);
    }

    /**
     * Drops all traffic from one worker to another, in that direction only. Requires network
     * namespaces.
     */
    public void dropTraffic(String from, String to) {
        try {
            requireNetwork().drop(from, to);
        } catch (IOException e) {
            throw new DemoException("The network cannot be cut: " + e.getMessage() + ".", e);
        }
    }

    /** Restores all traffic and waits until the pool is healthy. */
    public void healNetwork() throws InterruptedException {
        try {
            requireNetwork().heal();
        } catch (IOException e) {
            throw new DemoException("The network cannot be restored: " + e.getMessage() + ".", e);
        }
        monitor.await("the network to recover", this::isHealthy);
    }

    private NamespaceNetwork requireNetwork() {
        if (network == null) {
            throw new IllegalStateException("the workers share one machine");
        }
        return network;
    }

    private synchronized void signal(String id, String name) {
        try {
            worker(id).signal(name);
        } catch (IOException e) {
            throw new DemoException("Cannot send the signal: " + e.getMessage() + ".", e);
        }
    }

    /**
     * Waits until every worker is reachable and serves one shard, and every shard has at least two
     * replicas.
     */
    public void awaitReplicas() throws InterruptedException {
        monitor.await("a replica of every shard", () -> isHealthy() && monitor.isReplicated());
    }

    /** Waits until the planner has added its standby replicas, and the workers serve them. */
    public void awaitStablePlacement() throws InterruptedException {
        monitor.awaitStable("the placement to settle", this::isHealthy);
    }

    /** Waits until every connected worker has sent a fresh report without sessions. */
    public void awaitIdle() throws InterruptedException {
        monitor.awaitIdle();
    }

    private NodeProcess worker(String id) {
        return workers.stream()
                .filter(worker -> worker.id().equals(id))
                .findFirst()
                .orElseThrow(() -> new DemoException(id + " is not a worker of this demo."));
    }

    /**
     * True if the model is served and every worker is connected and serves all its assigned shards.
     */
    private boolean isHealthy() {
        return monitor.isHealthy(modelId);
    }

    /** The coordinator's address as host:port. */
    public String address() {
        return host() + ":" + gateway.port();
    }

    private String host() {
        return network == null ? LOOPBACK : network.localAddress();
    }

    /** Creates a client for this pool, with the pool's timeout factor. */
    public InferenceClient client() {
        return InferenceClient.builder()
                .policy(coop.sahkar.client.routing.Policy.ONCE)
                .addresses(List.of(address()))
                .time(coordinator.time())
                .build();
    }

    public Time time() {
        return coordinator.time();
    }

    /** The gateway's URL. */
    public String url() {
        return gateway.url();
    }

    /** The published model's id. */
    public String modelId() {
        return modelId;
    }

    /** Draws the route of workers as ASCII art. */
    public String routeDiagram() {
        List<RouteDiagram.Box> boxes = new ArrayList<>();
        for (WorkerStatus worker : workers()) {
            String id = worker.getHello().getWorkerId();
            for (ShardReport shard : worker.getShardsList()) {
                if (DemoPoolMonitor.isServing(shard)) {
                    Span span = new Span(shard.getSpan().getFirst(), shard.getSpan().getEnd());
                    boxes.add(new RouteDiagram.Box(id, pid(id), span));
                }
            }
        }
        boxes.sort(Comparator.comparing(RouteDiagram.Box::span));
        return RouteDiagram.draw(boxes);
    }

    /** A temporary folder for models and other files, deleted with the pool. */
    public Path folder() {
        return folder.path();
    }

    /** The last reported status of every worker. */
    public List<WorkerStatus> workers() {
        return monitor.workers();
    }

    /** The most recent route repairs, newest first. */
    public List<RepairStatus> repairs() {
        return coordinator.status().getRepairs().getLastList();
    }

    /** The process id of a worker of this demo; 0 for any other. */
    public synchronized long pid(String id) {
        return workers.stream()
                .filter(worker -> worker.id().equals(id))
                .mapToLong(NodeProcess::pid)
                .findFirst()
                .orElse(0);
    }

    private synchronized void checkWorkersAlive() {
        for (NodeProcess worker : workers) {
            if (!worker.isAlive()) {
                throw new DemoException(
                        "%s exited unexpectedly. Its output:\n%s"
                                .formatted(worker.id(), worker.outputTail()));
            }
        }
    }

    @Override
    public void close() {
        synchronized (this) {
            workers.forEach(NodeProcess::requestStop);
            workers.forEach(NodeProcess::close);
        }
        if (publication != null) {
            publication.close();
        }
        gateway.close();
        coordinator.close();
        delayProxies.forEach(LatencyProxy::close);
        folder.close();
    }
}
