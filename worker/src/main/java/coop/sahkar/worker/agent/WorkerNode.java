package coop.sahkar.worker.agent;

import com.google.protobuf.ByteString;
import coop.sahkar.base.Backoff;
import coop.sahkar.base.Release;
import coop.sahkar.base.net.Traffic;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.relay.ReachService;
import coop.sahkar.model.architecture.Architecture;
import coop.sahkar.model.capacity.ModelFilters;
import coop.sahkar.model.store.ModelsClient;
import coop.sahkar.model.store.ShardStore;
import coop.sahkar.model.store.TensorService;
import coop.sahkar.model.store.disk.TensorStore;
import coop.sahkar.model.store.disk.WriteBudget;
import coop.sahkar.model.store.piece.FetchPolicy;
import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.proto.Capabilities;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.InvitationLink;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.Assignment;
import coop.sahkar.proto.v1.CheckRecord;
import coop.sahkar.proto.v1.DonorTerms;
import coop.sahkar.proto.v1.HeldShard;
import coop.sahkar.proto.v1.LayerChecks;
import coop.sahkar.proto.v1.MeasurePeers;
import coop.sahkar.proto.v1.PoolNotice;
import coop.sahkar.proto.v1.RendezvousCall;
import coop.sahkar.proto.v1.Revocations;
import coop.sahkar.proto.v1.Welcome;
import coop.sahkar.proto.v1.WorkerHello;
import coop.sahkar.proto.v1.WorkerLeaving;
import coop.sahkar.proto.v1.WorkerMessage;
import coop.sahkar.proto.v1.WorkerReport;
import coop.sahkar.worker.agent.config.DetachCause;
import coop.sahkar.worker.agent.config.PoolTime;
import coop.sahkar.worker.agent.config.ReconnectPolicy;
import coop.sahkar.worker.agent.config.RelayMode;
import coop.sahkar.worker.agent.config.WorkerCertificate;
import coop.sahkar.worker.agent.config.WorkerDescriptor;
import coop.sahkar.worker.agent.config.WorkerException;
import coop.sahkar.worker.agent.config.WorkerIdentity;
import coop.sahkar.worker.agent.config.WorkerListener;
import coop.sahkar.worker.agent.config.WorkerOptions;
import coop.sahkar.worker.agent.control.AssignmentAdapter;
import coop.sahkar.worker.agent.control.ControlEvents;
import coop.sahkar.worker.agent.control.ControlLinks;
import coop.sahkar.worker.agent.control.KnownCoordinators;
import coop.sahkar.worker.agent.control.LineMonitor;
import coop.sahkar.worker.agent.control.PoolFinder;
import coop.sahkar.worker.agent.control.RecordMonitor;
import coop.sahkar.worker.agent.control.RepairClient;
import coop.sahkar.worker.agent.control.TicketKeys;
import coop.sahkar.worker.agent.host.DiskReclaimer;
import coop.sahkar.worker.agent.host.GpuAllocator;
import coop.sahkar.worker.agent.host.HardwareReport;
import coop.sahkar.worker.agent.host.HostOptions;
import coop.sahkar.worker.agent.host.HostPorts;
import coop.sahkar.worker.agent.host.HostedHeads;
import coop.sahkar.worker.agent.host.LlamaLoader;
import coop.sahkar.worker.agent.host.LoadCrashes;
import coop.sahkar.worker.agent.host.LoadTests;
import coop.sahkar.worker.agent.host.ShardFetcher;
import coop.sahkar.worker.agent.host.ShardHost;
import coop.sahkar.worker.agent.host.SharedManifests;
import coop.sahkar.worker.agent.host.SpeedProbe;
import coop.sahkar.worker.agent.host.TokenizerLoader;
import coop.sahkar.worker.agent.host.WorkerCache;
import coop.sahkar.worker.agent.reconcile.DesiredState;
import coop.sahkar.worker.agent.reconcile.ShardStatus;
import coop.sahkar.worker.external.EngineHost;
import coop.sahkar.worker.external.EngineOptions;
import coop.sahkar.worker.external.EngineStatus;
import coop.sahkar.worker.headservice.HeadHost;
import coop.sahkar.worker.headservice.HeadService;
import coop.sahkar.worker.llama.LlamaEncoder;
import coop.sahkar.worker.llama.LlamaProjector;
import coop.sahkar.worker.llama.binding.LlamaLibrary;
import coop.sahkar.worker.peers.PingService;
import coop.sahkar.worker.relay.PortMapping;
import coop.sahkar.worker.relay.RelayClient;
import coop.sahkar.worker.relay.TunneledSources;
import coop.sahkar.worker.ring.Ring;
import coop.sahkar.worker.ring.RingOptions;
import coop.sahkar.worker.stage.HeapBudget;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageLostException;
import io.grpc.BindableService;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.UnknownHostException;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A running worker: it connects to its coordinators, hosts the shards that they assign, and serves
 * the ring. Several may run in one process, each with its own data directory.
 */
