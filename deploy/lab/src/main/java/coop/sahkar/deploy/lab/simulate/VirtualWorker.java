package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.state.ModelFootprint;
import coop.sahkar.worker.agent.reconcile.Action;
import coop.sahkar.worker.agent.reconcile.DesiredShard;
import coop.sahkar.worker.agent.reconcile.DesiredState;
import coop.sahkar.worker.agent.reconcile.ObservedShard;
import coop.sahkar.worker.agent.reconcile.Reconciler;
import coop.sahkar.worker.agent.reconcile.ShardPhase;
import coop.sahkar.worker.boundarylog.LogStorage;
import coop.sahkar.worker.boundarylog.SimulatedDisk;
import coop.sahkar.worker.store.piece.ShardKey;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Deque;
import java.util.List;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/**
 * A simulated worker: the production reconciler over a disk with simulated latency. Work that is
 * pending when it is paused continues when it resumes. Only its disk survives a crash.
 */
final class VirtualWorker {
    private static final int LOG_PAGE_BYTES = 256;
    private static final long SLOW_WRITE_MILLIS = 200;
    private static final long LOAD_BYTES_PER_SECOND = 2_000_000_000;
    private static final long CACHED_FETCH_MILLIS = 100;
    private static final long DRAIN_MILLIS = 30_000;
    private static final long RETRY_MILLIS = 2000;

    final String id;
    final Hardware hardware;

    /** Whether it can be several stages of one route. */
    final boolean supportsMultipleStages;

    private final World world;
    private final SeededRandom random;
    private final VirtualControl control;
    private final SortedMap<ShardKey, VirtualShard> shards = new TreeMap<>();
    private final SortedSet<ShardKey> onDisk = new TreeSet<>();
    private final VirtualSessionDirectory directory;
    private SimulatedDisk disk;
    private long diskFreeMillis;
    private final Deque<Runnable> postponed = new ArrayDeque<>();
    private DesiredState desired = DesiredState.EMPTY;
    private boolean up;
    private boolean paused;
    private boolean slowDisk;
    private double slowness = 1;
    private long partitionMask;
    private VirtualDrain drain;
    private int boot;
    private long newestGeneration;
    private long startedMillis;
    private boolean hasAssignment;

    VirtualWorker(
            String id,
            Hardware hardware,
            boolean supportsMultipleStages,
            World world,
            SeededRandom random) {
        this.id = id;
        this.hardware = hardware;
        this.supportsMultipleStages = supportsMultipleStages;
        this.world = world;
        this.random = random;
        this.directory = new VirtualSessionDirectory(this, world.ring());
        this.disk = newDisk();
        this.drain = new VirtualDrain(this, world);
        this.control = new VirtualControl(this, world, random);
    }

    /** The storage shared by the boundary logs of all stages. */
    LogStorage logStorage() {
        return disk.storage();
    }

    private SimulatedDisk newDisk() {
        Scenario scenario = world.scenario();
        return new SimulatedDisk(
                scenario.logBytes(), scenario.logPages(), LOG_PAGE_BYTES, this::writeLater);
    }

    /** Runs disk writes sequentially, like the real disk thread. */
    private void writeLater(Runnable task) {
        long now = world.nowMillis();
        diskFreeMillis = Math.max(now, diskFreeMillis) + (slowDisk ? SLOW_WRITE_MILLIS : 1);
        schedule(diskFreeMillis - now, task);
    }

    /** A full disk rejects writes and keeps its contents. */
    void setDiskFull(boolean full) {
        disk.setFull(full);
    }

    /** Adds the counters of the live disk and stages to the statistics. */
    void collectStats() {
        world.stats().addDiskStats(disk);
        stages().forEach(stage -> world.stats().addStageStats(stage.engine().stats()));
    }

    VirtualSessionDirectory directory() {
        return directory;
    }

