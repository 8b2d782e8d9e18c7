package coop.sahkar.deploy.demo;

import coop.sahkar.client.InferenceClient;
import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.CoordinatorException;
import coop.sahkar.coordinator.CoordinatorOptions;
import coop.sahkar.coordinator.FreePort;
import coop.sahkar.coordinator.gateway.Gateway;
import coop.sahkar.coordinator.gateway.GatewayException;
import coop.sahkar.coordinator.gateway.GatewayOptions;
import coop.sahkar.deploy.network.LatencyProxy;
import coop.sahkar.deploy.network.NamespaceNetwork;
import coop.sahkar.deploy.terminal.HumanFormat;
import coop.sahkar.governance.Policy;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.RepairStatus;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.WorkerStatus;
import coop.sahkar.worker.gguf.ModelSizes;
import coop.sahkar.worker.gguf.ProgressListener;
import coop.sahkar.worker.store.LocalModel;
import coop.sahkar.worker.store.ModelOrigin;
import coop.sahkar.worker.store.Publication;
import coop.sahkar.worker.store.PublishOptions;
import coop.sahkar.worker.store.Publisher;
import coop.sahkar.worker.store.StoreException;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * A pool that lives as long as the demo: a coordinator and its gateway in this process, workers in
 * processes of their own, and one model cut into a part for each.
 */
public final class DemoPool implements AutoCloseable {
    /**
     * What a worker lends beyond the model's weights, at least; a small model has use for no more.
     */
    private static final long LEAST_ROOM_BYTES = 512L << 20;

    /** A worker has room for its own part and for one whose holder is lost. */
    private static final int PARTS = 2;

    private static final String LOOPBACK = "127.0.0.1";

    /** How many ports are tried, and how far they lie from each other. */
    private static final int PORTS = 5;

    private static final int PORTS_APART = 10;

    /** This machine, too, but what is sent there goes the long way. */
    private static final String FAR = "127.0.0.2";

    private final DemoFolder folder;
    private final Coordinator coordinator;
    private final Gateway gateway;
    private final int kvPositions;
    private final DemoPoolMonitor watch;

    /** Machines of their own for the workers; null when all share this one. */
    private final @Nullable NamespaceNetwork internet;

    private final List<NodeProcess> workers = new ArrayList<>();
    private final List<LatencyProxy> ways = new ArrayList<>();
    private @Nullable Publication publication;
    private String modelId = "";
    private boolean remoteCodecs;

    /**
     * The workers of a demo.
     *
     * @param workers how many
     * @param threads that each computes with
     * @param drainSeconds how long one that is told to leave may wait for its answers
     * @param far whether what is sent to them may be {@linkplain DemoPool#delay delayed}
     * @param llama folder of the llama.cpp release that they compute with; null: the bundled one
     */
    public record WorkerConfig(
            int workers, int threads, int drainSeconds, boolean far, @Nullable Path llama) {
        /** Workers close to each other. */
        public WorkerConfig(int workers, int threads, int drainSeconds) {
            this(workers, threads, drainSeconds, false, null);
        }

        /** Workers that leave at once: who ends the demo waits for nobody. */
        public WorkerConfig(int workers, int threads) {
            this(workers, threads, 0);
        }
    }

    private DemoPool(
            DemoFolder folder,
            Coordinator coordinator,
            Gateway gateway,
            int kvPositions,
            @Nullable NamespaceNetwork internet) {
        this.folder = folder;
        this.coordinator = coordinator;
        this.gateway = gateway;
        this.kvPositions = kvPositions;
        this.watch = new DemoPoolMonitor(coordinator, this::firstDead);
        this.internet = internet;
    }

    /**
     * Starts the coordinator; nobody works for it yet.
     *
     * @param policy of the pool
     * @throws DemoException in a sentence, if it cannot be started
     */
    public static DemoPool start(Policy policy) {
        return start(policy, null, Time.system());
    }

