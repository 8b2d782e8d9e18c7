package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.command.Command.AnnounceCoordinator;
import coop.sahkar.coordinator.state.command.Command.PublishModel;
import coop.sahkar.coordinator.state.command.Command.RaiseLevel;
import coop.sahkar.coordinator.state.command.Command.SetContextLength;
import coop.sahkar.coordinator.state.command.Command.SetPolicy;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.deploy.lab.common.EventScheduler;
import coop.sahkar.governance.Policy;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.ModelFootprint;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** One simulated pool: owns all its components and drives the run from start to end. */
final class World {
    private static final long START_MILLIS = 1_000_000;
    private static final long SECOND = 1000;
    private static final long COMPLETION_TIMEOUT_MILLIS = TimeUnit.MINUTES.toMillis(15);
    private static final int CHECK_EVERY_MILLIS = 30_000;

    private final Scenario scenario;
    private static final int MAX_SHARD_ALL_WORKERS = 4;

    private final Supplier<PlacementStrategy> strategyFactory;
    private final EventScheduler scheduler = new EventScheduler(START_MILLIS);
    private final Trace trace;
    private final SimulationStats stats = new SimulationStats();
    private final Invariants invariants = new Invariants();
    private final ActualCoverage coverage;
    private final VirtualLog log;
    private final VirtualWorkload workload;
    private final VirtualRing ring;
    private final VirtualFaults faults;
    private final GapMonitor gapMonitor;
    private final VirtualPublishers publishers;
    private final VirtualOwners owners;
    private final @Nullable VirtualAgent agent;
    private final SeededRandom joinRandom;
    private final SeededRandom requestRandom;

    /** Whether every model is sharded across all workers of a small pool. */
    private final boolean shardAcrossAll;

    private final List<VirtualCoordinator> coordinators = new ArrayList<>();
    private final SortedMap<String, VirtualWorker> byId = new TreeMap<>();
    private final List<VirtualWorker> workers = new ArrayList<>();
    private final List<String> models = new ArrayList<>();
    private int joined;
    private @Nullable InvariantViolation violation;

    World(
            Scenario scenario,
            Consumer<String> traceListener,
            Supplier<PlacementStrategy> strategyFactory,
            MessageInterceptor interceptor) {
        this.strategyFactory = strategyFactory;
        SeededRandom random = new SeededRandom(scenario.seed() * 0x9E3779B97F4A7C15L + 1);
        this.scenario = scenario;
        this.trace = new Trace(scheduler, traceListener);
        this.coverage = new ActualCoverage(scheduler, trace);
        boolean replay = scenario.checksEveryEvent();
        SeededRandom usageRandom = new SeededRandom(scenario.seed() * 0x9E3779B97F4A7C15L + 2);
        this.log =
                new VirtualLog(
                        scheduler, random.split(), usageRandom.split(), trace, invariants, replay);
        this.workload = new VirtualWorkload(this, random.split());
        this.ring = new VirtualRing(this, interceptor, random.split());
        this.faults = new VirtualFaults(this, random.split());
        this.gapMonitor = new GapMonitor(this);
        this.joinRandom = random.split();
        this.requestRandom = random.split();
        SeededRandom layoutRandom = new SeededRandom(scenario.seed() * 0x9E3779B97F4A7C15L + 3);
        this.publishers =
                new VirtualPublishers(
                        this, new SeededRandom(scenario.seed() * 0x9E3779B97F4A7C15L + 4));
        this.owners =
                new VirtualOwners(
                        this, new SeededRandom(scenario.seed() * 0x9E3779B97F4A7C15L + 5));
        RealSize size = scenario.realSize();
        this.agent = size == null ? null : new VirtualAgent(this, size, requestRandom);
        var _ = layoutRandom.happens(0.3); // The seeds that tests pin depend on this draw.
        this.shardAcrossAll =
                layoutRandom.happens(0.5) && scenario.workers() <= MAX_SHARD_ALL_WORKERS;
        for (int i = 1; i <= scenario.coordinators(); i++) {
            String id = "coordinator-" + i;
            VirtualLog.Replica replica = log.replica(id);
            VirtualUsagePoster usagePoster =
                    new VirtualUsagePoster(id, this, replica, usageRandom.split());
            coordinators.add(
                    new VirtualCoordinator(id, this, replica, usagePoster, random.split()));
        }
        for (int i = 0; i < scenario.models(); i++) {
            ModelManifest manifest =
                    size == null ? SimulatedModels.random(i, random) : size.manifest();
            scheduler.after(3 * SECOND + random.below(10_000), () -> publish(manifest, random));
        }
    }

