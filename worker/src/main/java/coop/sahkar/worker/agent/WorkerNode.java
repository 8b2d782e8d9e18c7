package coop.sahkar.worker.agent;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.Assignment;
import coop.sahkar.proto.v1.HeldShard;
import coop.sahkar.proto.v1.MeasurePeers;
import coop.sahkar.proto.v1.Revocations;
import coop.sahkar.proto.v1.Welcome;
import coop.sahkar.proto.v1.WorkerReport;
import coop.sahkar.worker.engine.LogStorage;
import coop.sahkar.worker.engine.StageException;
import coop.sahkar.worker.engine.StageLostException;
import coop.sahkar.worker.head.HeadService;
import coop.sahkar.worker.llama.LlamaLibrary;
import coop.sahkar.worker.peers.PeerLatencyMonitor;
import coop.sahkar.worker.peers.PingService;
import coop.sahkar.worker.peers.PingTarget;
import coop.sahkar.worker.relay.RelayClient;
import coop.sahkar.worker.relay.TunneledSources;
import coop.sahkar.worker.ring.Ring;
import coop.sahkar.worker.ring.RingOptions;
import coop.sahkar.worker.store.FetchPolicy;
import coop.sahkar.worker.store.ModelsClient;
import coop.sahkar.worker.store.ShardKey;
import coop.sahkar.worker.store.ShardStore;
import coop.sahkar.worker.store.TensorService;
import coop.sahkar.worker.store.TensorStore;
import io.grpc.BindableService;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.UnknownHostException;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A worker at work: attached to its coordinators, hosting what they ask for, serving the ring. Many
 * may run in one process, each with its own data directory.
 */
