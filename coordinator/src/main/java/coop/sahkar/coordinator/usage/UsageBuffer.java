package coop.sahkar.coordinator.usage;

import coop.sahkar.governance.ledger.ActivityHistory;
import coop.sahkar.governance.ledger.UsageBatch;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Buffers the usage that this coordinator has counted but not yet posted to the ledger. One batch
 * is in flight at a time. While its outcome is unknown it is resent with the same sequence number,
 * and new usage goes into the next batch. No clock or I/O; thread-safe.
 */
public final class UsageBuffer implements UsageSink {
    /** Batches that may queue up while the log is unavailable; each holds thousands of accounts. */
    static final int MAX_PENDING_BATCHES = 16;

    private final String coordinator;
    private final long run;
    private final Function<String, List<SparePay.ReadyShard>> readyShards;
    private final Deque<UsageBatchBuilder> pending = new ArrayDeque<>();
    private @Nullable UsageBatch inFlight;
    private long sequence;
    private long droppedEvents;

    /**
     * Creates an empty buffer.
     *
     * @param coordinator this coordinator's id
     * @param run a random number that differs at each start
     * @param readyShards returns those of a model, by its id
     */
    public UsageBuffer(
            String coordinator, long run, Function<String, List<SparePay.ReadyShard>> readyShards) {
        this.readyShards = readyShards;
        this.coordinator = coordinator;
        this.run = run;
    }

    @Override
    public synchronized void record(UsageEvent usage) {
        UsageBatchBuilder builder = pending.peekLast();
        if (builder == null || !builder.canAdd(usage)) {
            if (pending.size() >= MAX_PENDING_BATCHES) {
                droppedEvents++;
                return;
            }
            builder = new UsageBatchBuilder();
            pending.addLast(builder);
        }
        builder.add(usage);
    }

    /** Adds to the pool's totals, in the newest pending batch. */
    synchronized void recordActivity(ActivityHistory recent) {
        if (recent.isEmpty()) {
            return;
        }
        if (pending.isEmpty()) {
            pending.addLast(new UsageBatchBuilder());
        }
        pending.getLast().add(recent);
    }

    /**
     * Returns the batch in flight, or starts a new one; empty if there is nothing to post.
     *
     * @param lastSequence this coordinator's last sequence number in the local copy of the ledger
     * @param nowMillis Unix time
     */
    public synchronized Optional<UsageBatch> nextBatch(long lastSequence, long nowMillis) {
        if (inFlight == null && !pending.isEmpty()) {
            // The local state may be stale; never give two batches the same number.
            sequence = Math.max(lastSequence, sequence) + 1;
            UsageBatchBuilder builder = pending.removeFirst();
            builder.paySpares(readyShards, sequence);
            inFlight = builder.build(coordinator, run, sequence, nowMillis);
        }
        return Optional.ofNullable(inFlight);
    }

    /** Marks the batch in flight as posted or permanently refused, so that the next can be sent. */
    public synchronized void onBatchDone() {
        inFlight = null;
    }

    /**
     * Renumbers the batch in flight, which was not posted because a batch from an earlier run took
     * its sequence number.
     *
     * @param lastSequence this coordinator's last sequence number in the local copy of the ledger
     */
    public synchronized void onSequenceConflict(long lastSequence) {
        UsageBatch batch = inFlight;
        if (batch != null) {
            sequence = Math.max(lastSequence, sequence) + 1;
            inFlight = batch.withSequence(sequence);
        }
    }

    /**
     * Returns the number of usage events dropped because the buffer filled up during a long log
     * outage.
     */
    public synchronized long droppedEvents() {
        return droppedEvents;
    }
}