    /** Runs the fault phase, the healing phase and the final checks; throws on a violation. */
    void run() {
        coordinators.forEach(VirtualCoordinator::start);
        scheduler.after(3 * SECOND, () -> setPolicy(scenario.policy()));
        for (int i = 0; i < scenario.workers(); i++) {
            join(4 * SECOND + joinRandom.below(15_000));
        }
        scheduler.every(SECOND, gapMonitor::tick);
        scheduler.every(SECOND, this::sampleTokenCapacity);
        scheduler.after(40 * SECOND, faults::start);
        if (scenario.generationsPerSecond() > 0) {
            scheduleNextRequest();
        }
        long faultsEndMillis = START_MILLIS + scenario.faultMillis();
        runUntil(faultsEndMillis);
        if (agent != null) {
            agent.start();
            while (!agent.checkDone()) {
                runUntil(scheduler.now() + 5 * SECOND);
            }
            faultsEndMillis = scheduler.now();
        }
        trace.log("world", "heals");
        faults.heal();
        resetAllGapTimers();
        runUntil(faultsEndMillis + scenario.healMillis() / 2);
        gapMonitor.expectStablePlacement();
        runUntil(faultsEndMillis + scenario.healMillis());
        invariants.checkAll(this);
        if (!gapMonitor.isPlacementStable()) {
            // The wait for an absent worker outlasts the faults, and its end starts a move.
            runUntil(
                    Math.max(scheduler.now(), faultsEndMillis + Liveness.MAX_OUTAGE_MILLIS)
                            + scenario.healMillis() / 2);
            gapMonitor.expectStablePlacement();
            runUntil(scheduler.now() + scenario.healMillis() / 2);
        }
        gapMonitor.checkPlacementStable();
        awaitQuiescence();
        gapMonitor.checkCovered();
        requestCoveredModels();
        awaitQuiescence();
        long idleMillis = scenario.engineLimits().idleMillis();
        long releaseMillis = idleMillis + Math.max(idleMillis, scenario.prefixCacheMillis());
        runUntil(scheduler.now() + releaseMillis);
        workers.forEach(worker -> worker.stages().forEach(invariants::checkReleased));
        coordinators.stream()
                .filter(VirtualCoordinator::isUp)
                .forEach(coordinator -> coordinator.usagePoster().flushAndCheck());
    }

    /** Runs until every generation has ended and no gap is being closed, even on slow workers. */
    private void awaitQuiescence() {
        long deadlineMillis = scheduler.now() + COMPLETION_TIMEOUT_MILLIS;
        while (!workload.running().isEmpty() || gapMonitor.isAnyGapClosing()) {
            if (scheduler.now() >= deadlineMillis) {
                throw new InvariantViolation(
                        "the world has healed, gaps are in %s, and %d generations neither finish nor fail: %s"
                                .formatted(
                                        coverage.uncoveredModels(),
                                        workload.running().size(),
                                        workload.running().stream()
                                                .map(VirtualGeneration::id)
                                                .toList()));
            }
            runUntil(scheduler.now() + 5 * SECOND);
        }
    }

    /** Submits a request that must succeed to every covered model, after the world has healed. */
    private void requestCoveredModels() {
        List<String> gaps = coverage.uncoveredModels();
        models.stream().filter(model -> !gaps.contains(model)).forEach(workload::submitMustSucceed);
    }

