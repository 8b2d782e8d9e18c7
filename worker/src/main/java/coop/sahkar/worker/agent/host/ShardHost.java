package coop.sahkar.worker.agent.host;

import coop.sahkar.proto.time.Time;
import coop.sahkar.worker.agent.reconcile.Action;
import coop.sahkar.worker.agent.reconcile.DesiredShard;
import coop.sahkar.worker.agent.reconcile.DesiredState;
import coop.sahkar.worker.agent.reconcile.ObservedShard;
import coop.sahkar.worker.agent.reconcile.Reconciler;
import coop.sahkar.worker.agent.reconcile.ShardPhase;
import coop.sahkar.worker.agent.reconcile.ShardStatus;
import coop.sahkar.worker.engine.EngineState;
import coop.sahkar.worker.engine.StageEngine;
import coop.sahkar.worker.engine.batch.BatchPolicy;
import coop.sahkar.worker.gguf.GgufException;
import coop.sahkar.worker.gguf.ModelManifest;
import coop.sahkar.worker.gguf.ModelSizes;
import coop.sahkar.worker.prompt.ChatTemplate;
import coop.sahkar.worker.prompt.ChatTurn;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.LoadedStage;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageShape;
import coop.sahkar.worker.stage.Vocabulary;
import coop.sahkar.worker.store.disk.StoredFile;
import coop.sahkar.worker.store.piece.ShardKey;
import java.time.LocalDateTime;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.random.RandomGenerator;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Hosts the shards assigned to this worker: applies the {@link Reconciler}'s actions and reconciles
 * again after every change. All state is confined to one thread; slow work runs elsewhere and posts
 * its result back.
 */
