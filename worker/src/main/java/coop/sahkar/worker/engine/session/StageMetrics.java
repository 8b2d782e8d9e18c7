package coop.sahkar.worker.engine.session;

import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.StageMessage.Token;
import coop.sahkar.worker.stage.StageTimes;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/** A stage's counters and timings. Written by the engine's thread, readable from any thread. */
public final class StageMetrics {
    /** Each response scales the weight of earlier ones in the tokens per round trip by this. */
    private static final double TURN_DECAY = 0.9;

    /** The averaging interval of {@link StageStats#decodeMicros}. */
    private static final long INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(5);

    /** Decode batches needed before their average time is reported. */
    private static final int MIN_AVERAGE_SAMPLES = 16;

    /** Approximate number of batches in the moving average. */
    private static final int AVERAGE_WINDOW = 256;

    /** A batch with at least this many rows is a sample of the prefill cost per row. */
    private static final int MIN_PREFILL_ROWS = 8;

    /** Assumed cost per row until a batch has been measured: a large model's on a CPU. */
    private static final long DEFAULT_ROW_NANOS = TimeUnit.MILLISECONDS.toNanos(400);

    /** The KV cells at which attention may cost as much as the rest of a layer. */
    private static final int ATTENTION_CELLS = 2048;

    /** A batch that takes this multiple of its expected time is considered hung. */
    private static final int BUSY_TIMEOUT_FACTOR = 8;

    /** The same multiple for the time that the last batch suggests, whatever its size was. */
    private static final int LAST_BATCH_TIMEOUT_FACTOR = 2;

    /** Lower bound of that timeout, since a busy machine may delay any batch. */
    private static final long MIN_BUSY_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(10);

    public final AtomicLong droppedMessages = new AtomicLong();
    public final AtomicLong gapDroppedFrames = new AtomicLong();
    public final AtomicLong resendRequests = new AtomicLong();
    public final AtomicLong resentFrames = new AtomicLong();
    public final AtomicLong repairs = new AtomicLong();
    public final AtomicLong preemptions = new AtomicLong();
    final AtomicLong reopened = new AtomicLong();
    public final AtomicLong rowsRecomputed = new AtomicLong();
    final AtomicLong rowsReused = new AtomicLong();
    public final AtomicLong drafts = new AtomicLong();
    public final AtomicLong draftsAccepted = new AtomicLong();
    public final AtomicLong handovers = new AtomicLong();
    public final AtomicLong handoverFailures = new AtomicLong();
    public final AtomicLong rowsHandedOver = new AtomicLong();
    public final AtomicInteger sessions = new AtomicInteger();

    /** The sessions, running or cached, that a leaving stage waits for. */
    public final AtomicInteger awaitedSessions = new AtomicInteger();

    final AtomicInteger kvReserved = new AtomicInteger();
    volatile int standardSessions;

    /** Whether a session that is not idle-only waits in the mailbox. Any thread may set it. */
    public volatile boolean standardArrived;

    volatile StageStats.Flex flex = new StageStats.Flex(0, 0, 0);
    final AtomicInteger cachedSessions = new AtomicInteger();
    final AtomicInteger cachedCells = new AtomicInteger();
    final AtomicLong cachedBytes = new AtomicLong();

    private volatile StageStats.Turns turns = new StageStats.Turns(0, 0, 0, 0, 0);
    private double recentTokens;
    private double recentTrips;
    private final EngineLimits limits;
    private final AtomicLong rows = new AtomicLong();
    private final AtomicLong batches = new AtomicLong();
    private final Histogram hops = new Histogram();
    private final SlidingMedian soloDecodes = new SlidingMedian();
    private final SlidingMedian soloRoundTrips = new SlidingMedian();
    private final SlidingMedian soloOverheads = new SlidingMedian();
    private volatile Interval interval = new Interval(0, 0, 0);
    private long lastBatchEndNanos;
    private @Nullable StageSession soloSession;
    private long soloStartNanos;
    private int soloComputeMicros;

    // Confined to the engine's thread.
    private long slowestNanos;
    private long previousSlowestNanos;
    private long slowestSinceNanos;
    private int lastDecodeMicros;
    private double averageDecodeMicros;
    private int decodes;
    private double averageDecodeCells;
    private long prefillRowNanos;
    private int prefillCells;
    private long lastRowNanos = DEFAULT_ROW_NANOS;
    private int lastCells;

    /** Deadline of the engine's current work; 0 while it waits for messages. */
    private volatile long busyUntilNanos;

    private volatile long excusedUntilNanos;
    private volatile @Nullable StageTimes times;