    /**
     * The same.
     *
     * @param internet gives each worker a machine of its own; null: all share this one
     * @param time the coordinator's clock; the workers get its timeout factor
     */
    public static DemoPool start(Policy policy, @Nullable NamespaceNetwork internet, Time time) {
        try {
            DemoFolder folder = DemoFolder.make(Path.of(System.getProperty("java.io.tmpdir")));
            try {
                return start(folder, policy, internet, time);
            } catch (CoordinatorException | GatewayException e) {
                folder.close();
                throw new DemoException(String.valueOf(e.getMessage()), e);
            }
        } catch (IOException e) {
            throw new DemoException("No temporary folder can be made: " + e.getMessage() + ".", e);
        }
    }

    private static DemoPool start(
            DemoFolder folder, Policy policy, @Nullable NamespaceNetwork internet, Time time) {
        Coordinator coordinator =
                Coordinator.start(
                        CoordinatorOptions.single("demo", folder.path().resolve("coordinator"))
                                .withPolicy(policy),
                        time);
        try {
            String host = internet == null ? LOOPBACK : internet.here();
            Gateway gateway = gateway(coordinator, host);
            coordinator.announce(host + ":" + gateway.port());
            return new DemoPool(folder, coordinator, gateway, policy.kvPositions(), internet);
        } catch (GatewayException e) {
            coordinator.close();
            throw e;
        }
    }

    /**
     * At the default port or, where that is taken, at one of the next: a port of the system's
     * choice is free in IPv4 alone, and many programs look for localhost in IPv6 first.
     */
    private static Gateway gateway(Coordinator coordinator, String host) {
        GatewayOptions usual = GatewayOptions.defaults();
        int first = usual.port();
        int last = AotCacheRecorder.records() ? first : first + PORTS * PORTS_APART; // for people
        for (int port = first; port < last; port += PORTS_APART) {
            try {
                return Gateway.start(coordinator, usual.at(host, port));
            } catch (GatewayException _) {
                // It is taken, perhaps by another demo.
            }
        }
        return Gateway.start(coordinator, usual.at(host, 0));
    }

    /**
     * Starts workers, waits until all have reported, publishes the model, and waits until it is
     * served.
     *
     * @param launcher bin/sahkar of the distribution
     * @param model a GGUF file
     * @param crew the workers to start
     * @param stages how many parts the model is cut into at least
     * @param step is told what is done next
     * @throws DemoException in a sentence, if that fails or takes too long
     */
    public void serve(
            Path launcher, Path model, WorkerConfig crew, int stages, Consumer<String> step)
            throws InterruptedException {
        try {
            serve(launcher, LocalModel.open(model), crew, stages, step);
        } catch (IOException e) {
            throw new DemoException(String.valueOf(e.getMessage()), e);
        }
    }

    /**
     * The same with a model from elsewhere.
     *
     * @param model is closed with the pool
     */
    public void serve(
            Path launcher, ModelOrigin model, WorkerConfig crew, int stages, Consumer<String> step)
            throws InterruptedException {
        startWorkers(launcher, model, crew, stages, step);
        publish(model, stages, step);
    }

    /**
     * The first half of {@code serve}: starts workers with enough memory for the model.
     *
     * @return the llama.cpp release that they report
     */
    public String startWorkers(
            Path launcher, ModelOrigin model, WorkerConfig crew, int stages, Consumer<String> step)
            throws InterruptedException {
        try {
            long bytes = model.model().fileBytes();
            long memory = bytes + roomBytes(ModelSizes.of(model.model()), stages);
            watch.expect(bytes);
            step.accept("starting %d workers".formatted(crew.workers()));
            for (int i = 1; i <= crew.workers(); i++) {
                start(prepared(launcher, "worker-" + i, crew, memory));
            }
            watch.await("the workers to report", () -> watch.present() == crew.workers());
            return watch.workers().getFirst().getHello().getLibrary();
        } catch (IOException e) {
            throw new DemoException(String.valueOf(e.getMessage()), e);
        }
    }

