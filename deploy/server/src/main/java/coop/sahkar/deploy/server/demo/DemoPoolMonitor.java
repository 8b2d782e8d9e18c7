package coop.sahkar.deploy.server.demo;

import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.placement.PlacementController;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.v1.ModelStatus;
import coop.sahkar.proto.v1.ReachState;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;

/** Polls a demo pool's status on its coordinator and waits for conditions. */
final class DemoPoolMonitor {
    private static final int POLL_MILLIS = 50;

    /**
     * The part of the timeout that does not depend on model size, generous enough for a busy
     * machine. AOT training runs get more, since they run in the background. A process that exits
     * is noticed immediately.
     */
    private static final int BASE_TIMEOUT_SECONDS = AotCacheRecorder.isTrainingRun() ? 600 : 180;

    /** The throughput of a slow disk that all workers use at once. */
    private static final long SLOWEST_BYTES_PER_SECOND = 8L << 20;

    private static final long STABLE_NANOS =
            TimeUnit.MILLISECONDS.toNanos(2L * PlacementController.MAX_DEBOUNCE_MILLIS);
    private static final long PROGRESS_INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(5);

    /** A worker that has been silent for longer is considered suspended. */
    private static final int MAX_SILENT_MILLIS = 2_500;

    /** The reachability states in which a worker can be part of a route. */
    private static final Set<ReachState> ROUTABLE =
            EnumSet.of(ReachState.REACH_STATE_DIRECT, ReachState.REACH_STATE_RELAYED);

    private final Coordinator coordinator;
    private final Runnable checkProcessesAlive;
    private volatile long modelBytes;

    /**
     * Creates the monitor.
     *
     * @param checkProcessesAlive throws if a process has exited unexpectedly
     */
    DemoPoolMonitor(Coordinator coordinator, Runnable checkProcessesAlive) {
        this.coordinator = coordinator;
        this.checkProcessesAlive = checkProcessesAlive;
    }

    /** Sets how many bytes the workers must download and load, which extends the timeout. */
    void setModelBytes(long bytes) {
        modelBytes = bytes;
    }

    /**
     * Waits for a condition, with a timeout that grows with the model size.
     *
     * @throws DemoException on timeout
     */
    void await(String description, BooleanSupplier condition) throws InterruptedException {
        await(description, condition, _ -> {});
    }

    /**
     * Waits for a condition and reports progress.
     *
     * @param step periodically receives a progress message
     */
    void await(String description, BooleanSupplier condition, Consumer<String> step)
            throws InterruptedException {
        long startNanos = System.nanoTime();
        long seconds = BASE_TIMEOUT_SECONDS + modelBytes / SLOWEST_BYTES_PER_SECOND;
        long lastProgressNanos = startNanos;
        while (!condition.getAsBoolean()) {
            checkProcessesAlive.run();
            long now = System.nanoTime();
            if (now - startNanos > TimeUnit.SECONDS.toNanos(seconds)) {
                throw new DemoException(
                        "Waiting for %s took more than %d seconds.%s"
                                .formatted(description, seconds, explanations()));
            }
            if (now - lastProgressNanos > PROGRESS_INTERVAL_NANOS) {
                lastProgressNanos = now;
                step.accept(progress());
            }
            TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
        }
    }

    /** Waits until a condition has held for longer than the planner takes to react to a report. */
    void awaitStable(String description, BooleanSupplier condition) throws InterruptedException {
        AtomicLong sinceNanos = new AtomicLong(System.nanoTime());
        await(
                description,
                () -> {
                    if (!condition.getAsBoolean()) {
                        sinceNanos.set(System.nanoTime());
                    }
                    return System.nanoTime() - sinceNanos.get() > STABLE_NANOS;
                });
    }

    private String progress() {
        long doneBytes = 0;
        long totalBytes = 0;
        int serving = 0;
        int shards = 0;
        for (WorkerStatus worker : workers()) {
            for (ShardReport shard : worker.getShardsList()) {
                doneBytes += shard.getBytesDone();
                totalBytes += shard.getBytesTotal();
                serving += isServing(shard) ? 1 : 0;
                shards++;
            }
        }
        if (shards == 0) {
            String explanation = explanations().strip();
            return explanation.isEmpty()
                    ? "waiting for workers"
                    : explanation.replaceFirst("\\.$", "");
        }
        return "%s of %s fetched, %d of %d shards loaded"
                .formatted(
                        ByteSizes.format(doneBytes), ByteSizes.format(totalBytes), serving, shards);
    }

    private String explanations() {
        Function<ModelStatus, String> line = model -> " " + model.getExplanation();
        return String.join("", coordinator.models().stream().map(line).toList());
    }

    /** The last reported status of every worker. */
    List<WorkerStatus> workers() {
        return coordinator.status().getWorkersList();
    }

    long connectedWorkers() {
        return workers().stream().filter(WorkerStatus::getPresent).count();
    }

    /**
     * True if the model is served and every worker is connected and serves all its assigned shards.
     */
    boolean isHealthy(String modelId) {
        List<WorkerStatus> statuses = workers();
        return coordinator.models().stream()
                        .filter(model -> model.getModelId().equals(modelId))
                        .anyMatch(ModelStatus::getReady)
                && statuses.stream().allMatch(DemoPoolMonitor::servesAllAssigned);
    }

    private static boolean servesAllAssigned(WorkerStatus worker) {
        long serving = worker.getShardsList().stream().filter(DemoPoolMonitor::isServing).count();
        return worker.getPresent() && serving == worker.getAssignedCount();
    }

    static boolean isServing(ShardReport shard) {
        return shard.getState() == ShardState.SHARD_STATE_SERVING;
    }

    /**
     * True if every worker is reachable and holds one shard, and every shard has at least two
     * replicas.
     */
    boolean isReplicated() {
        Map<Integer, Integer> replicas = new TreeMap<>();
        for (WorkerStatus worker : workers()) {
            if (worker.getShardsCount() != 1 || !ROUTABLE.contains(worker.getReach())) {
                return false;
            }
            replicas.merge(worker.getShards(0).getSpan().getFirst(), 1, Integer::sum);
        }
        return replicas.values().stream().allMatch(count -> count > 1);
    }

    /** Waits until every connected worker has sent a fresh report without sessions. */
    void awaitIdle() throws InterruptedException {
        long startNanos = System.nanoTime();
        long deadline = startNanos + TimeUnit.SECONDS.toNanos(BASE_TIMEOUT_SECONDS);
        while (isBusy(startNanos) && System.nanoTime() < deadline) {
            TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
        }
    }

    private boolean isBusy(long sinceNanos) {
        long millis = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - sinceNanos);
        return workers().stream()
                .filter(WorkerStatus::getPresent)
                .filter(worker -> worker.getSilentMillis() < MAX_SILENT_MILLIS)
                .anyMatch(worker ->
                        worker.getSilentMillis() >= millis
                                || worker.getShardsList().stream()
                                        .anyMatch(shard -> shard.getSessions() > 0));
    }
}
