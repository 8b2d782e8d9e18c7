package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.proto.v1.PoolNotice;
import coop.sahkar.worker.agent.DrainDeadline;
import coop.sahkar.worker.agent.WorkerDrain;
import coop.sahkar.worker.agent.reconcile.ShardPhase;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The graceful shutdown of a simulated worker, following the rules of the real worker. It keeps
 * serving each shard while the pool assigns it, and exits with its last shard or on timeout.
 */
final class VirtualDrain {
    private static final long DRAIN_TIMEOUT_MILLIS = WorkerDrain.DEFAULT_TIMEOUT_SECONDS * 1000L;

    private static final long MAX_DRAIN_MILLIS = WorkerDrain.MAX_DRAIN_SECONDS * 1000L;
    private static final long TICK_MILLIS = 500;

    private final VirtualWorker worker;
    private final World world;
    private @Nullable DrainDeadline deadline;
    private boolean shardsReleased;
    private long startMillis;

    VirtualDrain(VirtualWorker worker, World world) {
        this.worker = worker;
        this.world = world;
    }

    void start() {
        startMillis = world.nowMillis();
        deadline = new DrainDeadline(startMillis, DRAIN_TIMEOUT_MILLIS, MAX_DRAIN_MILLIS);
    }

    boolean isStarted() {
        return deadline != null;
    }

    /** Checks the deadlines periodically until the worker has exited. */
    void tick() {
        if (deadline == null || !world.has(worker)) {
            return;
        }
        long now = world.nowMillis();
        if (worker.control().isAttached()) {
            deadline.observe(
                    PoolNotice.newBuilder()
                            .setReplacementLoading(!shardsReleased && isBeingReplaced())
                            .build(),
                    movingSessions(),
                    now);
        }
        if (now >= deadline.millis()) {
            world.trace().log(worker.id, "reaches its drain timeout");
            finish();
            return;
        }
        boolean mayWait = now < deadline.millis() - WorkerDrain.MIGRATION_RESERVE_MILLIS;
        if (!shardsReleased && !(mayWait && worker.control().isAttached())) {
            shardsReleased = true;
            worker.releaseAllShards();
        }
        worker.schedule(TICK_MILLIS, this::tick);
    }

    /** Whether another worker is downloading or loading a shard of this worker's models. */
    private boolean isBeingReplaced() {
        List<String> models = worker.shards().stream().map(shard -> shard.key.modelId()).toList();
        return world.workers().stream()
                .filter(VirtualWorker::isAvailableAndStaying)
                .flatMap(other -> other.shards().stream())
                .anyMatch(shard ->
                        models.contains(shard.key.modelId())
                                && (shard.phase == ShardPhase.FETCHING
                                        || shard.phase == ShardPhase.LOADING));
    }

    private int movingSessions() {
        return worker.stages().stream()
                .filter(stage -> stage.shard().phase == ShardPhase.DRAINING)
                .mapToInt(stage -> stage.engine().stats().sessions())
                .sum();
    }

    void finish() {
        world.stats().recordDrain(world.nowMillis() - startMillis, worker.shards().isEmpty());
        world.remove(worker);
    }
}