    /** The stages that are serving or draining. */
    List<VirtualStage> stages() {
        List<VirtualStage> stages = new ArrayList<>();
        for (VirtualShard shard : shards.values()) {
            if (shard.stage != null) {
                stages.add(shard.stage);
            }
        }
        return stages;
    }

    /** The stage that runs a shard, or null. */
    @Nullable VirtualStage stage(ShardKey key) {
        VirtualShard shard = shards.get(key);
        return shard == null ? null : shard.stage;
    }

    /** Changes on every start and crash, so that stale callbacks can be detected. */
    int boot() {
        return boot;
    }

    /** The factor by which batches take longer than normal. */
    double slowness() {
        return slowness;
    }

    void slowness(double factor) {
        slowness = factor;
    }

    /**
     * One bit for each partition that isolates this worker. Workers reach each other if their masks
     * are equal.
     */
    long partitionMask() {
        return partitionMask;
    }

    void partitionMask(long mask) {
        partitionMask = mask;
    }

    /** The control streams to the coordinators. */
    VirtualControl control() {
        return control;
    }

    List<ControlPath> paths() {
        return control.paths();
    }

    Collection<VirtualShard> shards() {
        return Collections.unmodifiableCollection(shards.values());
    }

    @Nullable VirtualShard shard(ShardKey key) {
        return shards.get(key);
    }

    /** The shards on disk, as reported to the coordinators. */
    List<HeldShard> onDisk() {
        return onDisk.stream().map(key -> new HeldShard(key.modelId(), key.span())).toList();
    }

    boolean isUp() {
        return up;
    }

    boolean isPaused() {
        return paused;
    }

    /** Whether the worker can run sessions and reach a coordinator. */
    boolean isAvailable() {
        return up && !paused && control.isConnected();
    }

    boolean isAvailableAndStaying() {
        return isAvailable() && !isLeaving();
    }

    boolean isLeaving() {
        return drain.isStarted();
    }

    DesiredState desired() {
        return desired;
    }

    /** The newest placement generation received since the last start. */
    long newestGeneration() {
        return newestGeneration;
    }

    int queuedCount() {
        return postponed.size() + control.maxQueued();
    }

    void start() {
        up = true;
        boot++;
        desired = DesiredState.EMPTY;
        newestGeneration = 0;
        hasAssignment = false;
        startedMillis = world.nowMillis();
        control.start();
    }

    /**
     * Kills the process without notice.
     *
     * @param closesConnections true if its connections are closed, as after a kill; false if they
     *     go silent, as after a power failure
     */
    void crash(boolean closesConnections) {
        boolean wasAvailable = isAvailable();
        control.crash(closesConnections);
        List<VirtualShard> lost = List.copyOf(shards.values());
        up = false;
        paused = false;
        drain = new VirtualDrain(this, world);
        boot++;
        postponed.clear();
        shards.clear();
        for (VirtualShard shard : lost) {
            if (wasAvailable && shard.isServing()) {
                world.coverage().updateReplicaCount(shard.key, false);
            }
            if (shard.stage != null) {
                shard.stage.crash();
            }
        }
        directory.clear();
        world.stats().addDiskStats(disk);
        disk = newDisk();
        diskFreeMillis = 0;
        world.ring().onWorkerDied(this, closesConnections);
        world.workload().onWorkerDied(this, closesConnections);
    }

    /** Starts a graceful shutdown and announces it to the coordinators. */
    void leave() {
        drain.start();
        control.announceLeaving();
        stages().forEach(VirtualStage::leave);
        reconcile();
        drain.tick();
    }

    /** Gives up all shards, regardless of further assignments. */
    void releaseAllShards() {
        desired = new DesiredState(Long.MAX_VALUE, List.of());
        reconcile();
    }

    /** Suspends the process, like SIGSTOP: it is alive but unresponsive. */
    void pause() {
        boolean wasAvailable = isAvailable();
        paused = true;
        updateCoverage(wasAvailable);
        world.ring().onPaused(this);
    }