    /** Decode batches of one interval. */
    private record Interval(long endNanos, long batches, long nanos) {}

    public StageMetrics(EngineLimits limits) {
        this.limits = limits;
    }

    /**
     * Marks the start of a batch of {@code count} rows, or of handling a message (0 rows). Its
     * deadline follows from the last prefill and the last batch, and from how the KV cache has
     * grown since. Rows cost less in a large batch than in a decode step, which therefore needs
     * less margin.
     */
    public void markBusy(int count, long nowNanos) {
        double rowNanos =
                Math.max(
                        BUSY_TIMEOUT_FACTOR * prefillRowNanos * depthFactor(prefillCells),
                        LAST_BATCH_TIMEOUT_FACTOR * lastRowNanos * depthFactor(lastCells));
        busyUntilNanos =
                nowNanos
                        + limits.scaleTimeout(
                                Math.max(MIN_BUSY_TIMEOUT_NANOS, (long) (count * rowNanos)));
    }

    /** How much more a row may cost now than it did at this position. */
    private double depthFactor(double cells) {
        return Math.max(1, (ATTENTION_CELLS + kvReserved.get()) / (ATTENTION_CELLS + cells));
    }

    public void setTimes(StageTimes measured) {
        times = measured;
    }

    /** Records a batch that belongs to no session. */
    public void recordRows(int count) {
        batches.incrementAndGet();
        rows.addAndGet(count);
    }

    /** Marks the end of the current work, successful or not. */
    public void markIdle() {
        busyUntilNanos = 0;
    }

    /** True if the engine is working and not far overdue. Callable from any thread. */
    public boolean isBusy(long nowNanos) {
        long until = busyUntilNanos;
        long excused = excusedUntilNanos;
        return until != 0 && (until - nowNanos > 0 || (excused != 0 && excused - nowNanos > 0));
    }

    /** True if the engine is working, and far overdue. Callable from any thread. */
    public boolean isOverdue(long nowNanos) {
        return busyUntilNanos != 0 && !isBusy(nowNanos);
    }

    /** Lets no work count as overdue before this time. Callable from any thread. */
    public void excuseUntil(long nanos) {
        excusedUntilNanos = nanos;
    }

    /**
     * Records a batch that was computed and whose outputs were sent.
     *
     * @param count its rows, including those of draft trees
     */
    public void recordBatch(
            List<BatchSlice> slices, int count, long startNanos, long doneNanos, long sentNanos) {
        batches.incrementAndGet();
        boolean decodeOnly = slices.size() == count;
        for (BatchSlice slice : slices) {
            if (slice.count() == 1 && slice.wantToken()) {
                long readyNanos = Math.max(slice.arrivedNanos(), lastBatchEndNanos);
                long overheadNanos = (sentNanos - readyNanos) - (doneNanos - startNanos);
                hops.record(TimeUnit.NANOSECONDS.toMicros(overheadNanos));
            } else {
                decodeOnly = false;
            }
        }
        rows.addAndGet(count);
        int cells = slices.stream().mapToInt(BatchSlice::endPosition).max().orElse(lastCells);
        lastRowNanos = (doneNanos - startNanos) / count;
        lastCells = cells;
        if (count >= MIN_PREFILL_ROWS) {
            prefillRowNanos = (doneNanos - startNanos) / count;
            prefillCells = cells;
        }
        lastBatchEndNanos = doneNanos;
        updateSlowest(doneNanos, doneNanos - startNanos);
        if (decodeOnly) {
            recordDecode(doneNanos, doneNanos - startNanos);
        }
        recordSoloDecode(
                decodeOnly && slices.size() == 1 ? slices.getFirst() : null, startNanos, doneNanos);
    }

    /**
     * Records a decode step of the stage's only session; {@code slice} is null for any other batch.
     */
    private void recordSoloDecode(@Nullable BatchSlice slice, long startNanos, long doneNanos) {
        if (slice == null || sessions.get() != 1) {
            soloSession = null;
            return;
        }
        if (slice.session() == soloSession) {
            soloDecodes.record(doneNanos - startNanos);
            soloRoundTrips.record(startNanos - soloStartNanos);
            if (soloComputeMicros > 0) {
                long computed = TimeUnit.MICROSECONDS.toNanos(soloComputeMicros);
                soloOverheads.record(startNanos - soloStartNanos - computed);
            }
        }
        soloSession = slice.session();
        soloStartNanos = startNanos;
        soloComputeMicros = 0;
    }

    /** Records a token that reached the head. Engine's thread only. */
    public void onToken(StageSession session, Token token) {
        if (session == soloSession) {
            soloComputeMicros = token.computedMicros();
        }
    }

