package coop.sahkar.worker.agent.host;

import coop.sahkar.model.store.disk.StoredFile;
import coop.sahkar.model.store.disk.StoredKey;
import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.CheckResult;
import coop.sahkar.proto.v1.CheckTask;
import coop.sahkar.worker.agent.host.ShardStateMachine.Effect;
import coop.sahkar.worker.agent.host.ShardStateMachine.Event;
import coop.sahkar.worker.agent.host.ShardStateMachine.Instance;
import coop.sahkar.worker.agent.host.ShardStateMachine.Output;
import coop.sahkar.worker.agent.reconcile.DesiredShard;
import coop.sahkar.worker.agent.reconcile.DesiredState;
import coop.sahkar.worker.agent.reconcile.ShardPhase;
import coop.sahkar.worker.agent.reconcile.ShardStatus;
import coop.sahkar.worker.encoder.EncoderEngine;
import coop.sahkar.worker.engine.EngineState;
import coop.sahkar.worker.engine.StageEngine;
import coop.sahkar.worker.engine.batch.BatchPolicy;
import coop.sahkar.worker.engine.session.StageMetrics;
import coop.sahkar.worker.engine.session.StageStats;
import coop.sahkar.worker.llama.binding.StageOptions;
import coop.sahkar.worker.prompt.ChatTemplate;
import coop.sahkar.worker.prompt.ChatTurn;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.HeapBudget;
import coop.sahkar.worker.stage.LayerProbe;
import coop.sahkar.worker.stage.LoadedStage;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageShape;
import coop.sahkar.worker.stage.Vocabulary;
import java.time.Duration;
import java.time.LocalDateTime;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.random.RandomGenerator;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Hosts the shards assigned to this worker by driving the {@link ShardStateMachine}: performs its
 * effects on real files, engines and threads, and reports their results as events. All state is
 * confined to one thread; slow work runs elsewhere and posts its result back.
 */
