package coop.sahkar.worker.engine.batch;

import static coop.sahkar.worker.head.AttentionTiles.ATTENTION_ROWS;
import static coop.sahkar.worker.head.AttentionTiles.SHORT_CONTEXT;

import coop.sahkar.proto.Limits;
import coop.sahkar.worker.engine.session.BatchSlice;
import coop.sahkar.worker.engine.session.DraftSlice;
import coop.sahkar.worker.engine.session.StageSession;
import coop.sahkar.worker.head.HeadGeneration;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.Stage;
import coop.sahkar.worker.stage.StageShape;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.Iterator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/**
 * Selects the rows of the next batch: decode rows first, then prefill chunks, then draft trees,
 * each in the order in which sessions became ready. Short prompts go before long ones and before
 * embeddings, and a {@link PrefillPacer} shrinks or spaces chunks while sessions are decoding. A
 * {@link Stage#recurrent} stage alternates between prefill, one chunk at a time, and either decode
 * rows or one session's drafts. The rows of an image share a batch with no others.
 */
public final class BatchScheduler {
    /** A prompt with at most this many rows left is short; in a long context, with one chunk. */
    private static final int SHORT_PROMPT_ROWS = 256;

    /** While short prompts keep coming, long ones get one row for every so many of theirs. */
    private static final int SHORT_ROWS_PER_LONG_ROW = 4;

    /** With fewer rows, llama.cpp computes weights in RAM on the CPU instead of uploading them. */
    private static final int MIN_UPLOAD_ROWS = 32;

    /** The most rows with logits at the end of a prompt: its last token and drafts. */
    private static final int STEP_ROWS = 1 + Limits.MAX_DRAFTS;

    private final StageShape shape;
    private final BatchPolicy policy;
    private final BatchInput rows;
    private final Set<StageSession> ready = new LinkedHashSet<>();
    private final boolean recurrent;
    private final boolean mixesSequences;
    private final boolean uploadsWeights;
    private final BatchWidthTuner widthTuner = new BatchWidthTuner();
    private final PrefillPacer pacer = new PrefillPacer();
    private boolean lastWasPrefill;
    private boolean lastHadLongContext;
    private boolean paused;
    private long lastBatchAtNanos;

    /** The rows by which short prompts have exceeded their share while long ones waited. */
    private int overtakingRows;

    public BatchScheduler(Stage stage, BatchPolicy policy, BatchInput rows) {
        this.shape = stage.shape();
        this.recurrent = stage.recurrent();
        this.mixesSequences = stage.mixesSequences();
        this.uploadsWeights = stage.uploadsWeights();
        this.policy = policy;
        this.rows = rows;
    }

    /** Marks a session as possibly having queued rows. */
    public void markReady(StageSession session) {
        ready.add(session);
    }

    public void remove(StageSession session) {
        ready.remove(session);
    }

    /**
     * True if rows are waiting, other than those of prompts that are paused or lack credit. Call
     * before {@link #pick}.
     */
    public boolean hasWork(List<StageSession> all, long nowNanos) {
        ready.removeIf(session -> waitingRows(session) == 0);
        if (pacer.isPaused(nowNanos) && all.stream().noneMatch(StageSession::isPastPrompt)) {
            pacer.onNoneDecoding(nowNanos - lastBatchAtNanos);
        }
        paused = pacer.isPaused(nowNanos);
        return !ready.stream().allMatch(this::isPaused);
    }

    private boolean isPaused(StageSession session) {
        return lacksCredit(session)
                || (paused
                        && isPrefilling(session)
                        && hasLongContext(session)
                        && !isShort(session));
    }

    private static boolean lacksCredit(StageSession session) {
        return isPrefilling(session) && session.downstreamState().creditRows() == 0;
    }

    /** Returns the queued rows of all sessions. */
    public int waitingRows() {
        return ready.stream().mapToInt(BatchScheduler::waitingRows).sum();
    }

    private static int waitingRows(StageSession session) {
        return session.waitingRows() + session.draftTree().waitingRows();
    }

    private static boolean isPrefilling(StageSession session) {
        return session.waitingRows() > 0 && !session.isDecoding();
    }