    void resume() {
        paused = false;
        updateCoverage(false);
        List<Runnable> waiting = List.copyOf(postponed);
        postponed.clear();
        waiting.forEach(this::runWhenUnpaused);
        world.ring().onResumed(this);
    }

    /** Updates the coverage if the worker's availability has changed. */
    void updateCoverage(boolean wasAvailable) {
        boolean available = isAvailable();
        if (wasAvailable != available) {
            shards.values().stream()
                    .filter(VirtualShard::isServing)
                    .forEach(shard -> world.coverage().updateReplicaCount(shard.key, available));
        }
    }

    void setSlowDisk(boolean slow) {
        slowDisk = slow;
    }

    void runWhenUnpaused(Runnable action) {
        if (paused) {
            postponed.addLast(action);
        } else {
            action.run();
        }
    }

    /** Runs an action after a delay and any pause, unless the worker has crashed or restarted. */
    void schedule(long millis, Runnable action) {
        int atBoot = boot;
        world.scheduler()
                .after(
                        millis,
                        () -> {
                            if (boot == atBoot) {
                                runWhenUnpaused(() -> {
                                    if (boot == atBoot) {
                                        action.run();
                                    }
                                });
                            }
                        });
    }

    /** Handles an assignment from a coordinator. */
    void assign(ControlPath path, long stream, DesiredState next) {
        if (up && path.stream == stream && path.welcomed) {
            newestGeneration = Math.max(newestGeneration, next.generation());
            desired = desired.newest(next);
            if (!hasAssignment && !desired.shards().isEmpty()) {
                hasAssignment = true;
                world.stats().recordFirstAssignment(world.nowMillis() - startedMillis);
            }
            reconcile();
        }
    }

    private void reconcile() {
        List<Action> actions;
        int rounds = 0;
        do {
            List<ObservedShard> observed =
                    shards.values().stream().map(VirtualShard::observed).toList();
            DesiredState wanted = isLeaving() ? drain.retainServing(desired) : desired;
            actions = Reconciler.next(wanted, observed, hardware.memoryBytes(), world.nowMillis());
            actions.forEach(this::execute);
            rounds++;
        } while (!actions.isEmpty() && rounds < 2);
        world.invariants().checkReconciled(this);
        if (isLeaving() && shards.isEmpty()) {
            drain.finish();
        }
    }

    private void execute(Action action) {
        switch (action) {
            case Action.Fetch(DesiredShard desiredShard) -> fetch(desiredShard);
            case Action.Load(ShardKey key) -> load(key);
            case Action.Serve(ShardKey key) -> serve(key);
            case Action.Drain(ShardKey key) -> drain(key);
            case Action.Drop(ShardKey key) -> drop(key);
            case Action.Fail(ShardKey key, String reason) -> fail(key, reason);
        }
    }

    private void fetch(DesiredShard desiredShard) {
        ModelFootprint footprint = world.footprint(desiredShard.key().modelId());
        long weight = footprint.weightBytes(desiredShard.key().span());
        long memory = footprint.memoryBytes(desiredShard.key().span(), desiredShard.kvCells());
        double seconds =
                (double) footprint.decodeBytes(desiredShard.key().span())
                        / hardware.bytesPerSecond();
        VirtualShard shard =
                new VirtualShard(
                        desiredShard.key(),
                        desiredShard.kvCells(),
                        memory,
                        weight,
                        1 + (int) (seconds * 1e6));
        shards.put(desiredShard.key(), shard);
        boolean cached = onDisk.contains(desiredShard.key());
        long speed = hardware.fetchBytesPerSecond() / (slowDisk ? 10 : 1);
        long millis = cached ? CACHED_FETCH_MILLIS : 100 + weight * 1000 / speed;
        boolean fetchable =
                cached
                        || world.publishers()
                                .isFetchable(
                                        desiredShard.key().modelId(), desiredShard.key().span());
        if (!fetchable || (!cached && random.happens(0.03))) {
            schedule(
                    millis / 2,
                    () ->
                            ifCurrent(
                                    shard,
                                    ShardPhase.FETCHING,
                                    () -> {
                                        fail(shard.key, "the fetch was interrupted");
                                        onStateChanged();
                                    }));
            return;
        }
        schedule(
                millis,
                () ->
                        ifCurrent(
                                shard,
                                ShardPhase.FETCHING,
                                () -> {
                                    if (!cached) {
                                        world.stats().recordFetch(weight);
                                    }
                                    onDisk.add(shard.key);
                                    shard.phase = ShardPhase.FETCHED;
                                    onStateChanged();
                                }));
    }