public final class ShardHost implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ShardHost.class);
    private static final long TICK_MILLIS = 250;

    /**
     * A stage fails when its work is this long overdue. It is counted in ticks, since a sleeping
     * machine has none.
     */
    static final Duration MAX_OVERDUE = Duration.ofSeconds(30);

    private static final long SCRUB_POLL_MILLIS = 10 * 60_000;

    /** How often a loaded shard's file is verified. Hashing slows generations, so they defer it. */
    private static final Duration SCRUB_INTERVAL = Duration.ofDays(1);

    private static final Duration BUSY_SCRUB_INTERVAL = Duration.ofDays(7);
    private static final List<ChatTurn> WARM_UP_CHAT = List.of(new ChatTurn("user", "Hello"));

    private final Set<StageMetrics> servingStages = ConcurrentHashMap.newKeySet();
    private final HostOptions options;
    private final HostPorts ports;
    private final ShardFetcher fetcher;
    private final DraftHost drafts;
    private final Prefetcher prefetcher;
    private final SelfTest selfTest;
    private final CheckTasks checks;
    private final Time time;
    private final ShardStateMachine machine;

    /** The resources of the machine's shards. */
    private final Map<ShardKey, HostedShard> hosted = new TreeMap<>();

    private final ScheduledExecutorService executor;
    private final CountDownLatch empty = new CountDownLatch(1);
    private volatile long generation;
    private volatile List<HostedShard> snapshot = List.of();

    /** True while a timer runs or a shard drains; an idle worker skips the ticks. */
    private boolean needsTicks;

    private boolean leaving;
    private volatile boolean scrubbing;
    private volatile boolean testing;
    private boolean quarantined;

    /** By model id, the newest publication for which the files were verified. */
    private final Map<String, Long> verifiedPublications = new TreeMap<>();

    /** Creates a host; call {@link #start} to run it. */
    public ShardHost(
            HostOptions options,
            HostPorts ports,
            ShardFetcher fetcher,
            Time time,
            RandomGenerator random) {
        this.options = options;
        this.ports = ports;
        this.fetcher = fetcher;
        this.time = time;
        this.machine =
                new ShardStateMachine(
                        options.drainMillis(), options.retry(), random, options.gpuBytes());
        this.executor = time.newScheduler("shard-host");
        Executor reconciling =
                change ->
                        post(() -> {
                            change.run();
                            handle(new ShardStateMachine.Reconcile());
                        });
        this.drafts = new DraftHost(options, fetcher, ports.loader(), reconciling, time);
        this.prefetcher = new Prefetcher(fetcher, options.retry(), reconciling, time);
        ShardProber prober =
                new ShardProber(options, fetcher, ports.loader(), () -> snapshot, time);
        this.selfTest = new SelfTest(prober, ports.loader(), time, new Random(random.nextLong()));
        this.checks = new CheckTasks(prober, () -> snapshot);
    }

    public void start() {
        var _ =
                executor.scheduleWithFixedDelay(
                        this::tick, TICK_MILLIS, TICK_MILLIS, TimeUnit.MILLISECONDS);
        var _ =
                executor.scheduleWithFixedDelay(
                        this::startScrub,
                        SCRUB_POLL_MILLIS,
                        SCRUB_POLL_MILLIS,
                        TimeUnit.MILLISECONDS);
    }

    /** Sets the desired shards, unless a newer placement generation is already known. */
    public void assign(DesiredState next) {
        post(() -> {
            if (next.generation() < generation) {
                LOG.debug("ignoring stale assignment of generation {}", next.generation());
            }
            handle(new ShardStateMachine.Assigned(next));
        });
    }

    /**
     * Sets the shards to download without loading them.
     *
     * @param shards empty if this coordinator is not the leader
     */
    public void prefetch(String coordinator, Optional<List<DesiredShard>> shards) {
        post(() -> {
            prefetcher.onList(coordinator, shards);
            handle(new ShardStateMachine.Reconcile());
        });
    }

    /**
     * Verifies the files of models that were published again: loaded shards now, others at their
     * next load.
     *
     * @param republishedAtMillis by model id
     */
    public void verify(Map<String, Long> republishedAtMillis) {
        post(() -> republishedAtMillis.forEach(this::verify));
    }

    private void verify(String modelId, long republishedAtMillis) {
        List<ShardKey> stored =
                fetcher.files().shards().stream()
                        .filter(key -> key.modelId().equals(modelId))
                        .toList();
        if (stored.isEmpty()
                || republishedAtMillis <= verifiedPublications.getOrDefault(modelId, 0L)) {
            return;
        }
        verifiedPublications.put(modelId, republishedAtMillis);
        stored.forEach(key -> fetcher.files().distrust(StoredKey.shard(modelId, key.span())));
        fetcher.files().distrust(StoredKey.projector(modelId));
        fetcher.files().distrust(StoredKey.keyValues(modelId));
        hosted.values().stream()
                .filter(shard -> stored.contains(shard.key()))
                .forEach(shard -> shard.awaitsScrub = true);
    }

    /** Sets the leader's check tasks. */
    public void check(List<CheckTask> tasks, Consumer<CheckResult> results) {
        post(() -> {
            if (quarantined && !tasks.isEmpty()) {
                selfTest.forgetBaselines();
            }
            checks.set(tasks, results);
        });
    }

    /**
     * Fails all loaded shards when a quarantine begins, so that their sessions move at once.
     *
     * @param reason empty if the worker is not quarantined
     */
    public void quarantine(String reason) {
        post(() -> {
            if (!quarantined && !reason.isEmpty()) {
                hosted.values().forEach(shard -> postFailure(shard, "the worker is quarantined"));
            }
            quarantined = !reason.isEmpty();
            if (quarantined) {
                selfTest.onQuarantined();
            }
        });
    }

    /** What a self-test has found wrong with a shard that served; empty if nothing. */
    public String selfTestFailure() {
        return selfTest.failure();
    }

    /** Returns the progress of every prefetch. */
    public List<ShardStatus> prefetches() {
        return prefetcher.status();
    }

    /** Returns the newest placement generation seen. */
    public long generation() {
        return generation;
    }

    /** Returns the current status of every shard. */
    public List<ShardStatus> shards() {
        return snapshot.stream().map(HostedShard::status).toList();
    }

    List<HostedShard> hosted() {
        return snapshot;
    }

    private void post(Runnable change) {
        if (!executor.isShutdown()) {
            executor.execute(() -> {
                try {
                    change.run();
                } catch (RuntimeException e) {
                    LOG.error("internal error in the shard host", e);
                }
            });
        }
    }

    private void tick() {
        try {
            hosted.values().forEach(this::watchProgress);
            if (needsTicks) {
                for (HostedShard shard : List.copyOf(hosted.values())) {
                    if (shard.advancesDrain()) {
                        handle(new ShardStateMachine.Computed(shard.instance));
                    }
                }

                List<Instance> idle =
                        hosted.values().stream()
                                .filter(ShardHost::hasFinishedDraining)
                                .map(shard -> shard.instance)
                                .toList();
                handle(new ShardStateMachine.Tick(idle));
            }
            if (snapshot.stream()
                    .anyMatch(shard -> shard.awaitsScrub && shard.phase == ShardPhase.SERVING)) {
                startScrub();
            }
            if (!testing) {
                selfTest.due(List.copyOf(hosted.values())).ifPresent(this::startSelfTest);
            }
            if (drafts.isRetryDue() || prefetcher.isDue()) {
                handle(new ShardStateMachine.Reconcile());
            }
        } catch (RuntimeException e) {
            LOG.error("internal error in the shard host", e);
        }
    }

    /** Fails a stage that makes no progress, so that it is loaded again or replaced. */
    private void watchProgress(HostedShard shard) {
        long limit = time.stretch(MAX_OVERDUE.toMillis()) / TICK_MILLIS;
        int ticks = shard.countOverdueTicks();
        if (ticks == limit) {
            postFailure(
                    shard,
                    "its computation made no progress for more than %d s"
                            .formatted(time.stretch(MAX_OVERDUE.toSeconds())));
        } else if (ticks == 2 * limit) {
            LOG.error(
                    "{} still makes no progress, and cannot be stopped", shard.key().description());
            ports.onStuck().run();
        }
    }

    private void startSelfTest(HostedShard shard) {
        testing = true;
        Thread.ofPlatform()
                .name("self-test")
                .daemon()
                .start(() -> {
                    try {
                        selfTest.repeat(shard).ifPresent(finding -> postFailure(shard, finding));
                    } finally {
                        testing = false;
                    }
                });
    }

    private static boolean hasFinishedDraining(HostedShard shard) {
        StageStats stats = shard.stats();
        return shard.phase == ShardPhase.DRAINING && stats != null && stats.sessions() == 0;
    }

    /** True if a decoder has sessions. Callable from any thread. */
    private boolean isGenerating() {
        return snapshot.stream()
                .map(shard -> shard.engine)
                .anyMatch(engine -> engine != null && engine.stats().sessions() > 0);
    }

    private void postEvent(Event event) {
        post(() -> handle(event));
    }

    private void handle(Event event) {
        Output output =
                machine.handle(
                        event, options.lentBytes(), drafts.memoryBytes(), time.monotonicMillis());
        generation = machine.desired().generation();
        fetcher.files().setWanted(assignedKeys(), prefetcher.requestedKeys());
        for (Effect effect : output.effects()) {
            try {
                perform(effect);
            } catch (RuntimeException e) {
                // The machine has already made the transition, so the other effects must still run.
                LOG.error("internal error in the shard host", e);
                String reason = "internal error: " + e + "; see the worker's log";
                postEvent(new ShardStateMachine.Failed(effect.shard(), reason));
            }
        }
        if (output.reconciled()) {
            publish();
        }
    }

    private List<ShardKey> assignedKeys() {
        return machine.desired().shards().stream().map(DesiredShard::key).toList();
    }

    /** Verifies the files that are due in the background, since a load trusts an unchanged file. */
    private void startScrub() {
        if (scrubbing) {
            return;
        }
        scrubbing = true;
        List<HostedShard> serving =
                snapshot.stream().filter(shard -> shard.phase == ShardPhase.SERVING).toList();
        Thread.ofVirtual()
                .name("scrub")
                .start(() -> {
                    try {
                        serving.forEach(this::scrub);
                    } finally {
                        scrubbing = false;
                    }
                });
    }

    private void scrub(HostedShard shard) {
        Duration maxAge = isGenerating() ? BUSY_SCRUB_INTERVAL : SCRUB_INTERVAL;
        try {
            boolean requested = shard.awaitsScrub;
            if (!fetcher.scrub(shard, requested ? Duration.ZERO : maxAge)) {
                postFailure(
                        shard,
                        "its file was damaged on the disk and is being repaired; check the disk if this recurs");
            } else if (requested) {
                shard.awaitsScrub = false;
            }
        } catch (CancellationException e) {
            LOG.debug("verifying {} was cancelled", shard.key().description());
        }
    }

    private void publish() {
        machine.shards().forEach(state -> resources(state.shard()).update(state));
        hosted.values().stream()
                .filter(shard -> shard.phase == ShardPhase.LOADING)
                .filter(shard -> leaving || !assignedKeys().contains(shard.key()))
                .forEach(HostedShard::cancelLoad);
        drafts.reconcile(machine.desired(), hosted.values());
        prefetcher.reconcile(
                assignedKeys(),
                leaving
                        || hosted.values().stream()
                                .anyMatch(shard -> shard.phase == ShardPhase.FETCHING));
        distributeSpareMemory();
        snapshot = List.copyOf(hosted.values());
        needsTicks =
                machine.nextDeadlineMillis() != Long.MAX_VALUE
                        || snapshot.stream().anyMatch(shard -> shard.phase == ShardPhase.DRAINING);
        if (machine.hasLeft()) {
            empty.countDown();
        }
        ports.onChange().run();
    }

    /**
     * Divides unused lent host memory among the engines' prefix caches, and the heap among their
     * queues.
     */
    private void distributeSpareMemory() {
        List<StageEngine> engines =
                hosted.values().stream()
                        .map(shard -> shard.engine)
                        .filter(Objects::nonNull)
                        .toList();
        long spare = Math.min(drafts.spareBytes(hosted.values()), options.hostBytes());
        long bytes = spare / Math.max(1, engines.size());
        long queueBytes =
                HeapBudget.of(options.hostBytes()).inboundBytes() / Math.max(1, engines.size());
        for (StageEngine engine : engines) {
            engine.setSpareBytes(bytes);
            engine.setQueueBytes(queueBytes);
        }
    }

    private void perform(Effect effect) {
        switch (effect) {
            case ShardStateMachine.Fetch(Instance shard) -> fetch(shard);
            case ShardStateMachine.Load(Instance shard) -> load(resources(shard));
            case ShardStateMachine.Serve(Instance shard) -> serve(resources(shard));
            case ShardStateMachine.Drain(Instance shard) -> drain(resources(shard));
            case ShardStateMachine.MigrateSessions(Instance shard) ->
                    Optional.ofNullable(resources(shard).engine).ifPresent(StageEngine::leave);
            case ShardStateMachine.Unregister(Instance shard) -> unregister(shard.key());
            case ShardStateMachine.Release(Instance shard, String reason) -> {
                LOG.info("{}: {}; will retry", shard.key().description(), reason);
                release(resources(shard), () -> handle(new ShardStateMachine.Released(shard)));
            }
            case ShardStateMachine.Unload(Instance shard) -> unload(resources(shard));
            case ShardStateMachine.Discard(Instance shard) ->
                    Objects.requireNonNull(hosted.remove(shard.key())).release();
        }
    }

    private HostedShard resources(Instance shard) {
        return Objects.requireNonNull(hosted.get(shard.key()));
    }

    private void fetch(Instance instance) {
        HostedShard shard = new HostedShard(instance);
        hosted.put(shard.key(), shard);
        LOG.info("fetching {}", shard.key().description());
        Thread.ofVirtual()
                .name("fetch-" + shard.key().span())
                .start(() ->
                        fetcher.fetch(
                                shard,
                                bytes -> awaitRoom(shard, bytes),
                                this::onFetched,
                                this::postFailure));
    }

    /**
     * Called on the fetch thread. Waits for the memory that outgoing shards are about to free, each
     * within {@link ShardStateMachine#MAX_DRAIN_MILLIS}.
     */
    private void awaitRoom(HostedShard shard, long bytes) throws InterruptedException {
        BooleanSupplier isBlocked =
                () ->
                        snapshot.stream().anyMatch(HostedShard::isOutgoing)
                                && snapshot.stream().mapToLong(one -> one.memoryBytes).sum() + bytes
                                        > options.lentBytes();
        if (isBlocked.getAsBoolean()) {
            LOG.info(
                    "the load test of {} waits for the responses on unassigned shards to end",
                    shard.key().description());
        }
        while (isBlocked.getAsBoolean()) {
            shard.cancellation.throwIfCancelled();
            time.sleep(TICK_MILLIS, TimeUnit.MILLISECONDS);
        }
    }

    /** Called on the fetch thread when the file is on disk. */
    private void onFetched(HostedShard shard, ShardFetcher.Fetched result) {
        post(() -> {
            if (hosted.get(shard.key()) != shard) {
                result.unpin();
                return;
            }
            shard.fetched = result;
            handle(new ShardStateMachine.Fetched(shard.instance, result.size().memoryBytes()));
        });
    }

    private void postFailure(HostedShard shard, String reason) {
        postEvent(new ShardStateMachine.Failed(shard.instance, reason));
    }

    private void load(HostedShard shard) {
        ShardFetcher.Fetched fetched = shard.fetched;
        if (fetched == null) {
            throw new IllegalStateException("cannot load a shard that was not fetched");
        }
        if (fetched.footprint().profile().encoder()) {
            loadEncoder(shard, fetched);
            return;
        }
        StageEngine engine =
                new StageEngine(
                        shard.key().description(),
                        () -> open(shard, fetched),
                        ports.links(),
                        EngineLimits.DEFAULT,
                        ports.cache().logs(),
                        BatchPolicy.DEFAULT,
                        (state, reason) -> onEngineStateChanged(shard, state, reason),
                        ports.rerouting(),
                        time);
        engine.shareComputeWith(servingStages);
        engine.useCache(ports.cache().shard(shard.key()));
        shard.engine = engine;
        engine.launch();
    }

    private StageLoader.LoadCheck loadCheck(HostedShard shard) {
        return new StageLoader.LoadCheck() {
            @Override
            public Optional<String> run(LayerProbe probe) {
                return selfTest.afterLoad(shard, probe);
            }

            @Override
            public boolean isCancelled() {
                return shard.isLoadCancelled();
            }

            @Override
            public void onLoaded(String memory) {
                shard.memoryReport = memory;
            }
        };
    }

    private void loadEncoder(HostedShard shard, ShardFetcher.Fetched fetched) {
        ModelFootprint footprint = fetched.footprint();
        StageOptions capacity =
                options.stageOptions(
                        footprint,
                        shard.spec.kvCells(),
                        fetched.size().kvMode() == KvMode.LEGACY ? KvMode.LEGACY : KvMode.F16);
        EncoderEngine encoder =
                new EncoderEngine(
                        shard.key().description(),
                        () ->
                                fetcher.crashes()
                                        .guard(
                                                shard.key().modelId(),
                                                fetched.size().settings(),
                                                () ->
                                                        ports.loader()
                                                                .loadEncoder(
                                                                        fetched.stored().path(),
                                                                        footprint,
                                                                        capacity,
                                                                        loadCheck(shard))),
                        this::isGenerating,
                        (state, reason) -> onEngineStateChanged(shard, state, reason),
                        time);
        shard.encoder = encoder;
        encoder.launch();
    }

    /** Runs on the engine's thread. */
    private LoadedStage open(HostedShard shard, ShardFetcher.Fetched fetched)
            throws StageException {
        ShardSize size = fetched.size();
        if (size.kvMode() == KvMode.Q8) {
            LOG.info("{}: memory is short, so its KV cache is 8-bit", shard.key().description());
        }
        StageOptions stageOptions =
                options.stageOptions(size.footprint(), size.kvCells(), size.kvMode());
        String modelId = shard.key().modelId();
        StageLoader.Loaded loaded =
                fetcher.crashes()
                        .guard(
                                modelId,
                                size.settings(),
                                () ->
                                        ports.loader()
                                                .load(
                                                        fetched.stored().path(),
                                                        shard.key().span(),
                                                        fetched.footprint(),
                                                        stageOptions,
                                                        loadCheck(shard)));
        StoredFile projector = fetched.projector();
        try {
            if (projector != null) {
                var _ =
                        fetcher.crashes()
                                .guard(
                                        modelId,
                                        "projector",
                                        () -> {
                                            loaded.loadProjector(
                                                    projector.path(), options.threads());
                                            return loaded;
                                        });
            }
        } catch (StageException e) {
            shard.onProjectorFailed(String.valueOf(e.getMessage()));
        } finally {
            shard.weights.set(loaded);
        }
        return loaded.stage();
    }

    /** Called on the engine's thread. */
    private void onEngineStateChanged(HostedShard shard, EngineState state, String reason) {
        switch (state) {
            case LOADING -> {}
            case SERVING -> postEvent(new ShardStateMachine.Loaded(shard.instance));
            case DRAINING -> post(this::tick); // an idle shard is drained at once
            case FAILED -> onEngineEnded(shard, reason);
            case STOPPED -> onEngineEnded(shard, "the stage's thread stopped unexpectedly");
        }
    }

    private void onEngineEnded(HostedShard shard, String reason) {
        // A release that timed out waiting for this thread could not free the weights.
        shard.weights.onStageClosed(shard.key().description());
        postFailure(shard, reason);
    }

    private void serve(HostedShard shard) {
        StageLoader.Loaded loaded = shard.weights.get();
        StageEngine engine = shard.engine;
        ShardFetcher.Fetched fetched = shard.fetched;
        if (shard.encoder != null && fetched != null && fetched.chatTemplate() != null) {
            ports.heads()
                    .register(shard.key(), new EncoderHead(shard.encoder, fetched.chatTemplate()));
            LOG.info("serving {}", shard.key().description());
            return;
        }
        if (loaded == null || engine == null || fetched == null) {
            throw new IllegalStateException("cannot serve a shard that was not loaded");
        }
        StageShape shape = engine.shape().join();
        ports.directory().register(shard.key().modelId(), shape, engine);
        ChatTemplate template = fetched.chatTemplate();
        Vocabulary vocabulary = loaded.stage().vocabulary();
        if (shape.isHead() && vocabulary != null && template != null) {
            // Warm up: the first render loads classes, which would stall a client whose head fails
            // over to this worker.
            var _ =
                    template.render(
                            WARM_UP_CHAT, true, LocalDateTime.ofEpochSecond(0, 0, ZoneOffset.UTC));
            int context = Math.min(fetched.manifest().contextLength(), shape.kvCells());
            ports.heads()
                    .register(
                            new HostedHead(
                                    shard.key(),
                                    engine,
                                    vocabulary,
                                    template,
                                    context,
                                    shard.draft,
                                    loaded.imageEncoder()));
        }
        LOG.info("serving {}", shard.key().description());
    }

    private void drain(HostedShard shard) {
        StageEngine engine = shard.engine;
        if (engine != null) {
            engine.drain();
        }
        if (shard.key().span().isHead()) {
            ports.heads().unregister(shard.key());
        }
        LOG.info("draining {}", shard.key().description());
    }

    private void unload(HostedShard shard) {
        release(
                shard,
                () -> {
                    hosted.remove(shard.key(), shard);
                    handle(new ShardStateMachine.Unloaded(shard.instance));
                });
    }

    /**
     * Releases a shard in the background, and runs {@code onFreed} on the host's thread once its
     * memory is gone. A stage that outlives the close timeout delays that.
     */
    private void release(HostedShard shard, Runnable onFreed) {
        Thread.ofVirtual()
                .name("release")
                .start(() -> {
                    shard.release();
                    shard.weights.whenFreed(() -> post(onFreed));
                });
    }

    private void unregister(ShardKey key) {
        ports.directory().unregister(key.modelId(), key.span());
        if (key.span().isHead()) {
            ports.heads().unregister(key);
        }
    }

    /**
     * Starts a graceful shutdown: starts no new shards, migrates running sessions to other workers
     * where possible, and keeps serving only shards that are still assigned. Unassigned shards
     * reject new sessions and unload after their last one.
     */
    public void leave() {
        post(() -> {
            leaving = true;
            handle(new ShardStateMachine.Leave());
        });
    }

    /** Unassigns all shards and ignores later assignments from the pool. */
    public void unassignAll() {
        assign(new DesiredState(Long.MAX_VALUE, List.of()));
    }

    /** Returns the shards that a leaving worker still serves. */
    public List<ShardKey> servingShards() {
        return shards().stream()
                .filter(shard -> shard.phase() == ShardPhase.SERVING)
                .map(ShardStatus::key)
                .toList();
    }

    /** Waits until a leaving worker hosts no shards; false on timeout. */
    public boolean awaitEmpty(long millis) throws InterruptedException {
        return empty.await(millis, TimeUnit.MILLISECONDS);
    }

    /** Unloads all shards; running sessions fail with an error message. */
    @Override
    public void close() {
        List<HostedShard> all = new ArrayList<>();
        post(() -> {
            handle(new ShardStateMachine.Stop());
            prefetcher.cancel();

            all.addAll(hosted.values());
            hosted.clear();
            snapshot = List.of();
        });
        executor.shutdown();
        try {
            if (!executor.awaitTermination(
                    time.stretch(EngineLimits.DEFAULT.closeTimeoutMillis()),
                    TimeUnit.MILLISECONDS)) {
                LOG.warn("the shard host did not stop in time");
            }
            checks.close();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        drafts.close();
        all.forEach(HostedShard::release);
    }
}