public final class WorkerNode implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(WorkerNode.class);
    private static final long DRAIN_MILLIS = 60_000;
    private static final long CLOSING_DRAIN_MILLIS = 3_000;
    private static final String STOPPED = "the donor has stopped the worker";
    private static final int MAX_SEQUENCES = 64;
    private static final int ALL_LAYERS = 999;
    private static final Backoff RETRY = new Backoff(5_000, 300_000);

    private final WorkerOptions options;
    private final WorkerListener listener;
    private final Time time;
    private final List<AutoCloseable> opened = new ArrayList<>();
    private final CountDownLatch stopped = new CountDownLatch(1);
    private final AtomicBoolean closing = new AtomicBoolean();
    private final WorkerDescriptor self;
    private final GpuAllocator cards;
    private final long cardBytesPerSecond;
    private final TicketKeys keys = new TicketKeys();
    private final TensorStore files;
    private final ShardHost host;
    private final ControlLinks links;
    private final KnownCoordinators coordinators;
    private final @Nullable URI metricsUrl;
    private final WorkerCertificate certificate;
    private final RelayClient relays;
    private final InetSocketAddress own;
    private final PeerLatencyMonitor meter;
    private final RepairClient repairs;
    private final Ring ring;
    private final WorkerDrain leave;

    /**
     * Starts a worker. Returns when it listens; coordinators and shards come later.
     *
     * @throws WorkerException in a sentence, if it cannot: the data directory is in use, the port
     *     is taken, llama.cpp does not load
     */
    public static WorkerNode start(WorkerOptions options, WorkerListener listener, Time time)
            throws WorkerException {
        JitWarmUp.take();
        List<AutoCloseable> opened = new ArrayList<>();
        try {
            return new WorkerNode(options, listener, time, opened);
        } catch (StageException | IOException e) {
            closeAll(opened);
            throw new WorkerException(String.valueOf(e.getMessage()), e);
        } catch (WorkerException | RuntimeException e) {
            closeAll(opened);
            throw e;
        }
    }

    private WorkerNode(
            WorkerOptions options, WorkerListener listener, Time time, List<AutoCloseable> untilNow)
            throws WorkerException, StageException, IOException {
        RandomGenerator random = new SecureRandom();
        this.options = options;
        this.listener = listener;
        this.time = time;
        WorkerIdentity identity = WorkerIdentity.open(options.data(), options.name(), random);
        untilNow.add(identity);
        this.coordinators = KnownCoordinators.in(options.data());
        LlamaLibrary library = library(options);
        this.files = TensorStore.open(options.data().resolve("shards"), options.diskBytes(), time);

        this.certificate = WorkerCertificate.open(options, identity.workerId(), time);
        untilNow.add(certificate);
        Transport transport = certificate.transport();
        this.relays = new RelayClient(identity.workerId(), transport, time);
        untilNow.add(relays);
        this.ring = new Ring(ringOptions(identity.workerId()), keys, relays, transport, time);
        untilNow.add(ring);
        HostedHeads heads = new HostedHeads();
        int port =
                ring.listen(
                                new InetSocketAddress(options.bindHost(), options.port()),
                                services(identity.workerId(), heads))
                        .port();
        this.own = own(port);
        this.cards = new GpuAllocator(library, options, listener::card);
        this.cardBytesPerSecond = cards.usable() ? cardSpeed(library) : 0;
        this.self = self(identity.workerId(), port, library);
        HostOptions hostOptions = hostOptions(library);
        this.links = links(random);
        untilNow.add(links);
        this.meter = meter();
        untilNow.add(meter);
        this.repairs = new RepairClient(links::known, ring.directory(), transport, time);
        untilNow.add(repairs);
        this.host =
                new ShardHost(
                        hostOptions,
                        new HostPorts(
                                new LlamaLoader(library, cards),
                                ring.links(),
                                logs(untilNow),
                                ring.directory(),
                                heads,
                                repairs,
                                this::changed),
                        fetcher(hostOptions),
                        time,
                        random);
        untilNow.add(host);
        this.leave = new WorkerDrain(host, links::attached, time);
        this.metricsUrl = metrics(untilNow);
        opened.addAll(untilNow);
        listener.ready(self);
        host.start();
        links.start(options.coordinators());
        certificate.keep(links::known);
    }

    private ControlLinks links(RandomGenerator random) {
        return new ControlLinks(
                self.hello(),
                this::report,
                new ControlHandler(),
                ReconnectPolicy.DEFAULT,
                random,
                certificate.transport(),
                time);
    }

    private PeerLatencyMonitor meter() {
        return new PeerLatencyMonitor(
                (coordinator, micros) -> links.measured(coordinator, MeasureAdapter.write(micros)),
                certificate.transport(),
                time);
    }

    private ShardFetcher fetcher(HostOptions hostOptions) {
        Transport transport = certificate.transport();
        return new ShardFetcher(
                hostOptions,
                new SharedManifests(modelId ->
                        new ModelsClient(links.known(), transport, time).manifest(modelId)),
                new ShardStore(files, FetchPolicy.DEFAULT, transport, time),
                this::ways);
    }

    private @Nullable URI metrics(List<AutoCloseable> untilNow) throws IOException {
        InetSocketAddress at = options.metrics();
        if (at == null) {
            return null;
        }
        var registry =
                WorkerMetrics.registry(() ->
                        new WorkerMetrics.View(
                                self,
                                self.memoryBytes() + cards.lentBytes(),
                                files.usedBytes(),
                                options.diskBytes(),
                                ring.directory().sessionCount(),
                                ring.counters(),
                                host.shards()));
        untilNow.add(registry::close);
        MetricsServer server = MetricsServer.start(at, registry::scrape);
        untilNow.add(server);
        return server.url();
    }

    private List<BindableService> services(String workerId, HostedHeads heads) {
        return List.of(
                new TensorService(files),
                new HeadService(workerId, heads, ring.directory(), time),
                new ReachService(workerId),
                new PingService(workerId));
    }

    private static LlamaLibrary library(WorkerOptions options) throws StageException {
        Path chosen = options.libraryDirectory();
        return chosen == null
                ? LlamaLibrary.bundled(options.home(), options.data().resolve("llama"))
                : LlamaLibrary.inDirectory(chosen);
    }

    private TunneledSources ways(List<String> sources) {
        String ourselves = "sahkar://" + self.endpoint();
        return relays.reach(sources.stream().filter(s -> !s.equals(ourselves)).toList());
    }

    /** Where this worker reaches itself. */
    private InetSocketAddress own(int port) throws UnknownHostException {
        InetAddress bound = InetAddress.getByName(options.bindHost());
        InetAddress here = bound.isAnyLocalAddress() ? InetAddress.getLoopbackAddress() : bound;
        return new InetSocketAddress(here, port);
    }

    private RingOptions ringOptions(String workerId) {
        RingOptions usual = RingOptions.defaults(workerId);
        return options.codecs().isEmpty() ? usual : usual.withCodecs(options.codecs());
    }

    /** Of graphics cards; 0 if they cannot compute. */
    private long cardSpeed(LlamaLibrary library) throws IOException {
        cards.begin();
        try {
            return speed(library, ALL_LAYERS);
        } catch (StageException | StageLostException e) {
            cards.failed(String.valueOf(e.getMessage()));
            return 0;
        } finally {
            cards.end();
        }
    }

    private long speed(LlamaLibrary library, int cardLayers) throws StageException, IOException {
        if (options.decodeBytesPerSecond() > 0) {
            return options.decodeBytesPerSecond();
        }
        return new SpeedProbe(library, options.threads(), options.data(), cardLayers)
                .bytesPerSecond();
    }

    /** Where cards lend no memory of their own, all that is lent is passed at their speed. */
    private WorkerDescriptor self(String workerId, int port, LlamaLibrary library)
            throws StageException, IOException {
        boolean all = cards.usable() && cards.lentBytes() == 0;
        long speed = all ? cardBytesPerSecond : speed(library, 0);
        return new WorkerDescriptor(
                workerId,
                options.advertisedHost() + ":" + port,
                options.software(),
                "llama.cpp " + library.release(),
                options.memoryBytes(),
                speed,
                options.threads(),
                options.relaying(),
                options.owner());
    }

    private LogStorage logs(List<AutoCloseable> untilNow) {
        Path folder = options.data().resolve("hidden-states");
        LogStorage room = LogStorage.open(folder, LogStorage.MEMORY_BYTES, options.logDiskBytes());
        untilNow.add(room);
        return room;
    }

    private HostOptions hostOptions(LlamaLibrary library) {
        return new HostOptions(
                options.memoryBytes(),
                cards::lentBytes,
                options.threads(),
                Math.min(MAX_SEQUENCES, library.maxSequences()),
                DRAIN_MILLIS,
                RETRY);
    }

    /** Who this worker is. */
    public WorkerDescriptor self() {
        return self;
    }

    /** Where Prometheus reads how it fares; empty when that is off. */
    public Optional<URI> metricsUrl() {
        return Optional.ofNullable(metricsUrl);
    }

    /** Every shard as it is now. */
    public List<ShardStatus> shards() {
        return host.shards();
    }

    private WorkerReport.Builder report() {
        WorkerReport.Builder report =
                WorkerReport.newBuilder()
                        .setGeneration(host.generation())
                        .setDiskBytes(files.roomBytes())
                        .setCardBytes(cards.lentBytes())
                        .setCardBytesPerSecond(cardBytesPerSecond);
        host.shards().forEach(shard -> report.addShards(shard.report()));
        files.shards().stream()
                .limit(Limits.MAX_HELD_SHARDS)
                .map(held ->
                        HeldShard.newBuilder()
                                .setModelId(held.modelId())
                                .setSpan(Wire.toWire(held.span())))
                .forEach(report::addHeld);
        return report;
    }

    private void changed() {
        links.changed();
        listener.shards(host.shards());
    }

    private final class ControlHandler implements ControlEvents {
        @Override
        public void known(String coordinator, ByteString relayToken) {
            relays.admitted(coordinator, relayToken);
        }

        @Override
        public void dialled(String coordinator, Optional<String> fault) {
            if (fault.isPresent() && options.relaying() != RelayMode.NEVER) {
                relays.serve(coordinator, own);
                listener.relayed(coordinator, fault.get());
            } else {
                relays.stop(coordinator);
            }
        }

        @Override
        public void welcomed(String coordinator, Welcome welcome) {
            keys.replace(coordinator, welcome.getTicketKeysList());
            repairs.connect(coordinator);
            listener.attached(coordinator, welcome.getCoordinatorId());
        }

        @Override
        public void assigned(String coordinator, Assignment assignment) {
            try {
                DesiredState desired = AssignmentAdapter.read(assignment);
                files.lastCopies(AssignmentAdapter.lastCopies(assignment));
                keys.replace(coordinator, assignment.getTicketKeysList());
                host.assign(desired);
            } catch (IllegalArgumentException e) {
                LOG.warn("{} sent an assignment that is refused: {}", coordinator, e.getMessage());
            }
        }

        @Override
        public void measure(String coordinator, MeasurePeers measure) {
            List<PingTarget> peers = MeasureAdapter.read(measure);
            meter.wanted(coordinator, peers, measure.getIntervalMillis());
            peers.forEach(peer -> ring.dialAhead(peer.workerId(), peer.endpoint()));
        }

        @Override
        public void revoked(String coordinator, Revocations revocations) {
            certificate.revoked(coordinator, revocations);
        }

        @Override
        public void coordinators(String coordinator, List<String> gateways) {
            coordinators.keep(gateways);
        }

        @Override
        public void detached(String coordinator, String why, DetachCause cause) {
            listener.detached(coordinator, why, cause);
        }
    }

    /** Sessions that run here now, as head or as a stage. */
    public int sessions() {
        return host.shards().stream()
                .mapToInt(shard -> shard.stats() == null ? 0 : shard.stats().sessions())
                .sum();
    }

    /**
     * Serves on what only this worker serves until others do, has the sessions that run led to
     * other workers, and begins nothing any more; what finds no other ends here in its time. Waits
     * until the last has gone, but no longer than {@code millis} and not after {@link #hurry}. Then
     * the worker is still to be closed.
     *
     * @param kept hears again and again what is served on until others serve it
     * @return whether all have gone
     */
    public boolean leave(long millis, Consumer<List<ShardKey>> kept) throws InterruptedException {
        links.leaving(STOPPED);
        return leave.take(millis, kept);
    }

    /** Whoever waits in {@link #leave} or {@link #close} for sessions to go is to wait no more. */
    public void hurry() {
        leave.hurry();
    }

    /**
     * Tells the coordinators, gives running sessions a few seconds to go elsewhere, and stops. A
     * second call waits for the first.
     */
    @Override
    public void close() {
        boolean first = closing.compareAndSet(false, true);
        try {
            if (!first) {
                stopped.await();
                return;
            }
            links.leaving(STOPPED);
            if (!leave.atOnce(CLOSING_DRAIN_MILLIS)) {
                LOG.info("sessions that still run are ended");
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        if (first) {
            links.leave(STOPPED);
            closeAll(opened);
            stopped.countDown();
        }
    }

    private static void closeAll(List<AutoCloseable> opened) {
        for (AutoCloseable one : opened.reversed()) {
            try {
                one.close();
            } catch (Exception e) {
                LOG.warn("closing {} failed: {}", one.getClass().getSimpleName(), e.toString());
            }
        }
    }
}