    /** The second half: publishes the model and waits until it is served. */
    public void publish(ModelOrigin model, int stages, Consumer<String> step)
            throws InterruptedException {
        try {
            long bytes = model.model().fileBytes();
            step.accept("publishing %s, %s".formatted(model.fileName(), HumanFormat.bytes(bytes)));
            PublishOptions options =
                    PublishOptions.local(List.of(address()), coordinator.time())
                            .withMinStages(stages)
                            .withSources(List.of(), model.needed())
                            .withBind(new InetSocketAddress(host(), 0), host());
            publication = Publisher.publish(model, options, ProgressListener.NONE);
            modelId = publication.modelId();
            publication.warning().ifPresent(step);
            step.accept("workers fetch and load their parts");
            watch.await("the model to be served", this::whole, step);
        } catch (StoreException e) {
            throw new DemoException(String.valueOf(e.getMessage()), e);
        }
    }

    /**
     * For a pool that ends with its first answer: no second holders are made. Fetching and loading
     * them would take the processors from that answer.
     */
    public void freezePlacement() {
        coordinator.freezePlacement();
    }

    /** Makes workers that start from now on encode hidden states as separate machines do. */
    public void useRemoteCodecs() {
        remoteCodecs = true;
    }

    /** What a worker lends for KV and buffers. */
    private long roomBytes(ModelSizes sizes, int stages) {
        int blocks = sizes.blockBytes().size();
        long kvBytes = sizes.kvBytesPerPosition(new Span(0, blocks)) * kvPositions;
        int parts = Math.min(PARTS, stages);
        long buffers = sizes.buffers().bytes(true, kvPositions);
        return Math.max(LEAST_ROOM_BYTES, parts * (kvBytes / stages + buffers));
    }

    private NodeProcess prepared(Path launcher, String id, WorkerConfig crew, long memory)
            throws IOException {
        if (internet != null) {
            internet.join(id);
        }
        List<String> options = new ArrayList<>(crew.far() ? far() : List.of());
        if (crew.far() || remoteCodecs) {
            options.addAll(NodeProcess.REMOTE_CODECS);
        }
        options.add("--timeout-factor=" + coordinator.time().timeoutFactor());
        return NodeProcess.prepare(
                launcher, id, crew, address(), memory, folder.path(), internet, options);
    }

    /** Options of a worker that others reach by the long way. */
    private List<String> far() throws IOException {
        InetAddress here = InetAddress.getLoopbackAddress();
        int port = FreePort.pick();
        ways.add(LatencyProxy.open(FAR, new InetSocketAddress(here, port)));
        return List.of("--listen", LOOPBACK + ":" + port, "--advertise", FAR);
    }

    /**
     * From now on what one worker sends to another, or this process to a worker, takes so long, and
     * so does what comes back. Only for workers that are {@linkplain WorkerConfig#far far}.
     */
    public void delay(long millis) {
        ways.forEach(way -> way.takes(millis));
    }

    private synchronized void start(NodeProcess worker) throws IOException {
        worker.start();
        workers.add(worker);
    }

    /**
     * Kills a worker without warning, as a power cut would.
     *
     * @param id of a worker of this demo
     */
    public synchronized void kill(String id) {
        worker(id).kill();
    }

    /** Tells a worker to leave, as Ctrl-C does. */
    public void dismiss(String id) {
        signal(id, "TERM");
    }

    /** Waits until a worker's process has ended. */
    public void awaitGone(String id) throws InterruptedException {
        watch.await(id + " to leave", () -> !alive(id));
    }

    private synchronized boolean alive(String id) {
        return worker(id).alive();
    }

    /**
     * Starts a killed worker again and waits until every worker serves all that it should.
     *
     * @throws DemoException in a sentence, if that fails or takes too long
     */
    public void revive(String id) throws InterruptedException {
        try {
            synchronized (this) {
                worker(id).start();
            }
        } catch (IOException e) {
            throw new DemoException(
                    "%s cannot be started again: %s.".formatted(id, e.getMessage()), e);
        }
        watch.await(id + " to serve again", this::whole);
    }

    /** Stops a worker's process; it keeps its connections. */
    public void pause(String id) {
        signal(id, "STOP");
    }