    /**
     * Fills the row buffer with the next batch; picked sessions move to the back of the queue. The
     * batch is empty if only drafts were waiting and none of them fits.
     *
     * @param nowNanos the time by which the throughput of batch widths is compared
     */
    public ScheduledBatch pick(List<StageSession> all, long nowNanos) {
        rows.clear();
        List<BatchSlice> slices = new ArrayList<>();
        List<DraftSlice> drafts = new ArrayList<>();
        List<StageSession> prompts = prefillOrder();
        boolean prefillPending = !prompts.isEmpty();
        boolean longContext = prefillPending && hasLongContext(prompts.getFirst());
        StageSession nextDecode =
                ready.stream().filter(session -> !isPrefilling(session)).findFirst().orElse(null);
        int stages = maxRouteLength(all);
        boolean prefillsNow = prefillPending && (nextDecode == null || !lastWasPrefill);
        if (!recurrent && mixesSequences) {
            // A few decode rows would add a whole attention tile to a chunk in a long context.
            if (!(prefillsNow && (longContext || prompts.getFirst().isAtImage()))) {
                pickDecodes(slices, all, stages, prefillsNow, nowNanos);
            }
            // Decode rows that have waited for a chunk do not wait for another in their own batch.
            prefillsNow |= prefillPending && slices.isEmpty();
            if (prefillsNow) {
                pickPrefill(
                        prompts,
                        slices,
                        all,
                        shape.isHead() ? policy.enoughPrefillRows(stages) : shape.maxRows());
            }
        } else if (prefillsNow) {
            pickPrefill(prompts, slices, all, 1);
        } else if (nextDecode != null && nextDecode.isDecoding()) {
            pickDecodes(slices, all, stages, false, nowNanos);
        } else if (nextDecode != null) {
            pickDrafts(nextDecode, slices, drafts);
        }
        lastWasPrefill = prefillsNow;
        lastHadLongContext = prefillsNow && longContext;
        slices.forEach(slice -> ready.add(slice.session()));
        if (!recurrent && rows.image() == null) {
            List.copyOf(ready).forEach(session -> pickDrafts(session, slices, drafts));
        }
        return new ScheduledBatch(rows, slices, drafts);
    }

    /** Records how long the last batch took. */
    public void onComputed(List<StageSession> all, long nanos, long nowNanos) {
        lastBatchAtNanos = nowNanos;
        if (lastWasPrefill) {
            pacer.onPrefill(rows.count(), lastHadLongContext, nanos);
        } else {
            pacer.onDecode(nanos);
        }
        for (StageSession session : all) {
            HeadGeneration generation = session.generation();
            if (generation != null && session.isPastPrompt()) {
                pacer.onRoundTrip(generation.roundTripNanos());
                if (lastHadLongContext) {
                    pacer.pauseIfDue(maxRouteLength(all), nowNanos);
                }
                return;
            }
        }
    }

    private void pickDrafts(
            StageSession session, List<BatchSlice> slices, List<DraftSlice> drafts) {
        BatchSlice trunk =
                slices.stream()
                        .filter(slice -> slice.session() == session)
                        .findFirst()
                        .orElse(null);
        int computedEnd = trunk == null ? session.held() : trunk.endPosition();
        if (session.draftTree().waitingRows() > 0 && computedEnd == session.end()) {
            DraftSlice slice = session.draftTree().fill(rows, trunk);
            if (slice != null) {
                drafts.add(slice);
                rows.markDecodeStep();
                ready.remove(session);
                ready.add(session);
            }
        }
    }

    private void pickDecodes(
            List<BatchSlice> slices,
            List<StageSession> all,
            int stages,
            boolean prefillPending,
            long nowNanos) {
        int decoding = shape.isHead() ? countDecoding(all) : 0;
        int maxRows =
                Math.min(
                        decodeShare(decoding, stages),
                        policy.decodeRows(shape.maxRows(), prefillPending));
        Iterator<StageSession> queue = ready.iterator();
        while (queue.hasNext() && rows.count() < maxRows && (mixesSequences || slices.isEmpty())) {
            StageSession session = queue.next();
            int waitingRows = session.waitingRows();
            if (session.isDecoding()
                    && rows.count() + waitingRows <= shape.maxRows()
                    && rows.hasLogitRoom(waitingRows + (prefillPending ? STEP_ROWS : 0))) {
                slices.add(session.fill(rows, shape.width(), waitingRows, false));
                queue.remove();
            }
        }
        if (shape.isHead()) {
            widthTuner.onBatch(rows.count(), decoding, nowNanos);
        }
    }

