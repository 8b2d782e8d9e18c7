package coop.sahkar.worker.agent;

import coop.sahkar.proto.time.Time;
import coop.sahkar.worker.agent.host.ShardHost;
import coop.sahkar.worker.store.piece.ShardKey;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/**
 * Drains a worker for a graceful shutdown. The worker keeps serving while the coordinators place
 * replacements for the shards that only it serves. Each shard migrates its sessions once it is
 * unassigned. If the coordinators take too long or are unreachable, the sessions are migrated
 * anyway.
 */
public final class WorkerDrain {
    /** The default of {@code --drain-timeout}. */
    public static final int DEFAULT_TIMEOUT_SECONDS = 60;

    /**
     * The end of the timeout is reserved for migrating sessions off shards that are still assigned.
     */
    public static final long MIGRATION_RESERVE_MILLIS = 10_000;

    private static final long POLL_MILLIS = 100;

    private final ShardHost host;
    private final BooleanSupplier attached;
    private final Time time;
    private volatile boolean aborted;

    /**
     * Prepares the drain.
     *
     * @param attached whether any coordinator is connected
     */
    WorkerDrain(ShardHost host, BooleanSupplier attached, Time time) {
        this.host = host;
        this.attached = attached;
        this.time = time;
    }

    /**
     * Waits until the last session has left, the timeout expires or {@link #abortWait} is called.
     *
     * @param onStillServing periodically receives the shards that are served until their
     *     replacements are ready
     * @return whether all sessions have left
     */
    boolean drain(long timeoutMillis, Consumer<List<ShardKey>> onStillServing)
            throws InterruptedException {
        long deadline = time.monotonicMillis() + timeoutMillis;
        long releaseDeadline =
                deadline - Math.min(time.stretch(MIGRATION_RESERVE_MILLIS), timeoutMillis / 2);
        host.leave();
        boolean awaitingReplacements = true;
        while (!aborted) {
            long now = time.monotonicMillis();
            if (awaitingReplacements && (now >= releaseDeadline || !attached.getAsBoolean())) {
                awaitingReplacements = false;
                host.unassignAll();
            }
            if (host.awaitEmpty(Math.clamp(deadline - now, 0, POLL_MILLIS))) {
                return true;
            }
            if (now >= deadline) {
                return false;
            }
            onStillServing.accept(host.servingShards());
        }
        return false;
    }

    /**
     * Drains without waiting for the coordinators; sessions that find no other worker within the
     * timeout end. The wait is in real time, so that closing finishes even if the clock is paused.
     */
    boolean drainImmediately(long timeoutMillis) throws InterruptedException {
        host.leave();
        host.unassignAll();
        return host.awaitEmpty(aborted ? 0 : timeoutMillis);
    }

    /** Stops waiting for sessions to leave. */
    void abortWait() {
        aborted = true;
    }
}
