package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.base.Backoff;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.worker.agent.host.ShardStateMachine;
import coop.sahkar.worker.agent.host.ShardStateMachine.Effect;
import coop.sahkar.worker.agent.host.ShardStateMachine.Event;
import coop.sahkar.worker.agent.host.ShardStateMachine.Instance;
import coop.sahkar.worker.agent.host.ShardStateMachine.Output;
import coop.sahkar.worker.agent.reconcile.DesiredState;
import coop.sahkar.worker.agent.reconcile.ShardPhase;
import coop.sahkar.worker.boundarylog.LogStorage;
import coop.sahkar.worker.boundarylog.SimulatedDisk;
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
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * A simulated worker: drives the production {@link ShardStateMachine} over a disk with simulated
 * latency. Work that is pending when it is paused continues when it resumes. Only its disk survives
 * a crash.
 */
final class VirtualWorker {
    private static final int LOG_PAGE_BYTES = 256;
    private static final long SLOW_WRITE_MILLIS = 200;
    private static final long LOAD_BYTES_PER_SECOND = 2_000_000_000;
    private static final long CACHED_FETCH_MILLIS = 100;
    private static final long DRAIN_MILLIS = 30_000;
    private static final long UNLOAD_MILLIS = 1;
    private static final Backoff RETRY = new Backoff(2000, 2000);

    final String id;
    final Hardware hardware;

    final VirtualUplink uplink = new VirtualUplink();

    private final World world;
    private final SeededRandom random;
    private final VirtualControl control;
    private final SortedMap<ShardKey, VirtualShard> shards = new TreeMap<>();
    private final SortedSet<ShardKey> onDisk = new TreeSet<>();

    /** The shards to download without loading them. */
    private List<ShardKey> prefetches = List.of();

    private @Nullable ShardKey prefetching;
    private VirtualSessionDirectory directory;
    private ShardStateMachine machine;
    private long nextTickMillis = Long.MAX_VALUE;
    private SimulatedDisk disk;
    private long diskFreeMillis;
    private final Deque<Runnable> postponed = new ArrayDeque<>();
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

    VirtualWorker(String id, Hardware hardware, World world, SeededRandom random) {

        this.id = id;
        this.hardware = hardware;
        this.world = world;
        this.random = random;
        this.directory = new VirtualSessionDirectory(this, world.ring());
        this.machine = new ShardStateMachine(DRAIN_MILLIS, RETRY, random.generator());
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
        int pageBytes = scenario.realSize() == null ? LOG_PAGE_BYTES : RealSize.LOG_PAGE_BYTES;
        return new SimulatedDisk(
                scenario.logBytes(), scenario.logPages(), pageBytes, this::writeLater);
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
        return machine.desired();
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
        newestGeneration = 0;
        hasAssignment = false;
        startedMillis = world.nowMillis();
        control.start();
        directory.sweepIdleSessions();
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
        prefetches = List.of();
        prefetching = null;
        for (VirtualShard shard : lost) {
            if (wasAvailable && shard.isServing()) {
                world.coverage().updateReplicaCount(shard.key, false);
            }
            if (shard.stage != null) {
                shard.stage.crash();
            }
        }
        directory = new VirtualSessionDirectory(this, world.ring());
        machine = new ShardStateMachine(DRAIN_MILLIS, RETRY, random.generator());
        nextTickMillis = Long.MAX_VALUE;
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
        handle(new ShardStateMachine.Leave());
        drain.tick();
    }

