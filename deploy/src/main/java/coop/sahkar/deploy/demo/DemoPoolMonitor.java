package coop.sahkar.deploy.demo;

import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.deploy.terminal.HumanFormat;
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
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;

/** Looks at a demo's pool, as its coordinator sees it, and waits for what it is to become. */
final class DemoPoolMonitor {
    private static final int POLL_MILLIS = 50;

    /**
     * For what takes no longer with a larger model, on a machine that has much else to do; records
     * are made in the background, when others have work for the processors. Who ends too early is
     * noticed at once.
     */
    private static final int PATIENCE_SECONDS = AotCacheRecorder.records() ? 600 : 180;

    /** A slow disk, of which all workers read and write at once. */
    private static final long SLOWEST_BYTES_PER_SECOND = 8L << 20;

    /** How often it is said how far the workers are. */
    private static final long TELLING_NANOS = TimeUnit.SECONDS.toNanos(5);

    /** A worker that was not heard of for longer has been stopped. */
    private static final int MOST_SILENT_MILLIS = 2_500;

    /** How a worker must be reached for routes to lead through it. */
    private static final Set<ReachState> ROUTABLE =
            EnumSet.of(ReachState.REACH_STATE_DIRECT, ReachState.REACH_STATE_RELAYED);

    private final Coordinator coordinator;
    private final Runnable firstDead;
    private volatile long modelBytes;

    /**
     * @param firstDead throws if a process has ended that should not
     */
    DemoPoolMonitor(Coordinator coordinator, Runnable firstDead) {
        this.coordinator = coordinator;
        this.firstDead = firstDead;
    }

    /** The workers are to fetch and load so much. */
    void expect(long bytes) {
        modelBytes = bytes;
    }

    /**
     * Waits, the longer the larger the model is.
     *
     * @throws DemoException in a sentence, if it takes too long
     */
    void await(String what, BooleanSupplier done) throws InterruptedException {
        await(what, done, _ -> {});
    }

    /**
     * The same.
     *
     * @param step is told now and then how far the workers are
     */
    void await(String what, BooleanSupplier done, Consumer<String> step)
            throws InterruptedException {
        long begun = System.nanoTime();
        long seconds = PATIENCE_SECONDS + modelBytes / SLOWEST_BYTES_PER_SECOND;
        long told = begun;
        while (!done.getAsBoolean()) {
            firstDead.run();
            long now = System.nanoTime();
            if (now - begun > TimeUnit.SECONDS.toNanos(seconds)) {
                throw new DemoException(
                        "Waiting for %s took more than %d seconds.%s"
                                .formatted(what, seconds, explanations()));
            }
            if (now - told > TELLING_NANOS) {
                told = now;
                step.accept(progress());
            }
            TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
        }
    }

    private String progress() {
        long here = 0;
        long all = 0;
        int serving = 0;
        int parts = 0;
        for (WorkerStatus worker : workers()) {
            for (ShardReport shard : worker.getShardsList()) {
                here += shard.getBytesDone();
                all += shard.getBytesTotal();
                serving += serves(shard) ? 1 : 0;
                parts++;
            }
        }
        if (parts == 0) {
            String why = explanations().strip();
            return why.isEmpty() ? "waiting for workers" : why.replaceFirst("\\.$", "");
        }
        return "%s of %s fetched, %d of %d parts loaded"
                .formatted(HumanFormat.bytes(here), HumanFormat.bytes(all), serving, parts);
    }

    private String explanations() {
        Function<ModelStatus, String> line = model -> " " + model.getExplanation();
        return String.join("", coordinator.models().stream().map(line).toList());
    }

    /** Every worker as it last reported. */
    List<WorkerStatus> workers() {
        return coordinator.status().getWorkersList();
    }

    /** How many workers are here. */
    long present() {
        return workers().stream().filter(WorkerStatus::getPresent).count();
    }

    /** Whether the model is served, every worker is here, and each serves all that it should. */
    boolean whole(String modelId) {
        List<WorkerStatus> crew = workers();
        return coordinator.models().stream()
                        .filter(model -> model.getModelId().equals(modelId))
                        .anyMatch(ModelStatus::getReady)
                && crew.stream().allMatch(DemoPoolMonitor::settled);
    }

    private static boolean settled(WorkerStatus worker) {
        long serving = worker.getShardsList().stream().filter(DemoPoolMonitor::serves).count();
        return worker.getPresent() && serving == worker.getAssignedCount();
    }

    static boolean serves(ShardReport shard) {
        return shard.getState() == ShardState.SHARD_STATE_SERVING;
    }

    /** Whether every worker serves one part and can be reached, and each part has two holders. */
    boolean spared() {
        Map<Integer, Integer> holders = new TreeMap<>();
        for (WorkerStatus worker : workers()) {
            if (worker.getShardsCount() != 1 || !ROUTABLE.contains(worker.getReach())) {
                return false;
            }
            holders.merge(worker.getShards(0).getSpan().getFirst(), 1, Integer::sum);
        }
        return holders.values().stream().allMatch(count -> count > 1);
    }

    /** Waits until every worker that is here has reported anew, and that it has no session. */
    void awaitIdle() throws InterruptedException {
        long begun = System.nanoTime();
        long end = begun + TimeUnit.SECONDS.toNanos(PATIENCE_SECONDS);
        while (busy(begun) && System.nanoTime() < end) {
            TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
        }
    }

    private boolean busy(long sinceNanos) {
        long millis = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - sinceNanos);
        return workers().stream()
                .filter(WorkerStatus::getPresent)
                .filter(worker -> worker.getSilentMillis() < MOST_SILENT_MILLIS)
                .anyMatch(worker ->
                        worker.getSilentMillis() >= millis
                                || worker.getShardsList().stream()
                                        .anyMatch(shard -> shard.getSessions() > 0));
    }
}