    private void load(ShardKey key) {
        VirtualShard shard = setPhase(key, ShardPhase.LOADING);
        long millis = 50 + shard.weightBytes * 1000 / LOAD_BYTES_PER_SECOND;
        schedule(
                millis,
                () ->
                        ifCurrent(
                                shard,
                                ShardPhase.LOADING,
                                () -> {
                                    shard.phase = ShardPhase.LOADED;
                                    onStateChanged();
                                }));
    }

    private void serve(ShardKey key) {
        VirtualShard shard = setPhase(key, ShardPhase.SERVING);
        shard.stage = new VirtualStage(this, shard, world);
    }

    private void drain(ShardKey key) {
        VirtualShard shard = setPhase(key, ShardPhase.DRAINING);
        schedule(
                DRAIN_MILLIS,
                () -> {
                    if (!isLeaving()) {
                        ifCurrent(shard, ShardPhase.DRAINING, () -> onDrained(shard));
                    }
                });
        if (shard.stage == null) {
            onShardIdle(shard);
        } else {
            shard.stage.drain();
        }
    }

    /** Finishes draining a shard that has no sessions left. */
    void onShardIdle(VirtualShard shard) {
        if (shard.phase == ShardPhase.DRAINING) {
            schedule(1, () -> ifCurrent(shard, ShardPhase.DRAINING, () -> onDrained(shard)));
        }
    }

    private void onDrained(VirtualShard shard) {
        shard.phase = ShardPhase.DRAINED;
        if (shard.stage != null) {
            shard.stage.close();
            shard.stage = null;
        }
        onStateChanged();
    }

    private void drop(ShardKey key) {
        VirtualShard shard = shards.remove(key);
        if (shard != null && shard.isServing()) {
            throw new InvariantViolation(id + " drops a serving shard: " + key.description());
        }
    }

    private void fail(ShardKey key, String reason) {
        VirtualShard shard = setPhase(key, ShardPhase.FAILED);
        shard.retryAtMillis = world.nowMillis() + RETRY_MILLIS;
        world.trace().log(id, "fails: " + reason);
        schedule(RETRY_MILLIS, () -> ifCurrent(shard, ShardPhase.FAILED, this::onStateChanged));
    }

    private VirtualShard setPhase(ShardKey key, ShardPhase phase) {
        VirtualShard shard = shards.get(key);
        if (shard == null) {
            throw new InvariantViolation(
                    id + " acts on a shard that it does not have: " + key.description());
        }
        boolean wasServing = shard.isServing();
        shard.phase = phase;
        world.trace().log(id, phase + " " + shard.displayName());
        if (isAvailable() && wasServing != shard.isServing()) {
            world.coverage().updateReplicaCount(key, shard.isServing());
        }
        return shard;
    }

    private void ifCurrent(VirtualShard shard, ShardPhase phase, Runnable action) {
        if (shards.get(shard.key) == shard && shard.phase == phase) {
            action.run();
        }
    }

    /** Reconciles and reports immediately after a local state change. */
    private void onStateChanged() {
        reconcile();
        control.report();
    }
}