    private void runUntil(long endMillis) {
        long nextCheck = scheduler.now() + CHECK_EVERY_MILLIS;
        long checked = 0;
        while (scheduler.step(endMillis)) {
            if (violation != null) {
                throw violation;
            }
            long changes = trace.poolEventCount();
            boolean changed = scenario.checksEveryEvent() && changes != checked;
            if (changed || scheduler.now() >= nextCheck) {
                invariants.checkAll(this);
                nextCheck = scheduler.now() + CHECK_EVERY_MILLIS;
                checked = changes;
            }
        }
    }

    private void sampleTokenCapacity() {
        double bytesPerSecond = 0;
        for (VirtualWorker worker : workers) {
            bytesPerSecond += worker.isAvailable() ? worker.hardware.bytesPerSecond() : 0;
        }
        double bytesPerToken =
                models.stream()
                        .map(this::footprint)
                        .mapToLong(f -> f.decodeBytes(new Span(0, f.blockCount())))
                        .average()
                        .orElse(0);
        if (bytesPerToken > 0) {
            stats.addTokenCapacity(bytesPerSecond / bytesPerToken);
        }
    }

    private void scheduleNextRequest() {
        scheduler.after(
                requestRandom.millisUntilNext(scenario.generationsPerSecond()),
                () -> {
                    if (!models.isEmpty() && isGeneratingRequests()) {
                        workload.submit(requestRandom.pick(models));
                    }
                    if (isGeneratingRequests()) {
                        scheduleNextRequest();
                    }
                });
    }

    /** Whether clients still send random requests. */
    boolean isGeneratingRequests() {
        long end = START_MILLIS + scenario.faultMillis() + scenario.healMillis() / 4;
        return scheduler.now() < end;
    }

    boolean isInjectingFaults() {
        return scheduler.now() < START_MILLIS + scenario.faultMillis();
    }

    /** Adds the counters of the remaining workers to the statistics. */
    void collectStats() {
        workers.forEach(VirtualWorker::collectStats);
    }

    private void setPolicy(Policy policy) {
        VirtualCoordinator coordinator = anyCoordinator(joinRandom);
        try {
            if (coordinator != null) {
                var _ = coordinator.log().propose(new SetPolicy(policy));
                raiseLevel(coordinator);
                return;
            }
        } catch (LogUnavailableException e) {
            trace.log("world", "waits for a leader");
        }
        scheduler.after(SECOND, () -> setPolicy(policy));
    }

    private void raiseLevel(VirtualCoordinator proposer) {
        for (VirtualCoordinator coordinator : coordinators) {
            CoordinatorRecord record =
                    new CoordinatorRecord(coordinator.id, "", FeatureLevel.SUPPORTED, "");
            var _ = proposer.log().propose(new AnnounceCoordinator(record));
        }
        var _ = proposer.log().propose(new RaiseLevel(FeatureLevel.SUPPORTED));
    }

    private void publish(ModelManifest manifest, SeededRandom random) {
        VirtualCoordinator coordinator = anyCoordinator(random);
        try {
            if (coordinator != null) {
                int randomStages = random.happens(0.3) ? 1 + random.below(4) : 0;
                int minStages =
                        agent != null
                                ? RealSize.STAGES
                                : shardAcrossAll ? scenario.workers() : randomStages;
                PublishModel command =
                        new PublishModel(
                                manifest,
                                List.of("https://models.test/" + manifest.name()),
                                minStages,
                                nowMillis());
                coverage.publish(manifest.id(), manifest.blockCount());
                var refusal = coordinator.log().propose(command);
                if (refusal.isPresent()) {
                    throw new InvariantViolation("a model is refused: " + refusal.get().message());
                }
                if (agent != null) {
                    var _ =
                            coordinator
                                    .log()
                                    .propose(
                                            new SetContextLength(
                                                    manifest.id(), RealSize.CONTEXT_TOKENS));
                }
                models.add(manifest.id());
                trace.log(manifest.name(), "is published");
                if (scenario.publishersExit()) {
                    publishers.onPublished(manifest.id());
                }
                return;
            }
        } catch (LogUnavailableException e) {
            trace.log(manifest.name(), "cannot be published yet");
        }
        scheduler.after(SECOND, () -> publish(manifest, random));
    }