public final class WorkerNode implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(WorkerNode.class);
    private static final long DRAIN_MILLIS = 60_000;
    private static final long CLOSING_DRAIN_MILLIS = 3_000;

    private static final int ALL_LAYERS = 999;
    private static final Backoff RETRY = new Backoff(5_000, 300_000);

    private final WorkerOptions options;
    private final WorkerListener listener;
    private final PoolTime time;
    private final Traffic traffic;
    private final Transport transport;
    private final List<AutoCloseable> opened = new ArrayList<>();
    private final CountDownLatch stopped = new CountDownLatch(1);
    private final AtomicBoolean closing = new AtomicBoolean();
    private final WorkerDescriptor self;
    private final GpuAllocator gpus;
    private final long gpuBytesPerSecond;
    private final TicketKeys keys = new TicketKeys();
    private final TensorStore store;
    private final LoadTests loadTests;
    private final ShardHost host;
    private final Optional<EngineHost> engine;
    private final WorkerCache cache;
    private final DiskReclaimer reclaimer;
    private final ControlLinks links;
    private final LineMonitor line;
    private final KnownCoordinators coordinators;
    private final @Nullable URI metricsUrl;
    private final WorkerCertificate certificate;
    private final RelayClient relays;
    private final InetSocketAddress localAddress;
    private final NeighbourLinks neighbours;

    private final RecordMonitor recordMonitor;
    private final Ring ring;
    private final WorkerDrain drain;
    private final ControlHandler handler = new ControlHandler();
    private final AssignmentFilter assignments;
    private volatile boolean suspended;
    private volatile CheckRecord checkRecord = CheckRecord.getDefaultInstance();
    private volatile long stopsInSeconds;
    private volatile DonorTerms terms;
    private volatile PoolNotice notice = PoolNotice.getDefaultInstance();
    private volatile WorkerLeaving farewell =
            WorkerLeaving.newBuilder().setReason("the donor has stopped the worker").build();

    /**
     * Starts a worker. Returns once it listens; it connects to coordinators and loads shards in the
     * background.
     *
     * @throws WorkerException if the data directory or the port is in use, or llama.cpp does not
     *     load
     */
    public static WorkerNode start(WorkerOptions options, WorkerListener listener, Time time)
            throws WorkerException {
        WorkerIdentity identity =
                WorkerIdentity.open(options.data(), options.name(), new SecureRandom());
        WorkerCache cache =
                new WorkerCache(
                        options.data(),
                        options.logDiskBytes(),
                        options.cacheDiskBytes(),
                        new WriteBudget(),
                        time);
        return start(
                options,
                identity.workerId(),
                cache,
                DonorTerms.getDefaultInstance(),
                listener,
                time,
                new ArrayList<>(List.of(identity, cache)));
    }

    /**
     * Starts a worker in a data directory that the caller has locked, and keeps locked.
     *
     * @param cache closed by the caller; it keeps the cached chats after {@link #suspend}
     * @param terms they hold from the first assignment; see {@link #announceTerms}
     */
    public static WorkerNode start(
            WorkerOptions options,
            WorkerIdentity identity,
            WorkerCache cache,
            DonorTerms terms,
            WorkerListener listener,
            Time time)
            throws WorkerException {
        return start(options, identity.workerId(), cache, terms, listener, time, new ArrayList<>());
    }

    private static WorkerNode start(
            WorkerOptions options,
            String workerId,
            WorkerCache cache,
            DonorTerms terms,
            WorkerListener listener,
            Time time,
            List<AutoCloseable> opened)
            throws WorkerException {
        SoftHeapLimit.install();
        JitWarmUp.startOnce();
        try {
            return new WorkerNode(
                    options, workerId, cache, terms, listener, new PoolTime(time), opened);
        } catch (StageException | IOException e) {
            closeAll(opened);
            throw new WorkerException(String.valueOf(e.getMessage()), e);
        } catch (WorkerException | RuntimeException e) {
            closeAll(opened);
            throw e;
        }
    }

    private WorkerNode(
            WorkerOptions options,
            String workerId,
            WorkerCache cache,
            DonorTerms terms,
            WorkerListener listener,
            PoolTime time,
            List<AutoCloseable> resources)
            throws WorkerException, StageException, IOException {
        RandomGenerator random = new SecureRandom();
        this.options = options;
        this.cache = cache;
        this.terms = terms;
        this.listener = listener;
        this.time = time;
        this.traffic = new Traffic(options.uploadBytesPerSecond(), time);
        this.coordinators = KnownCoordinators.load(options.data());
        LlamaLibrary library = selectLibrary();
        this.loadTests = LoadTests.of(library, options);
        this.store = TensorStore.open(options.data().resolve("shards"), options.diskBytes(), time);
        this.reclaimer = new DiskReclaimer(store, cache, time);
        resources.add(reclaimer);
        this.assignments = newAssignmentFilter();

        this.certificate = WorkerCertificate.open(options, workerId, time);
        resources.add(certificate);
        this.transport = certificate.transport().withInterceptor(traffic.callCounter());
        this.relays = new RelayClient(workerId, transport, time);
        resources.add(relays);
        this.ring = new Ring(ringOptions(workerId), keys, relays, transport, traffic, time);
        resources.add(ring);
        HostedHeads heads = new HostedHeads();
        this.engine = options.engine().map(lent -> newEngineHost(lent, library));
        int port = listen(workerId, engine.<HeadHost>map(lent -> lent).orElse(heads));
        this.localAddress = localAddress(port);
        this.gpus = new GpuAllocator(library, options, listener);
        this.gpuBytesPerSecond = gpus.isUsable() ? measureGpuSpeed(library) : 0;
        limitDisk();
        this.self = self(workerId, port, library);
        HostOptions hostOptions = hostOptions(library);
        this.links = newControlLinks(library, random);
        resources.add(links);
        this.line = new LineMonitor(links::known, this::onLineChanged, time);
        watchConnection(resources);
        this.neighbours = new NeighbourLinks(ring, links, transport, time);
        resources.add(neighbours);
        enableDirectLinks(port, resources);
        RepairClient repairs = new RepairClient(links::channels, ring.directory(), time);
        this.recordMonitor = new RecordMonitor(options.data(), links::channels, transport, time);
        resources.add(recordMonitor);
        HostPorts ports =
                new HostPorts(
                        new LlamaLoader(library, gpus),
                        ring.links(),
                        cache,
                        ring.directory(),
                        heads,
                        repairs,
                        this::onShardsChanged,
                        this::haltIfDedicated);
        this.host =
                new ShardHost(hostOptions, ports, newFetcher(hostOptions, library), time, random);
        resources.add(host);
        this.drain = new WorkerDrain(host, engine, links::isAttached, this::notice, time);
        this.metricsUrl = startMetrics(resources);
        opened.addAll(resources);
        start();
    }

    private EngineHost newEngineHost(EngineOptions lent, LlamaLibrary library) {
        ShardStore shards = newShardStore();
        return new EngineHost(
                lent,
                new PublishedModels(
                        this::modelsClient,
                        new TokenizerLoader(library, shards, this::modelsClient, options.data())),
                name -> ModelFilters.of(terms).allows(name),
                () -> links.reportNow(),
                listener::onEngineChanged,
                time);
    }

    private ShardStore newShardStore() {
        return new ShardStore(store, FetchPolicy.DEFAULT, transport, traffic::add, time);
    }

    private ModelsClient modelsClient() {
        return new ModelsClient(links.known(), transport, time);
    }

    private AssignmentFilter newAssignmentFilter() {
        return new AssignmentFilter(
                ModelFilters.of(terms), () -> store.bytesByModel().keySet(), handler::apply);
    }

    /** Returns the port that the ring and the worker's services listen on. */
    private int listen(String workerId, HeadHost heads) throws IOException {
        return ring.listen(
                        new InetSocketAddress(options.bindHost(), options.port()),
                        services(workerId, heads))
                .port();
    }

    private void limitDisk() {
        store.setMaxBytes(options.diskLimitBytes(gpus.lentBytes(), store.availableBytes()));
        cache.writes().setLayerSpace(store.maxBytes());
        store.limitWrites(cache.writes());
    }

    private void start() {
        opened.add(new HardwareReport(options.data(), gpus.detector(), host, time));
        listener.onReady(self);
        host.start();
        links.start(options.coordinators());
        certificate.startRenewal(links::known);
        engine.ifPresent(opened::add);
        engine.ifPresent(EngineHost::start);
    }

    private void watchConnection(List<AutoCloseable> resources) {
        resources.add(line);
        transport
                .tls()
                .map(tls -> InvitationLink.pinOf(tls.credentials().authority()))
                .ifPresent(pin -> resources.add(new PoolFinder(links, pin, options.data(), time)));
    }

    private LlamaLibrary selectLibrary() throws StageException {
        return LlamaLibrary.select(
                options.libraryDirectory(), options.home(), options.data().resolve("llama"));
    }

    private ControlLinks newControlLinks(LlamaLibrary library, RandomGenerator random) {
        return new ControlLinks(
                hello(library),
                this::report,
                handler,
                ReconnectPolicy.DEFAULT,
                random,
                transport,
                time);
    }

    private WorkerHello hello(LlamaLibrary library) {
        Set<Capability> capabilities = EnumSet.allOf(Capability.class);
        capabilities.removeIf(capability -> !supports(library, capability));
        WorkerHello.Builder hello = self.hello().toBuilder();
        Architecture.all()
                .forEach(row -> hello.addAllArchitectures(row.announcements(library::isAtLeast)));
        return Capabilities.announce(hello, capabilities)
                .addAllArchitectures(loadTests.architectures())
                .setName(options.machineName())
                .setLendsEngine(engine.isPresent())
                .setTailKey(ring.directory().tailKey().publicKey())
                .build();
    }

    /** A worker has every capability of its release, unless its llama.cpp lacks what that needs. */
    private static boolean supports(LlamaLibrary library, Capability capability) {
        return switch (capability) {
            case FLASH_ATTENTION, PLANNED_SESSIONS, IMAGE_ROWS -> library.hasFlashAttention();
            case ENCODERS -> LlamaEncoder.isSupportedBy(library);
            case V09_MODELS -> library.isAtLeast(LlamaRelease.V0_9);
            case IMAGE_ENCODER -> LlamaProjector.unavailableReason(library).isEmpty();
            default -> true; // it comes with the release, whatever the llama.cpp
        };
    }

    private void enableDirectLinks(int port, List<AutoCloseable> resources)
            throws UnknownHostException {
        if (options.relayMode() != RelayMode.ALWAYS) {
            PortMapping mapping = new PortMapping(time);
            resources.add(mapping);
            boolean onLoopback = InetAddress.getByName(options.bindHost()).isLoopbackAddress();
            ring.enableDirectLinks(
                    onLoopback ? OptionalInt.empty() : OptionalInt.of(port),
                    relays,
                    options.portMapping() ? mapping::map : _ -> OptionalInt.empty());
        }
    }

    /**
     * Ends the process without shutdown hooks, which would wait for the stuck stage. Its watchdog
     * starts another.
     */
    private void haltIfDedicated() {
        if (options.dedicatedProcess()) {
            Runtime.getRuntime().halt(ExitCode.FAILED);
        }
    }

    private ShardFetcher newFetcher(HostOptions hostOptions, LlamaLibrary library) {
        LoadCrashes crashes =
                new LoadCrashes(
                        options.data(),
                        () -> Release.current().name() + " " + gpus.detector().environment(),
                        time);
        if (options.dedicatedProcess()) {
            library.onLoadCrash(crashes::onAbort);
        }
        return new ShardFetcher(
                hostOptions,
                new SharedManifests(modelId -> modelsClient().manifest(modelId)),
                newShardStore(),
                loadTests,
                crashes,
                this::resolveSources);
    }

    private @Nullable URI startMetrics(List<AutoCloseable> resources) throws IOException {
        InetSocketAddress address = options.metrics();
        if (address == null) {
            return null;
        }
        var registry =
                WorkerMetrics.registry(() ->
                        new WorkerMetrics.View(
                                self,
                                self.memoryBytes() + gpus.lentBytes(),
                                store.usedBytes(),
                                store.maxBytes(),
                                ring.directory().sessionCount(),
                                ring.counters(),
                                cache.stats(),
                                cache.unloadedSessions(),
                                host.shards()));
        resources.add(registry::close);
        MetricsServer server = MetricsServer.start(address, registry::scrape);
        resources.add(server);
        return server.url();
    }

    private List<BindableService> services(String workerId, HeadHost heads) {
        return List.of(
                new TensorService(store, traffic),
                new HeadService(workerId, heads, ring.directory(), time),
                new ReachService(workerId),
                new PingService(workerId));
    }

    private TunneledSources resolveSources(List<String> sources) {
        String ownSource = "sahkar://" + self.endpoint();
        return relays.openTunnels(
                sources.stream().filter(s -> !s.equals(ownSource)).toList(), ring::openTunnel);
    }

    /** The address at which this worker can connect to itself. */
    private InetSocketAddress localAddress(int port) throws UnknownHostException {
        InetAddress bound = InetAddress.getByName(options.bindHost());
        InetAddress address = bound.isAnyLocalAddress() ? InetAddress.getLoopbackAddress() : bound;
        return new InetSocketAddress(address, port);
    }

    private RingOptions ringOptions(String workerId) {
        RingOptions.Builder ring =
                RingOptions.builder(workerId)
                        .maxQueuedBytes(HeapBudget.of(options.memoryBytes()).outboundBytes());
        return (options.codecs().isEmpty() ? ring : ring.codecs(options.codecs())).build();
    }

    /** Returns 0 if the GPUs cannot compute. */
    private long measureGpuSpeed(LlamaLibrary library) throws IOException {
        gpus.detector().writeCrashMarker();
        try {
            return measureSpeed(library, ALL_LAYERS);
        } catch (StageException | StageLostException e) {
            gpus.detector().disable(String.valueOf(e.getMessage()));
            return 0;
        } finally {
            gpus.detector().deleteCrashMarker();
        }
    }

    private long measureSpeed(LlamaLibrary library, int gpuLayers)
            throws StageException, IOException {
        if (options.decodeBytesPerSecond() > 0) {
            return options.decodeBytesPerSecond();
        }
        return new SpeedProbe(library, options.threads(), options.data(), gpuLayers)
                .bytesPerSecond();
    }

    /** If the GPUs lend no memory of their own, the GPU speed applies to all lent memory. */
    private WorkerDescriptor self(String workerId, int port, LlamaLibrary library)
            throws StageException, IOException {
        boolean sharedMemory = gpus.isUsable() && gpus.lentBytes() == 0;
        long speed = sharedMemory ? gpuBytesPerSecond : measureSpeed(library, 0);
        return new WorkerDescriptor(
                workerId,
                options.advertisedHost() + ":" + port,
                options.software(),
                "llama.cpp " + library.release(),
                options.memoryBytes(),
                speed,
                options.threads(),
                options.relayMode(),
                options.owner());
    }

    private HostOptions hostOptions(LlamaLibrary library) {
        return new HostOptions(
                options.memoryBytes(),
                gpus::lentBytes,
                options.threads(),
                Math.min(ModelFootprint.MAX_SEQUENCES, library.maxSequences()),
                library.hasFlashAttention(),
                library.hasMtp(),
                LlamaProjector.unavailableReason(library),
                DRAIN_MILLIS,
                RETRY);
    }

    /** This worker's identity and capabilities. */
    public WorkerDescriptor self() {
        return self;
    }

    /** The URL of the Prometheus metrics; empty if they are disabled. */
    public Optional<URI> metricsUrl() {
        return Optional.ofNullable(metricsUrl);
    }

    /** The current status of every shard. */
    public List<ShardStatus> shards() {
        return host.shards();
    }

    /** The state of the external engine; empty if the worker lends none. */
    public Optional<EngineStatus> engineStatus() {
        return engine.map(EngineHost::status);
    }

    /** The progress of the shards that are downloaded ahead of a change. */
    public List<ShardStatus> prefetches() {
        return host.prefetches();
    }

    /** True if a coordinator has admitted this worker. */
    public boolean isAttached() {
        return links.isAttached();
    }

    /** The bytes that this worker has sent and received. */
    public long trafficBytes() {
        return traffic.bytes();
    }

    /** Tells the coordinators, with the next report, when the donor's hours end; 0 for never. */
    public void announceStop(long inSeconds) {
        stopsInSeconds = inSeconds;
    }

    /**
     * Tells the coordinators, with the next report, when and for what the donor lends this machine.
     * A model that the terms do not allow is unloaded once its responses have ended.
     */
    public void announceTerms(DonorTerms newTerms) {
        terms = newTerms;
        assignments.setFilter(ModelFilters.of(newTerms));
    }

    /**
     * Marks the coming {@link #leave} as a pause.
     *
     * @param resumesInSeconds 0 if that is not known
     */
    public void announcePause(long resumesInSeconds, boolean shortOfMemory) {
        farewell =
                WorkerLeaving.newBuilder()
                        .setReason("the worker is paused")
                        .setPaused(true)
                        .setShortOfMemory(shortOfMemory)
                        .setResumesInSeconds(Math.clamp(resumesInSeconds, 0, Integer.MAX_VALUE))
                        .build();
    }

    /** What a coordinator last said about the pool. */
    public PoolNotice notice() {
        return notice;
    }

    private WorkerReport.Builder report() {
        WorkerReport.Builder report =
                WorkerReport.newBuilder()
                        .setGeneration(host.generation())
                        .setDiskBytes(store.capacityBytes())
                        .setCardBytes(gpus.lentBytes())
                        .setCardBytesPerSecond(gpuBytesPerSecond)
                        .setTerms(terms)
                        .setDropsLargePackets(line.dropsLargePackets())
                        .setSelfTestFailure(host.selfTestFailure())
                        .setCheckRecord(checkRecord)
                        .setHandoverSeconds(handoverSeconds())
                        .setStopsInSeconds(Math.clamp(stopsInSeconds, 0, Integer.MAX_VALUE));
        host.shards().forEach(shard -> report.addShards(shard.toReport()));
        engine.ifPresent(lent -> report.addAllEngines(lent.reports()));
        host.prefetches().forEach(shard -> report.addPrefetches(shard.toReport()));
        store.bytesByModel().entrySet().stream()
                .limit(Limits.MAX_HELD_SHARDS)
                .forEach(model -> report.putStoredBytes(model.getKey(), model.getValue()));
        return report.addAllHeld(toWire(store.shards()))
                .addAllCheckFiles(toWire(store.checkShards()));
    }

    private static List<HeldShard> toWire(List<ShardKey> shards) {
        return shards.stream()
                .limit(Limits.MAX_HELD_SHARDS)
                .map(held ->
                        HeldShard.newBuilder()
                                .setModelId(held.modelId())
                                .setSpan(Wire.toWire(held.span()))
                                .build())
                .toList();
    }

    private void onShardsChanged() {
        links.reportNow();
        listener.onShardsChanged(host.shards());
    }

    private void onLineChanged(boolean dropsLargePackets) {
        links.reportNow();
        listener.onLineChanged(dropsLargePackets);
    }

    private final class ControlHandler implements ControlEvents {
        private String quarantine = "";

        /** Follows only the leader, since another coordinator may lag behind. */
        private void onChecks(String coordinator, LayerChecks checks) {
            if (!checks.getQuarantine().equals(quarantine)) {
                quarantine = checks.getQuarantine();
                listener.onQuarantine(quarantine);
            }
            checkRecord = checks.getRecord();
            host.quarantine(quarantine);
            host.check(
                    checks.getTasksList(),
                    result ->
                            links.send(
                                    coordinator,
                                    WorkerMessage.newBuilder().setCheckResult(result).build()));
        }

        @Override
        public void onRelayToken(String coordinator, ByteString relayToken) {
            relays.onAdmitted(coordinator, relayToken);
        }

        @Override
        public void onReachability(String coordinator, Optional<String> error) {
            if (error.isPresent() && options.relayMode() != RelayMode.NEVER) {
                relays.listen(coordinator, localAddress);
                listener.onRelayed(coordinator, error.get());
            } else {
                relays.stopListening(coordinator);
            }
        }

        @Override
        public void onWelcome(String coordinator, Welcome welcome) {
            time.synchronize(coordinator, welcome.getUnixMillis());
            keys.replace(coordinator, welcome.getTicketKeysList());
            relays.setRelayAddress(coordinator, welcome.getRelayAddress());

            recordMonitor.onAttached(coordinator);
            listener.onAttached(coordinator, welcome.getCoordinatorId());
            if (!welcome.getVerifiedOwner().isEmpty()) {
                listener.onOwnerVerified(welcome.getVerifiedOwner(), options.owner());
            }
        }

        @Override
        public void onAssignment(String coordinator, Assignment assignment) {
            assignments.onAssignment(coordinator, assignment);
        }

        private void apply(String coordinator, Assignment assignment) {
            try {
                DesiredState desired = AssignmentAdapter.read(assignment);
                store.setLastCopies(AssignmentAdapter.lastCopies(assignment));
                keys.replace(coordinator, assignment.getTicketKeysList());
                if (desired.generation() >= host.generation()) {
                    cache.allowDisk(assignment.getCacheOnDisk());
                }
                host.verify(assignment.getRepublishedAtMillisMap());
                host.assign(desired);
                host.prefetch(coordinator, AssignmentAdapter.prefetches(assignment));
                if (assignment.hasPrefetches()) {
                    reclaimer.setRemoved(assignment.getRemovedModelsList());
                }
                if (assignment.hasChecks()) {
                    onChecks(coordinator, assignment.getChecks());
                }
            } catch (IllegalArgumentException e) {
                LOG.warn("{} sent an invalid assignment: {}", coordinator, e.getMessage());
            }
        }

        @Override
        public void onMeasurePeers(String coordinator, MeasurePeers measure) {
            neighbours.setNeighbours(coordinator, measure);
        }

        @Override
        public void onRendezvous(String coordinator, RendezvousCall call) {
            ring.onRendezvous(coordinator, call);
        }

        @Override
        public void onRevocations(String coordinator, Revocations revocations) {
            certificate.updateRevocations(coordinator, revocations);
        }

        @Override
        public void onPublicAddress(String coordinator, String address) {
            relays.setPublicAddress(coordinator, address);
        }

        @Override
        public void onCoordinators(String coordinator, List<String> gateways) {
            coordinators.save(gateways);
        }

        @Override
        public void onNotice(PoolNotice newNotice) {
            notice = newNotice;
        }

        @Override
        public void onClock(String coordinator, long unixMillis) {
            time.synchronize(coordinator, unixMillis);
        }

        @Override
        public void onDetached(String coordinator, String reason, DetachCause cause) {
            time.onDetached(coordinator);
            assignments.onDetached(coordinator);
            host.prefetch(coordinator, Optional.empty());
            if (cause == DetachCause.CERTIFICATE_DATES) {
                time.reset();
            }
            listener.onDetached(coordinator, reason, cause);
        }
    }

    /** The number of running sessions, in heads and other stages. */
    public int sessions() {
        return engine.map(EngineHost::sessions).orElse(0)
                + host.shards().stream()
                        .mapToInt(shard -> shard.stats() == null ? 0 : shard.stats().sessions())
                        .sum();
    }

    /**
     * Drains the worker: starts nothing new, keeps serving shards that have no other replica until
     * replacements are ready, and migrates sessions to other workers. Sessions that cannot migrate
     * finish here. Waits until the last session has left, the timeout expires or {@link
     * #abortDrain} is called. The caller must still close the worker.
     *
     * @param timeoutMillis how long the drain may last without progress
     * @param maxMillis how long it may last in all
     * @param onProgress called periodically
     * @return whether all sessions have left
     */
    public boolean leave(
            long timeoutMillis, long maxMillis, Consumer<WorkerDrain.Progress> onProgress)
            throws InterruptedException {
        announceLeaving();
        return drain.drain(timeoutMillis, maxMillis, onProgress);
    }

    /** Starts to hand over shards and sessions, and returns at once; {@link #leave} follows. */
    public void beginLeave() {
        links.announceLeaving(farewell);
        drain.begin();
    }

    /** Estimates how long other workers need to take over the running and cached sessions. */
    public int handoverSeconds() {
        return WorkerDrain.handoverSeconds(host.shards());
    }

    /** Like {@link #leave}, but saves the cached chats for the next start in this process. */
    public void suspend(long timeoutMillis) throws InterruptedException {
        suspended = true;
        var _ = leave(timeoutMillis, timeoutMillis, _ -> {});
    }

    private void announceLeaving() {
        if (!suspended) {
            cache.stopSaving();
        }
        links.announceLeaving(farewell);
    }

    /** Makes {@link #drain} and {@link #close} stop waiting for sessions. */
    public void abortDrain() {
        drain.abortWait();
    }

    /**
     * Notifies the coordinators, gives running sessions a few seconds to migrate, and stops. A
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
            announceLeaving();
            if (!drain.drainImmediately(CLOSING_DRAIN_MILLIS)) {
                LOG.info("aborting the sessions that are still running");
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        if (first) {
            links.leave(farewell);
            closeAll(opened);
            stopped.countDown();
        }
    }

    private static void closeAll(List<AutoCloseable> opened) {
        for (AutoCloseable resource : opened.reversed()) {
            try {
                resource.close();
            } catch (Exception e) {
                LOG.warn(
                        "closing {} failed: {}", resource.getClass().getSimpleName(), e.toString());
            }
        }
    }
}