    /** Lets a stopped worker go on, and waits until every worker serves all that it should. */
    public void resume(String id) throws InterruptedException {
        signal(id, "CONT");
        watch.await(id + " to serve again", this::whole);
    }

    /**
     * From now on what one worker sends to another is lost; the way back stays. Only where each has
     * a machine of its own.
     */
    public void cut(String from, String to) {
        try {
            network().drop(from, to);
        } catch (IOException e) {
            throw new DemoException("The network cannot be cut: " + e.getMessage() + ".", e);
        }
    }

    /** Lets everything through again, and waits until every worker serves all that it should. */
    public void mend() throws InterruptedException {
        try {
            network().heal();
        } catch (IOException e) {
            throw new DemoException("The network cannot be mended: " + e.getMessage() + ".", e);
        }
        watch.await("the network to be whole", this::whole);
    }

    private NamespaceNetwork network() {
        if (internet == null) {
            throw new IllegalStateException("the workers share one machine");
        }
        return internet;
    }

    private synchronized void signal(String id, String name) {
        try {
            worker(id).signal(name);
        } catch (IOException e) {
            throw new DemoException("No signal can be sent: " + e.getMessage() + ".", e);
        }
    }

    /** Waits until every worker serves one part and can be reached, and each has two holders. */
    public void awaitSpares() throws InterruptedException {
        watch.await("a second holder for every part", () -> whole() && watch.spared());
    }

    /** Waits until every worker that is here has reported anew, and that it has no session. */
    public void awaitIdle() throws InterruptedException {
        watch.awaitIdle();
    }

    private NodeProcess worker(String id) {
        return workers.stream()
                .filter(worker -> worker.id().equals(id))
                .findFirst()
                .orElseThrow(() -> new DemoException(id + " is no worker of this demo."));
    }

    /** Whether the model is served, every worker is here, and each serves all that it should. */
    private boolean whole() {
        return watch.whole(modelId);
    }

    /** Where the coordinator listens, host:port. */
    public String address() {
        return host() + ":" + gateway.port();
    }

    private String host() {
        return internet == null ? LOOPBACK : internet.here();
    }

    /** A new client of this pool, with the pool's timeout factor. */
    public InferenceClient client() {
        return InferenceClient.builder()
                .addresses(List.of(address()))
                .time(coordinator.time())
                .build();
    }

    Time time() {
        return coordinator.time();
    }

    /** Where the gateway listens. */
    public String url() {
        return gateway.url();
    }

    /** The published model's id. */
    public String modelId() {
        return modelId;
    }

    /** The chain of workers as a picture. */
    public String picture() {
        List<RouteDiagram.Box> chain = new ArrayList<>();
        for (WorkerStatus worker : workers()) {
            String id = worker.getHello().getWorkerId();
            for (ShardReport shard : worker.getShardsList()) {
                if (DemoPoolMonitor.serves(shard)) {
                    Span span = new Span(shard.getSpan().getFirst(), shard.getSpan().getEnd());
                    chain.add(new RouteDiagram.Box(id, pid(id), span));
                }
            }
        }
        chain.sort(Comparator.comparing(RouteDiagram.Box::span));
        return RouteDiagram.draw(chain);
    }

    /** Where models and the like may be put for the time of the demo. */
    public Path folder() {
        return folder.path();
    }

    /** Every worker as it last reported. */
    public List<WorkerStatus> workers() {
        return watch.workers();
    }

    /** The last repairs of routes, newest first. */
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

    private synchronized void firstDead() {
        for (NodeProcess worker : workers) {
            if (!worker.alive()) {
                throw new DemoException(
                        "%s ended too early. It said:\n%s"
                                .formatted(worker.id(), worker.lastWords()));
            }
        }
    }

    @Override
    public void close() {
        synchronized (this) {
            workers.forEach(NodeProcess::tellToEnd);
            workers.forEach(NodeProcess::close);
        }
        if (publication != null) {
            publication.close();
        }
        gateway.close();
        coordinator.close();
        ways.forEach(LatencyProxy::close);
        folder.close();
    }
}