    /** Starts a new worker after a delay. */
    void join(long afterMillis) {
        String digits = Integer.toString(100_000 + joined++).substring(1);
        RealSize size = scenario.realSize();
        Hardware hardware = size == null ? Hardware.random(joinRandom) : size.hardware(joinRandom);
        VirtualWorker worker = new VirtualWorker("w" + digits, hardware, this, joinRandom.split());

        for (VirtualCoordinator coordinator : coordinators) {
            worker.control()
                    .add(new ControlPath(worker, coordinator, scheduler, joinRandom.split()));
        }
        scheduler.after(
                afterMillis,
                () ->
                        owners.enrol(
                                worker.id,
                                () -> {
                                    byId.put(worker.id, worker);
                                    workers.add(worker);
                                    trace.log(
                                            worker.id,
                                            "joins with "
                                                    + ByteSizes.format(hardware.memoryBytes()));
                                    worker.start();
                                }));
    }

    void remove(VirtualWorker worker) {
        byId.remove(worker.id);
        workers.remove(worker);
        if (worker.isUp()) {
            worker.crash(true);
        }
        ring.forget(worker);
    }

    boolean has(VirtualWorker worker) {
        return byId.get(worker.id) == worker;
    }

    @Nullable VirtualWorker worker(String id) {
        return byId.get(id);
    }

    @Nullable VirtualWorker anyWorker(SeededRandom random) {
        return workers.isEmpty() ? null : random.pick(workers);
    }

    @Nullable VirtualCoordinator anyCoordinator(SeededRandom random) {
        List<VirtualCoordinator> up =
                coordinators.stream().filter(VirtualCoordinator::isUp).toList();
        return up.isEmpty() ? null : random.pick(up);
    }

    List<VirtualCoordinator> coordinators() {
        return Collections.unmodifiableList(coordinators);
    }

    Collection<VirtualWorker> workers() {
        return Collections.unmodifiableList(workers);
    }

    ModelFootprint footprint(String modelId) {
        return model(modelId).footprint();
    }

    ModelRecord model(String modelId) {
        ModelRecord model = log.committed().models().get(modelId);
        if (model == null) {
            throw new InvariantViolation(
                    "a worker is assigned a shard of an unknown model: " + modelId);
        }
        return model;
    }

    /** Restarts the gap timers of a worker's models after a fault hit that worker. */
    void resetGapTimers(VirtualWorker worker) {
        worker.shards().forEach(shard -> gapMonitor.resetTimer(shard.key.modelId()));
        log.committed().placement().of(worker.id).forEach(s -> gapMonitor.resetTimer(s.modelId()));
    }

    /** Restarts all gap timers after a fault that may delay any recovery. */
    void resetAllGapTimers() {
        models.forEach(gapMonitor::resetTimer);
    }

    PlacementStrategy newPlacementStrategy() {
        return strategyFactory.get();
    }

    Scenario scenario() {
        return scenario;
    }

    EventScheduler scheduler() {
        return scheduler;
    }

    long nowMillis() {
        return scheduler.now();
    }

    Trace trace() {
        return trace;
    }

    SimulationStats stats() {
        return stats;
    }

    Invariants invariants() {
        return invariants;
    }

    ActualCoverage coverage() {
        return coverage;
    }

    VirtualLog log() {
        return log;
    }

    Policy policy() {
        return log.committed().policy();
    }

    VirtualPublishers publishers() {
        return publishers;
    }

    VirtualOwners owners() {
        return owners;
    }

    VirtualWorkload workload() {
        return workload;
    }

    VirtualFaults faults() {
        return faults;
    }

    VirtualRing ring() {
        return ring;
    }

    /** The virtual time in nanoseconds, for the engines. */
    long nowNanos() {
        return TimeUnit.MILLISECONDS.toNanos(scheduler.now());
    }

    /**
     * Reports a violation from code whose callers catch exceptions. The run ends after the current
     * event.
     */
    void reportViolation(String message) {
        if (violation == null) {
            violation = new InvariantViolation(message);
        }
    }

    double availability() {
        return coverage.availability(START_MILLIS);
    }

    double simulatedSeconds() {
        return (scheduler.now() - START_MILLIS) / 1000.0;
    }
}
