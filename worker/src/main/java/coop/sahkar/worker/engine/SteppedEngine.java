package coop.sahkar.worker.engine;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SessionId;
import coop.sahkar.worker.boundarylog.BoundaryLog;
import coop.sahkar.worker.boundarylog.LogStorage;
import coop.sahkar.worker.engine.batch.BatchPolicy;
import coop.sahkar.worker.engine.batch.ScheduledBatch;
import coop.sahkar.worker.engine.session.SessionKv;
import coop.sahkar.worker.engine.session.ShardCache;
import coop.sahkar.worker.engine.session.StageMetrics;
import coop.sahkar.worker.engine.session.StageSession;
import coop.sahkar.worker.engine.session.StageStats;
import coop.sahkar.worker.head.RouteProvider;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.Links;
import coop.sahkar.worker.stage.LoadedStage;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageShape;
import java.lang.foreign.Arena;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * A {@link StageEngine} without a thread, for simulations: the same mailbox and core, stepped by
 * the caller on its own clock. Not thread-safe.
 */
public final class SteppedEngine extends EngineInbox {
    /** Interval of timeout checks while sessions are open, as in {@link StageEngine}. */
    public static final long TICK_MILLIS = StageEngine.TICK_MILLIS;

    private final StageMetrics meter;
    private final StageShape shape;
    private final LongSupplier nanoClock;
    private final StageCore core;
    private final Links links;
    private final BatchExecutor executor;
    private long lastTickNanos;
    private @Nullable ScheduledBatch scheduled;

    /**
     * The state of one session in the stage.
     *
     * @param session the session id
     * @param epoch the epoch of its route
     * @param sequence the KV sequence it owns
     * @param draftLanes the KV sequences that its drafts have borrowed, one bit each
     * @param held positions in the KV cache
     * @param end held plus queued positions
     * @param reservedCells KV cells reserved for it
     * @param logBytes memory used by its boundary log
     */
    public record SessionSnapshot(
            SessionId session,
            int epoch,
            int sequence,
            long draftLanes,
            int held,
            int end,
            int reservedCells,
            long logBytes) {
        /**
         * True if its KV data is outside the cache, because it is a cached prefix or being
         * transferred.
         */
        public boolean isOffloaded() {
            return sequence == SessionKv.NO_SEQUENCE;
        }
    }

    /**
     * Creates an engine with no sessions.
     *
     * @param loaded the shard
     * @param links connections to other stages
     * @param logs storage shared by the worker's boundary logs
     * @param rerouting requests replacement routes for a head
     * @param nanoClock the simulated clock
     */
    public SteppedEngine(
            LoadedStage loaded,
            Links links,
            EngineLimits limits,
            LogStorage logs,
            BatchPolicy policy,
            RouteProvider rerouting,
            LongSupplier nanoClock) {
        super(limits, rerouting);
        this.shape = loaded.stage().shape();
        this.nanoClock = nanoClock;
        this.links = links;
        this.meter = new StageMetrics(limits);
        this.lastTickNanos = nanoClock.getAsLong();
        BatchInput rows = new BatchInput(Arena.ofAuto(), shape.maxRows(), shape.width());
        this.core =
                new StageCore(
                        loaded,
                        rows,
                        links,
                        limits,
                        logs,
                        policy,
                        meter,
                        nanoClock,
                        this::requestRoute);
        this.executor = new BatchExecutor(core, loaded.stage(), links, meter, nanoClock, nanoClock);
    }

    /** Gives the engine a disk tier, and the sessions that wait there. Call it before any event. */
    public void useCache(ShardCache cache) {
        core.table().attachDisk(cache, nanoClock);
    }

    @Override
    public boolean offer(StageMessage message) {
        long now = nanoClock.getAsLong();
        answerProbeIfBusy(message, meter, links, now);
        return mailbox.offer(new EngineEvent.FromPeer(message, now))
                == Mailbox.OfferResult.ACCEPTED;
    }

    /**
     * Handles all queued events and runs timeouts if they are due.
     *
     * @return true if a batch can be computed now
     */
    public boolean processMailbox() {
        try {
            mailbox.take(core.waitingRows(), 0).forEach(event -> event.dispatch(core));
        } catch (InterruptedException e) {
            throw new IllegalStateException("unexpected interrupt: this call never blocks", e);
        }
        long now = nanoClock.getAsLong();
        if (now - lastTickNanos >= TimeUnit.MILLISECONDS.toNanos(TICK_MILLIS)) {
            lastTickNanos = now;
            core.tick();
        }
        core.speculate();
        if (!core.hasWork()) {
            core.emitTokens();
            return false;
        }
        meter.markBusy(core.waitingRows(), now);
        return true;
    }

    /** Takes the next batch out of the queues, after {@link #processMailbox}; returns its rows. */
    public int schedule() {
        scheduled = core.schedule();
        return scheduled.rows().count();
    }

    /** Computes the scheduled batch, which has taken this long, and sends its outputs. */
    public void compute(long nanos) {
        executor.run(Objects.requireNonNull(scheduled), nanos);
        scheduled = null;
    }

    /** Returns how long the engine may wait for events while it has sessions and no work. */
    public long sleepNanos() {
        return core.sleepNanos(TimeUnit.MILLISECONDS.toNanos(TICK_MILLIS));
    }

    /** Fails all running sessions with the given problem. */
    public void close(Problem problem) {
        core.failAll(problem);
        mailbox.close();
    }

    /** Returns the number of rows waiting to be computed. */
    public int waitingRows() {
        return core.waitingRows();
    }

    /** Returns the rows in the mailbox and in the queues after it. */
    public int queuedRows() {
        return mailbox.queuedRows();
    }

    /** Returns the open sessions. */
    public List<SessionSnapshot> sessions() {
        return core.sessions().stream().map(SteppedEngine::snapshot).toList();
    }

    /** Returns the sessions in the prefix cache. */
    public List<SessionSnapshot> cachedSessions() {
        return core.cachedSessions().stream().map(SteppedEngine::snapshot).toList();
    }

    /**
     * Returns the time until the next cached session expires; {@code Long.MAX_VALUE} if there is
     * none.
     */
    public long idleNanos() {
        return core.idleNanos();
    }

    /** True if the engine is working and within its batch's deadline. */
    public boolean isBusy() {
        return meter.isBusy(nanoClock.getAsLong());
    }

    /** True if no session is open. */
    public boolean isIdle() {
        return meter.sessions.get() == 0;
    }

    /** Returns the current statistics. */
    public StageStats stats() {
        return meter.snapshot(shape.kvCells(), mailbox.queuedRows(), nanoClock.getAsLong());
    }

    private static SessionSnapshot snapshot(StageSession session) {
        BoundaryLog log = session.log();
        return new SessionSnapshot(
                session.id(),
                session.epoch(),
                session.kv().sequence(),
                session.draftTree().lanes(),
                session.held(),
                session.end(),
                session.reservedCells(),
                log == null ? 0 : log.bytes());
    }
}
