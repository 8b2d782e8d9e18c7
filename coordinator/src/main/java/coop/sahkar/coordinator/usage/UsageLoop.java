package coop.sahkar.coordinator.usage;

import coop.sahkar.base.PeriodicTask;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.command.Command.PostUsage;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.governance.ledger.ActivityHistory;
import coop.sahkar.governance.ledger.UsageBatch;
import coop.sahkar.proto.time.Time;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Posts buffered usage to the replicated log, periodically and once more at shutdown. Confined to
 * one thread. Usage that cannot be posted stays in the buffer for the next round.
 */
public final class UsageLoop implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(UsageLoop.class);
    private static final int TICK_MILLIS = 100;
    private static final int CLOSE_TIMEOUT_SECONDS = 10;

    /** The limit per round; there is more than one batch only after a log outage. */
    private static final int MAX_BATCHES = UsageBuffer.MAX_PENDING_BATCHES + 1;

    private final String coordinator;
    private final ReplicatedLog log;
    private final UsageBuffer buffer;
    private final Supplier<ActivityHistory> activity;
    private final LongSupplier unixMillis;
    private final PeriodicTask loop;
    private final Time time;
    private long lastFlushNanos;

    /**
     * Creates a loop that is not yet started.
     *
     * @param coordinator this coordinator's id
     * @param activity returns the activity since its previous call
     * @param unixMillis the clock for batch timestamps
     */
    public UsageLoop(
            String coordinator,
            ReplicatedLog log,
            UsageBuffer buffer,
            Supplier<ActivityHistory> activity,
            LongSupplier unixMillis,
            Time time) {
        this.coordinator = coordinator;
        this.log = log;
        this.buffer = buffer;
        this.activity = activity;
        this.unixMillis = unixMillis;
        this.time = time;
        this.lastFlushNanos = time.nanoTime();
        this.loop = new PeriodicTask("sahkar-usage", time);
    }

    /** Starts the loop. */
    public void start() {
        loop.start(this::tick, TICK_MILLIS);
    }

    private void tick() {
        long sinceMillis = TimeUnit.NANOSECONDS.toMillis(time.nanoTime() - lastFlushNanos);
        if (sinceMillis >= flushDelayMillis(log.state().policy().ledger().usageIntervalMillis())) {
            lastFlushNanos = time.nanoTime();
            flush();
        }
    }

    /**
     * Subtracts the time that tokens are buffered in their meter, so that the total delay equals
     * the interval.
     */
    private static int flushDelayMillis(int intervalMillis) {
        return Math.max(TICK_MILLIS, intervalMillis - UsageMeter.MAX_BUFFER_MILLIS - TICK_MILLIS);
    }

    private void flush() {
        buffer.recordActivity(activity.get());
        try {
            for (int i = 0; i < MAX_BATCHES; i++) {
                Optional<UsageBatch> batch =
                        buffer.nextBatch(lastSequence(), unixMillis.getAsLong());
                if (batch.isEmpty()) {
                    return;
                }
                handleResult(batch.get(), log.propose(new PostUsage(batch.get())));
            }
        } catch (LogUnavailableException e) {
            LOG.warn("usage could not be posted and will be tried again: {}", e.getMessage());
        }
    }

    private long lastSequence() {
        return log.state().ledger().lastSequence(coordinator);
    }

    private void handleResult(UsageBatch batch, Optional<Refusal> refusal) {
        if (refusal.isEmpty()) {
            buffer.onBatchDone();
        } else if (refusal.get().reason() == Refusal.Reason.STALE) {
            buffer.onSequenceConflict(lastSequence());
        } else {
            LOG.error(
                    "usage batch {} is refused and dropped: {}",
                    batch.sequence(),
                    refusal.get().message());
            buffer.onBatchDone();
        }
    }

    /** Posts the remaining usage if the log is available. */
    @Override
    public void close() {
        if (!loop.isClosed() && !log.leaderId().isEmpty()) {
            loop.execute(this::flush);
        }
        loop.finish(CLOSE_TIMEOUT_SECONDS, TimeUnit.SECONDS);
    }
}
