package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.worker.agent.WorkerDrain;

/**
 * The graceful shutdown of a simulated worker, following the rules of the real worker. It keeps
 * serving each shard while the pool assigns it, and exits with its last shard or on timeout.
 */
final class VirtualDrain {
    private static final long DRAIN_TIMEOUT_MILLIS = WorkerDrain.DEFAULT_TIMEOUT_SECONDS * 1000L;

    private static final long TICK_MILLIS = 500;

    private final VirtualWorker worker;
    private final World world;
    private boolean started;
    private boolean shardsReleased;
    private long startMillis;

    VirtualDrain(VirtualWorker worker, World world) {
        this.worker = worker;
        this.world = world;
    }

    void start() {
        started = true;
        startMillis = world.nowMillis();
    }

    boolean isStarted() {
        return started;
    }

    /** Checks the deadlines periodically until the worker has exited. */
    void tick() {
        if (!started || !world.has(worker)) {
            return;
        }
        long elapsedMillis = world.nowMillis() - startMillis;
        if (elapsedMillis >= DRAIN_TIMEOUT_MILLIS) {
            world.trace().log(worker.id, "reaches its drain timeout");
            finish();
            return;
        }
        boolean mayWait =
                elapsedMillis < DRAIN_TIMEOUT_MILLIS - WorkerDrain.MIGRATION_RESERVE_MILLIS;
        if (!shardsReleased && !(mayWait && worker.control().isAttached())) {
            shardsReleased = true;
            worker.releaseAllShards();
        }
        worker.schedule(TICK_MILLIS, this::tick);
    }

    void finish() {
        world.stats().recordDrain(world.nowMillis() - startMillis, worker.shards().isEmpty());
        world.remove(worker);
    }
}