    /** Gives up all shards, regardless of further assignments. */
    void releaseAllShards() {
        handle(new ShardStateMachine.Assigned(new DesiredState(Long.MAX_VALUE, List.of())));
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
            handle(new ShardStateMachine.Assigned(next));
            if (!hasAssignment && !desired().shards().isEmpty()) {
                hasAssignment = true;
                world.stats().recordFirstAssignment(world.nowMillis() - startedMillis);
            }
        }
    }

    /** Handles the leader's list of shards to download ahead of a change. */
    void prefetch(ControlPath path, long stream, List<HeldShard> wanted) {
        if (up && path.stream == stream) {
            prefetches =
                    wanted.stream()
                            .map(shard -> new ShardKey(shard.modelId(), shard.span()))
                            .toList();
            startPrefetch();
        }
    }

    boolean isPrefetching(String modelId) {
        return prefetching != null && prefetching.modelId().equals(modelId);
    }

    /**
     * Downloads one prefetch at a time, once the assigned shards are on disk. Called with each
     * periodic report.
     */
    void startPrefetch() {
        if (prefetching != null
                || prefetches.isEmpty()
                || isLeaving()
                || shards.values().stream().anyMatch(shard -> shard.phase == ShardPhase.FETCHING)) {
            return;
        }
        for (ShardKey key : prefetches) {
            if (!onDisk.contains(key)
                    && world.publishers().isFetchable(key.modelId(), key.span())) {
                prefetching = key;
                long bytes = world.footprint(key.modelId()).weightBytes(key.span());
                schedule(downloadMillis(bytes), () -> onPrefetched(key, bytes));
                return;
            }
        }
    }

    private void onPrefetched(ShardKey key, long bytes) {
        prefetching = null;
        world.trace().log(id, "has prefetched " + key.description());
        world.stats().recordFetch(bytes);
        onDisk.add(key);
        control.report();
        startPrefetch();
    }

    private long downloadMillis(long bytes) {
        return 100 + bytes * 1000 / (hardware.fetchBytesPerSecond() / (slowDisk ? 10 : 1));
    }

    /** Reports a draining shard that has no sessions left. */
    void onShardDrained(VirtualShard shard) {
        handleAfter(1, new ShardStateMachine.Tick(List.of(shard.instance)));
    }

    private void handleAfter(long millis, Event event) {
        schedule(millis, () -> handle(event));
    }

    private void handle(Event event) {
        Output output = machine.handle(event, hardware.memoryBytes(), 0, world.nowMillis());
        machine.shards().forEach(this::copyState);
        output.effects().forEach(this::perform);
        scheduleTick();
        if (output.reconciled()) {
            world.invariants().checkReconciled(this);
            if (machine.hasLeft()) {
                drain.finish();
            } else {
                control.report();
            }
        }
    }

    /** Ticks only at the machine's deadlines; a periodic tick would dominate large simulations. */
    private void scheduleTick() {
        long dueMillis = machine.nextDeadlineMillis();
        if (dueMillis >= nextTickMillis) {
            return;
        }
        nextTickMillis = dueMillis;
        schedule(
                Math.max(1, dueMillis - world.nowMillis()),
                () -> {
                    if (nextTickMillis == dueMillis) {
                        nextTickMillis = Long.MAX_VALUE;
                        handle(new ShardStateMachine.Tick(List.of()));
                    }
                });
    }

    private void copyState(ShardStateMachine.Snapshot state) {
        VirtualShard shard = shards.get(state.shard().key());
        if (shard == null || !shard.instance.equals(state.shard())) {
            return; // a new instance, which the Fetch effect creates
        }
        shard.failure = state.failure();
        if (shard.phase != state.phase()) {
            boolean wasServing = shard.isServing();
            shard.phase = state.phase();
            world.trace().log(id, shard.phase + " " + shard.displayName());
            if (isAvailable() && wasServing != shard.isServing()) {
                world.coverage().updateReplicaCount(shard.key, shard.isServing());
            }
        }
    }

    private void perform(Effect effect) {
        switch (effect) {
            case ShardStateMachine.Fetch(Instance shard) -> fetch(shard);
            case ShardStateMachine.Load(Instance shard) -> {
                long millis = 50 + resources(shard).weightBytes * 1000 / LOAD_BYTES_PER_SECOND;
                handleAfter(millis, new ShardStateMachine.Loaded(shard));
            }
            case ShardStateMachine.Serve(Instance shard) -> serve(resources(shard));
            case ShardStateMachine.Drain(Instance shard) -> ifRunning(shard, VirtualStage::drain);
            case ShardStateMachine.MigrateSessions(Instance shard) ->
                    ifRunning(shard, VirtualStage::leave);
            case ShardStateMachine.Unregister(Instance shard) -> directory.unregister(shard.key());
            case ShardStateMachine.Release(Instance shard, String reason) -> {
                world.trace().log(id, "fails: " + reason);
                closeStage(shard);
                handleAfter(UNLOAD_MILLIS, new ShardStateMachine.Released(shard));
            }
            case ShardStateMachine.Unload(Instance shard) -> {
                closeStage(shard);
                schedule(
                        UNLOAD_MILLIS,
                        () -> {
                            remove(shard);
                            handle(new ShardStateMachine.Unloaded(shard));
                        });
            }
            case ShardStateMachine.Discard(Instance shard) -> remove(shard);
        }
    }

    private void fetch(Instance instance) {
        ShardKey key = instance.key();
        ModelFootprint footprint = world.footprint(key.modelId());
        long weight = footprint.weightBytes(key.span());
        long memory = footprint.memoryBytes(key.span(), instance.spec().kvCells(), KvMode.LEGACY);
        double seconds = (double) footprint.decodeBytes(key.span()) / hardware.bytesPerSecond();
        VirtualShard shard = new VirtualShard(instance, memory, weight, 1 + (int) (seconds * 1e6));
        shards.put(key, shard);
        boolean cached = onDisk.contains(key);

        long millis = cached ? CACHED_FETCH_MILLIS : downloadMillis(weight);
        boolean fetchable = cached || world.publishers().isFetchable(key.modelId(), key.span());
        if (!fetchable || (!cached && random.happens(0.03))) {
            handleAfter(
                    millis / 2,
                    new ShardStateMachine.Failed(instance, "the fetch was interrupted"));
        } else {
            schedule(millis, () -> onDownloaded(shard, cached));
        }
    }

    private void onDownloaded(VirtualShard shard, boolean cached) {
        if (shards.get(shard.key) != shard) {
            return; // cancelled by Discard
        }
        if (!cached) {
            world.stats().recordFetch(shard.weightBytes);
        }
        onDisk.add(shard.key);
        handle(new ShardStateMachine.Fetched(shard.instance, shard.memoryBytes));
    }

    private void serve(VirtualShard shard) {
        VirtualStage stage = new VirtualStage(this, shard, world);
        shard.stage = stage;
        directory.register(stage);
    }

    private void ifRunning(Instance shard, Consumer<VirtualStage> action) {
        VirtualStage stage = resources(shard).stage;
        if (stage != null) {
            action.accept(stage);
        }
    }

    private void closeStage(Instance shard) {
        ifRunning(shard, VirtualStage::close);
        resources(shard).stage = null;
    }

    private void remove(Instance shard) {
        if (resources(shard).isServing()) {
            throw new InvariantViolation(
                    id + " drops a serving shard: " + shard.key().description());
        }
        shards.remove(shard.key());
    }

    private VirtualShard resources(Instance instance) {
        VirtualShard shard = shards.get(instance.key());
        if (shard == null || !shard.instance.equals(instance)) {
            throw new InvariantViolation(
                    id + " acts on a shard that it does not have: " + instance.key().description());
        }
        return shard;
    }
}