    /** Returns the duration of the slowest recent batch. Engine's thread only. */
    public long slowestBatchNanos(long nowNanos) {
        updateSlowest(nowNanos, 0);
        return Math.max(slowestNanos, previousSlowestNanos);
    }

    /** Returns the duration of the last decode batch. Engine's thread only. */
    public int lastDecodeMicros() {
        return lastDecodeMicros;
    }

    /** Returns the latest prefill time per row, or {@code fallback} before the first sample. */
    public long prefillRowNanos(long fallback) {
        return prefillRowNanos == 0 ? fallback : prefillRowNanos;
    }

    /**
     * Returns the decode batch time to expect with the present sessions; 0 until there are enough
     * samples. Engine's thread only.
     */
    public int averageDecodeMicros() {
        return decodes < MIN_AVERAGE_SAMPLES
                ? 0
                : (int) (averageDecodeMicros * depthFactor(averageDecodeCells));
    }

    private void updateSlowest(long nowNanos, long nanos) {
        if (nowNanos - slowestSinceNanos > INTERVAL_NANOS) {
            previousSlowestNanos = slowestNanos;
            slowestNanos = 0;
            slowestSinceNanos = nowNanos;
        }
        slowestNanos = Math.max(slowestNanos, nanos);
    }

    /** True if the stage has, or is about to open, a session that is not idle-only work. */
    public boolean hasStandardSessions() {
        return standardSessions > 0 || standardArrived;
    }

    public boolean hasFlexSessions() {
        return flex.sessions() > 0;
    }

    public StageStats snapshot(int kvCells, int queuedRows, long nowNanos) {
        Interval current = interval;
        boolean stale = current.batches == 0 || nowNanos - current.endNanos > INTERVAL_NANOS;
        long mean = stale ? 0 : current.nanos / current.batches;
        return new StageStats(
                kvCells,
                kvReserved.get(),
                Math.max(sessions.get(), awaitedSessions.get()),
                queuedRows,
                (int) Math.min(Integer.MAX_VALUE, TimeUnit.NANOSECONDS.toMicros(mean)),
                rows.get(),
                rowsRecomputed.get(),
                batches.get(),
                droppedMessages.get(),
                gapDroppedFrames.get(),
                resendRequests.get(),
                resentFrames.get(),
                reopened.get(),
                repairs.get(),
                hops.count(),
                hops.quantile(0.5),
                hops.quantile(0.99),
                soloDecodes.medianMicros(),
                soloRoundTrips.medianMicros(),
                soloOverheads.medianMicros(),
                cachedSessions.get(),
                cachedCells.get(),
                cachedBytes.get(),
                rowsReused.get(),
                handovers.get(),
                rowsHandedOver.get(),
                handoverFailures.get(),
                drafts.get(),
                draftsAccepted.get(),
                preemptions.get(),
                times,
                turns,
                flex);
    }

    private void recordDecode(long nowNanos, long nanos) {
        lastDecodeMicros = (int) Math.min(Integer.MAX_VALUE, TimeUnit.NANOSECONDS.toMicros(nanos));
        decodes = Math.min(AVERAGE_WINDOW, decodes + 1);
        averageDecodeMicros += (lastDecodeMicros - averageDecodeMicros) / decodes;
        averageDecodeCells += (kvReserved.get() - averageDecodeCells) / decodes;
        Interval running = interval;
        boolean startNew = running.batches == 0 || nowNanos >= running.endNanos;
        interval =
                startNew
                        ? new Interval(nowNanos + INTERVAL_NANOS, 1, nanos)
                        : new Interval(
                                running.endNanos, running.batches + 1, running.nanos + nanos);
    }

    /** Counts a finished response. Called only by the stage's thread. */
    public void recordTurn(
            int cachedTokens, int promptTokens, int responseTokens, int acceptedDrafts) {
        // The first token belongs to the prompt's trip.
        recentTokens = TURN_DECAY * recentTokens + Math.max(0, responseTokens - 1);
        recentTrips =
                TURN_DECAY * recentTrips
                        + Math.max(responseTokens > 1 ? 1 : 0, responseTokens - 1 - acceptedDrafts);
        StageStats.Turns old = turns;
        turns =
                new StageStats.Turns(
                        old.count() + 1,
                        old.cachedTokens() + cachedTokens,
                        old.promptTokens() + promptTokens,
                        old.responseTokens() + responseTokens,
                        recentTrips == 0 ? 0 : recentTokens / recentTrips);
    }
}
