package coop.sahkar.worker.agent;

import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.PoolNotice;
import coop.sahkar.worker.agent.host.ShardHost;
import coop.sahkar.worker.agent.reconcile.ShardPhase;
import coop.sahkar.worker.agent.reconcile.ShardStatus;
import coop.sahkar.worker.engine.session.StageStats;
import coop.sahkar.worker.external.EngineHost;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * Drains a worker for a graceful shutdown. The worker keeps serving while the coordinators place
 * replacements for the shards that only it serves. Each shard migrates its sessions once it is
 * unassigned. If the replacements stall or the coordinators are unreachable, the sessions are
 * migrated anyway.
 */
public final class WorkerDrain {
    /** Without {@code --drain-timeout}: how long a drain may last without progress. */
    public static final int DEFAULT_TIMEOUT_SECONDS = 60;

    /** How long a drain may last while it makes progress. */
    public static final int MAX_DRAIN_SECONDS = 4 * 60 * 60;

    /** The upper limit of {@link #handoverSeconds}, so that a donor's hours stay useful. */
    static final int MAX_HANDOVER_SECONDS = 2 * 60 * 60;

    /** The time to find a successor and open its route. */
    private static final int HANDOVER_SETUP_SECONDS = 30;

    /** A wide row on an uplink of 20 Mbit/s. */
    private static final double SEND_SECONDS_PER_ROW = 0.006;

    /** A CPU that prefills a quantized shard. */
    private static final double COMPUTE_SECONDS_PER_ROW_AND_BYTE = 2.5e-12;

    /**
     * The end of the timeout is reserved for migrating sessions off shards that are still assigned.
     */
    public static final long MIGRATION_RESERVE_MILLIS = 10_000;

    private static final long POLL_MILLIS = 100;

    /**
     * What a drain is waiting for.
     *
     * @param stillServing the shards that are served until their replacements are ready
     * @param remainingBytes what other workers have yet to download
     * @param loading whether another worker is loading a replacement
     * @param movingSessions the sessions that are being handed over, or finishing
     */
    public record Progress(
            List<ShardKey> stillServing,
            long remainingBytes,
            boolean loading,
            int movingSessions) {}

    private final ShardHost host;
    private final Optional<EngineHost> engine;
    private final Supplier<PoolNotice> notice;
    private final BooleanSupplier attached;
    private final Time time;
    private volatile boolean aborted;

    /**
     * Prepares the drain.
     *
     * @param attached whether any coordinator is connected
     * @param notice what a coordinator last reported about the pool
     */
    WorkerDrain(
            ShardHost host,
            Optional<EngineHost> engine,
            BooleanSupplier attached,
            Supplier<PoolNotice> notice,
            Time time) {
        this.notice = notice;
        this.host = host;
        this.engine = engine;
        this.attached = attached;
        this.time = time;
    }

    /** Estimates how long other workers need to recompute the sessions of a worker's shards. */
    static int handoverSeconds(List<ShardStatus> shards) {
        long seconds = 0;
        for (ShardStatus shard : shards) {
            StageStats stats = shard.stats();
            if (stats != null) {
                seconds +=
                        handoverSeconds(
                                stats.kvReserved() + stats.cachedCells(), shard.bytesTotal());
            }
        }
        return (int) Math.min(seconds, MAX_HANDOVER_SECONDS);
    }

    static long handoverSeconds(int positions, long shardBytes) {
        double rowSeconds = SEND_SECONDS_PER_ROW + COMPUTE_SECONDS_PER_ROW_AND_BYTE * shardBytes;
        return positions == 0 ? 0 : HANDOVER_SETUP_SECONDS + Math.round(positions * rowSeconds);
    }

    /**
     * Waits until the last session has left, the {@link DrainDeadline} passes or {@link #abortWait}
     * is called.
     *
     * @param onProgress called periodically
     * @return whether all sessions have left
     */
    boolean drain(long timeoutMillis, long maxMillis, Consumer<Progress> onProgress)
            throws InterruptedException {
        DrainDeadline deadline =
                new DrainDeadline(time.monotonicMillis(), timeoutMillis, maxMillis);
        long reserveMillis = Math.min(time.stretch(MIGRATION_RESERVE_MILLIS), timeoutMillis / 2);
        begin();
        boolean awaitingReplacements = true;
        while (!aborted) {
            long now = time.monotonicMillis();
            boolean connected = attached.getAsBoolean();
            PoolNotice pool = awaitingReplacements ? notice.get() : PoolNotice.getDefaultInstance();
            int moving = movingSessions();
            if (connected) {
                deadline.observe(pool, moving, now);
            }
            if (awaitingReplacements && (now >= deadline.millis() - reserveMillis || !connected)) {
                awaitingReplacements = false;
                host.unassignAll();
            }
            if (awaitEmpty(Math.clamp(deadline.millis() - now, 0, POLL_MILLIS))) {
                return true;
            }
            if (now >= deadline.millis()) {
                return false;
            }
            onProgress.accept(
                    new Progress(
                            host.servingShards(),
                            pool.getReplacementBytes(),
                            pool.getReplacementLoading(),
                            moving));
        }
        return false;
    }

    /** Starts to hand over shards and sessions. */
    void begin() {
        host.leave();
        engine.ifPresent(EngineHost::leave);
    }

    /** A worker has either shards or an engine. */
    private boolean awaitEmpty(long millis) throws InterruptedException {
        return engine.isPresent() ? engine.get().awaitIdle(millis) : host.awaitEmpty(millis);
    }

    private int movingSessions() {
        return engine.map(EngineHost::sessions).orElse(0)
                + host.shards().stream()
                        .filter(shard -> shard.phase() == ShardPhase.DRAINING)
                        .mapToInt(shard -> shard.stats() == null ? 0 : shard.stats().sessions())
                        .sum();
    }

    /**
     * Drains without waiting for the coordinators; sessions that find no other worker within the
     * timeout end. The wait is in real time, so that closing finishes even if the clock is paused.
     */
    boolean drainImmediately(long timeoutMillis) throws InterruptedException {
        begin();
        host.unassignAll();
        return awaitEmpty(aborted ? 0 : timeoutMillis);
    }

    /** Stops waiting for sessions to leave. */
    void abortWait() {
        aborted = true;
    }
}