public final class ShardHost implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ShardHost.class);
    private static final long TICK_MILLIS = 250;
    private static final List<ChatTurn> WARM_UP_CHAT = List.of(new ChatTurn("user", "Hello"));

    private final HostOptions options;
    private final HostPorts ports;
    private final ShardFetcher fetcher;
    private final DraftHost drafts;
    private final Time time;
    private final RandomGenerator random;
    private final Map<ShardKey, HostedShard> hosted = new TreeMap<>();
    private final Map<ShardKey, Integer> failures = new HashMap<>();
    private final ScheduledExecutorService executor;

    private DesiredState desired = DesiredState.EMPTY;
    private final CountDownLatch empty = new CountDownLatch(1);
    private volatile boolean leaving;
    private volatile long generation;
    private volatile List<HostedShard> snapshot = List.of();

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
        this.random = random;
        this.executor = time.newScheduler("shard-host");
        this.drafts =
                new DraftHost(
                        options,
                        fetcher,
                        ports.loader(),
                        change ->
                                post(() -> {
                                    change.run();
                                    reconcile();
                                }),
                        time);
    }

    public void start() {
        var _ =
                executor.scheduleWithFixedDelay(
                        this::tick, TICK_MILLIS, TICK_MILLIS, TimeUnit.MILLISECONDS);
    }

    /** Sets the desired shards, unless a newer placement generation is already known. */
    public void assign(DesiredState next) {
        post(() -> {
            if (next.generation() < desired.generation()) {
                LOG.debug("ignoring stale assignment of generation {}", next.generation());
            }
            desired = desired.newest(next);
            generation = desired.generation();
            reconcile();
        });
    }

    /** Returns the newest placement generation seen. */
    public long generation() {
        return generation;
    }

    /** Returns the current status of every shard. */
    public List<ShardStatus> shards() {
        return snapshot.stream().map(HostedShard::status).toList();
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
            long now = time.monotonicMillis();
            boolean needsReconcile = drafts.isRetryDue();
            for (HostedShard shard : hosted.values()) {
                StageEngine engine = shard.engine;
                if (shard.phase == ShardPhase.DRAINING
                        && engine != null
                        && (engine.stats().sessions() == 0 || now >= shard.drainUntilMillis)) {
                    shard.phase = ShardPhase.DRAINED;
                    needsReconcile = true;
                }
                needsReconcile |= shard.phase == ShardPhase.FAILED && now >= shard.retryAtMillis;
            }
            if (needsReconcile) {
                reconcile();
            }
        } catch (RuntimeException e) {
            LOG.error("internal error in the shard host", e);
        }
    }

    private void reconcile() {
        failures.keySet()
                .removeIf(key -> desired.shards().stream().noneMatch(s -> s.key().equals(key)));
        List<Action> actions;
        int rounds = 0;
        do {
            List<ObservedShard> observed =
                    hosted.values().stream().map(HostedShard::observed).toList();
            DesiredState wanted = leaving ? onlyServing(desired) : desired;
            actions =
                    Reconciler.next(wanted, observed, options.lentBytes(), time.monotonicMillis());
            actions.forEach(this::apply);
            rounds++;
        } while (!actions.isEmpty() && rounds < 2);
        drafts.reconcile(desired, hosted.values());
        distributeSpareMemory();
        snapshot = List.copyOf(hosted.values());
        if (leaving && hosted.isEmpty()) {
            empty.countDown();
        }
        ports.onChange().run();
    }

    /** Divides unused lent host memory among the engines' prefix caches. */
    private void distributeSpareMemory() {
        List<StageEngine> engines =
                hosted.values().stream()
                        .map(shard -> shard.engine)
                        .filter(Objects::nonNull)
                        .toList();
        long spare = Math.min(drafts.spareBytes(hosted.values()), options.hostBytes());
        long bytes = spare / Math.max(1, engines.size());
        engines.forEach(engine -> engine.setSpareBytes(bytes));
    }

    /** Keeps only the shards that are already serving: a leaving worker starts no new ones. */
    private DesiredState onlyServing(DesiredState all) {
        return new DesiredState(
                all.generation(),
                all.shards().stream()
                        .filter(shard -> {
                            HostedShard local = hosted.get(shard.key());
                            return local != null && local.phase == ShardPhase.SERVING;
                        })
                        .toList());
    }

    private void apply(Action action) {
        switch (action) {
            case Action.Fetch(DesiredShard spec) -> fetch(spec);
            case Action.Load(ShardKey key) -> ifHosted(key, this::load);
            case Action.Serve(ShardKey key) -> ifHosted(key, this::serve);
            case Action.Drain(ShardKey key) -> ifHosted(key, this::drain);
            case Action.Drop(ShardKey key) -> ifHosted(key, this::drop);
            case Action.Fail(ShardKey key, String reason) ->
                    ifHosted(key, shard -> fail(shard, reason));
        }
    }

    private void ifHosted(ShardKey key, Consumer<HostedShard> action) {
        HostedShard shard = hosted.get(key);
        if (shard != null) {
            action.accept(shard);
        }
    }

    private void fetch(DesiredShard spec) {
        HostedShard shard = new HostedShard(spec);
        hosted.put(spec.key(), shard);
        LOG.info("fetching {}", spec.key().description());
        Thread.ofVirtual()
                .name("fetch-" + spec.key().span())
                .start(() -> fetcher.fetch(shard, this::onFetched, this::postFailure));
    }

    /** Called on the fetch thread when the file is on disk. */
    private void onFetched(HostedShard shard, ShardFetcher.Fetched result) {
        post(() -> {
            StoredFile stored = result.stored();
            shard.manifest = result.manifest();
            shard.stored = stored;
            shard.memoryBytes = result.memoryBytes();
            shard.chatTemplate = result.chatTemplate();
            if (!isCurrent(shard)) {
                stored.close();
                return;
            }
            shard.phase = ShardPhase.FETCHED;
            reconcile();
        });
    }

    private void postFailure(HostedShard shard, String reason) {
        post(() -> {
            if (isCurrent(shard)) {
                fail(shard, reason);
                reconcile();
            }
        });
    }

    private boolean isCurrent(HostedShard shard) {
        return hosted.get(shard.key()) == shard && !shard.closing;
    }

    private void fail(HostedShard shard, String reason) {
        int count = failures.merge(shard.key(), 1, Integer::sum);
        unregister(shard);
        shard.phase = ShardPhase.FAILED;
        shard.failure = reason;
        shard.retryAtMillis = time.monotonicMillis() + options.retry().millis(count, random);
        LOG.info("{}: {}; will retry", shard.key().description(), reason);
        Thread.ofVirtual().name("release").start(shard::release);
    }

    private void load(HostedShard shard) {
        ModelManifest manifest = shard.manifest;
        StoredFile stored = shard.stored;
        if (manifest == null || stored == null) {
            throw new IllegalStateException("cannot load a shard that was not fetched");
        }
        shard.phase = ShardPhase.LOADING;
        StageEngine engine =
                new StageEngine(
                        shard.key().description(),
                        () -> open(shard, stored, manifest),
                        ports.links(),
                        EngineLimits.DEFAULT,
                        ports.logs(),
                        BatchPolicy.DEFAULT,
                        (state, reason) -> post(() -> onEngineStateChanged(shard, state, reason)),
                        ports.rerouting(),
                        time);
        shard.engine = engine;
        engine.launch();
    }

    /** Runs on the engine's thread. */
    private LoadedStage open(HostedShard shard, StoredFile stored, ModelManifest manifest)
            throws StageException {
        int kvCells = shard.spec.kvCells();
        try {
            int sequences = ModelSizes.maxSequences(manifest, kvCells);
            StageLoader.Loaded loaded =
                    ports.loader()
                            .load(
                                    stored.path(),
                                    shard.key().span(),
                                    manifest.blockCount(),
                                    options.stageOptions(kvCells, sequences));
            shard.weights.set(loaded);
            return loaded.stage();
        } catch (GgufException e) {
            throw new StageException(String.valueOf(e.getMessage()), e);
        }
    }

    private void onEngineStateChanged(HostedShard shard, EngineState state, String reason) {
        if (!isCurrent(shard)) {
            return;
        }
        switch (state) {
            case LOADING -> {}
            case DRAINING -> tick(); // an idle shard is drained at once

            case SERVING -> {
                if (shard.phase == ShardPhase.LOADING) {
                    shard.phase = ShardPhase.LOADED;
                    reconcile();
                }
            }
            case FAILED -> {
                fail(shard, reason);
                reconcile();
            }
            case STOPPED -> {
                fail(shard, "the stage's thread stopped unexpectedly");
                reconcile();
            }
        }
    }

    private void serve(HostedShard shard) {
        StageLoader.Loaded loaded = shard.weights.get();
        StageEngine engine = shard.engine;
        ModelManifest manifest = shard.manifest;
        if (loaded == null || engine == null || manifest == null) {
            throw new IllegalStateException("cannot serve a shard that was not loaded");
        }
        StageShape shape = engine.shape().join();
        ports.directory().register(shard.key().modelId(), shape, engine);
        ChatTemplate template = shard.chatTemplate;
        Vocabulary vocabulary = loaded.stage().vocabulary();
        if (shape.isHead() && vocabulary != null && template != null) {
            // Warm up: the first render loads classes, which would stall a client whose head fails
            // over to this worker.
            var _ =
                    template.render(
                            WARM_UP_CHAT, true, LocalDateTime.ofEpochSecond(0, 0, ZoneOffset.UTC));
            int context = Math.min(manifest.contextLength(), shape.kvCells());
            ports.heads()
                    .register(
                            new HostedHead(
                                    shard.key(),
                                    engine,
                                    vocabulary,
                                    template,
                                    context,
                                    shard.draft));
        }
        failures.remove(shard.key());
        shard.phase = ShardPhase.SERVING;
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
        shard.drainUntilMillis =
                leaving ? Long.MAX_VALUE : time.monotonicMillis() + options.drainMillis();
        shard.phase = ShardPhase.DRAINING;
        LOG.info("draining {}", shard.key().description());
    }

    private void drop(HostedShard shard) {
        if (shard.closing) {
            return;
        }
        if (shard.engine == null || shard.phase == ShardPhase.FAILED) {
            hosted.remove(shard.key());
            shard.release();
            return;
        }
        shard.closing = true;
        unregister(shard);
        Thread.ofVirtual()
                .name("release")
                .start(() -> {
                    shard.release();
                    post(() -> {
                        hosted.remove(shard.key(), shard);
                        reconcile();
                    });
                });
    }

    private void unregister(HostedShard shard) {
        if (shard.engine == null) {
            return;
        }
        ports.directory().unregister(shard.key().modelId(), shard.key().span());
        if (shard.key().span().isHead()) {
            ports.heads().unregister(shard.key());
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
            for (HostedShard shard : hosted.values()) {
                shard.drainUntilMillis = Long.MAX_VALUE;
                if (shard.engine != null) {
                    shard.engine.leave();
                }
            }
            reconcile();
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
            hosted.values().forEach(this::unregister);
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
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        drafts.close();
        all.forEach(HostedShard::release);
    }
}