    private void pickPrefill(
            List<StageSession> queue,
            List<BatchSlice> slices,
            List<StageSession> all,
            int targetRows) {
        int decoding = (int) all.stream().filter(StageSession::isPastPrompt).count();
        boolean longContext = hasLongContext(queue.getFirst());
        int pacedRows = pacer.maxRows(decoding, queue.size(), longContext);
        if (uploadsWeights && pacedRows >= MIN_UPLOAD_ROWS) {
            pacedRows = shape.maxRows();
        } else if (longContext && pacedRows >= ATTENTION_ROWS) {
            int left = queue.getFirst().remainingPromptRows();
            pacedRows = left < 2 * ATTENTION_ROWS ? Math.max(pacedRows, left) : pacedRows;
        }
        int capacity = Math.min(policy.prefillRows(shape.maxRows(), rows.count()), pacedRows);
        int enough = longContext ? Math.min(targetRows, ATTENTION_ROWS) : targetRows;
        boolean longWaiting = !queue.stream().allMatch(BatchScheduler::isShort);
        if (!longWaiting && ready.stream().noneMatch(s -> lacksCredit(s) && !isShort(s))) {
            overtakingRows = 0;
        }
        int remaining = capacity;
        for (StageSession session : queue) {
            if (remaining <= 0
                    || !rows.hasLogitRoom(STEP_ROWS)
                    || capacity - remaining >= enough
                    || hasLongContext(session) != longContext
                    || rows.image() != null
                    || (session.isAtImage() && rows.count() > 0)) {
                return;
            }
            int weight = isShort(session) ? 1 : -SHORT_ROWS_PER_LONG_ROW;
            int maxRows = Math.min(remaining, session.downstreamState().creditRows());
            BatchSlice slice = session.fill(rows, shape.width(), maxRows, uploadsWeights);
            if (longWaiting) {
                overtakingRows = Math.max(0, overtakingRows + weight * slice.count());
            }
            slices.add(slice);
            remaining -= slice.count();
            ready.remove(session);
        }
    }

    /** Returns the sessions with prompt rows; short ones first, unless it is the others' turn. */
    private List<StageSession> prefillOrder() {
        boolean shortFirst = overtakingRows < SHORT_PROMPT_ROWS;
        return ready.stream()
                .filter(session -> isPrefilling(session) && !isPaused(session))
                .sorted(Comparator.comparing(session -> isShort(session) != shortFirst))
                .toList();
    }

    private static boolean isShort(StageSession session) {
        int maxRows = hasLongContext(session) ? ATTENTION_ROWS : SHORT_PROMPT_ROWS;
        return !session.profile().background() && session.remainingPromptRows() <= maxRows;
    }

    private static boolean hasLongContext(StageSession session) {
        return session.held() >= SHORT_CONTEXT;
    }

    private static int maxRouteLength(List<StageSession> all) {
        return all.stream().mapToInt(session -> session.ticket().stages().size()).max().orElse(1);
    }

    /** Returns the decode row limit of a head; other stages take all rows that arrive. */
    private int decodeShare(int decoding, int stages) {
        return shape.isHead()
                ? widthTuner.choose(
                        policy.decodeShare(decoding, stages), policy.wideShare(decoding, stages))
                : Integer.MAX_VALUE;
    }

    /** Counts the head's generations that have finished prefill. */
    private static int countDecoding(List<StageSession> all) {
        int decoding = 0;
        for (StageSession session : all) {
            HeadGeneration generation = session.generation();
            if (generation != null && generation.isDecoding()) {
                decoding++;
            }
        }
        return decoding;
    }
}
