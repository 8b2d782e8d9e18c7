package coop.sahkar.worker.engine.batch;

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
 * embeddings, and a {@link PrefillPacer} shrinks chunks while sessions are decoding. A {@link
 * Stage#recurrent} stage alternates between prefill, one chunk at a time, and either decode rows or
 * one session's drafts.
 */
public final class BatchScheduler {
    /** A prompt with at most this many rows left is short. */
    private static final int SHORT_PROMPT_ROWS = 256;

    /**
     * Short prompts take at most this many batches in a row from one other prompt, and fewer from
     * several, so that none stalls.
     */
    private static final int MAX_OVERTAKES = 4;

    private final StageShape shape;
    private final BatchPolicy policy;
    private final BatchInput rows;
    private final Set<StageSession> ready = new LinkedHashSet<>();
    private final boolean recurrent;
    private final BatchWidthTuner widthTuner = new BatchWidthTuner();
    private final PrefillPacer pacer = new PrefillPacer();
    private boolean lastWasPrefill;

    /** The number of consecutive prefill batches in which short prompts went first. */
    private int overtakes;

    public BatchScheduler(Stage stage, BatchPolicy policy, BatchInput rows) {
        this.shape = stage.shape();
        this.recurrent = stage.recurrent();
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

    public boolean isEmpty() {
        ready.removeIf(session -> waitingRows(session) == 0);
        return ready.isEmpty();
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
        boolean prefillPending = ready.stream().anyMatch(BatchScheduler::isPrefilling);
        StageSession nextDecode =
                ready.stream().filter(session -> !isPrefilling(session)).findFirst().orElse(null);
        int stages = maxRouteLength(all);
        boolean prefillsNow = prefillPending && (nextDecode == null || !lastWasPrefill);
        if (!recurrent) {
            pickDecodes(slices, all, stages, prefillsNow, nowNanos);
            // Decode rows that have waited for a chunk do not wait for another in their own batch.
            prefillsNow |= prefillPending && slices.isEmpty();
            if (prefillsNow) {
                pickPrefill(
                        slices,
                        all,
                        shape.isHead() ? policy.enoughPrefillRows(stages) : shape.maxRows());
            }
        } else if (prefillsNow) {
            pickPrefill(slices, all, 1);
        } else if (nextDecode != null && nextDecode.isDecoding()) {
            pickDecodes(slices, all, stages, false, nowNanos);
        } else if (nextDecode != null) {
            pickDrafts(nextDecode, slices, drafts);
        }
        lastWasPrefill = prefillsNow;
        slices.forEach(slice -> ready.add(slice.session()));
        if (!recurrent) {
            List.copyOf(ready).forEach(session -> pickDrafts(session, slices, drafts));
        }
        return new ScheduledBatch(rows, slices, drafts);
    }

    /** Records how long the last batch took. */
    public void onComputed(long nanos) {
        pacer.onBatch(rows.count(), lastWasPrefill, nanos);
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
        while (queue.hasNext() && rows.count() < maxRows) {
            StageSession session = queue.next();
            int waitingRows = session.waitingRows();
            if (session.isDecoding() && rows.count() + waitingRows <= shape.maxRows()) {
                slices.add(session.fill(rows, shape.width(), waitingRows));
                queue.remove();
            }
        }
        if (shape.isHead()) {
            widthTuner.onBatch(rows.count(), decoding, nowNanos);
        }
    }

    private void pickPrefill(List<BatchSlice> slices, List<StageSession> all, int targetRows) {
        List<StageSession> queue = prefillOrder();
        int decoding = (int) all.stream().filter(StageSession::isPastPrompt).count();
        int capacity =
                Math.min(
                        policy.prefillRows(shape.maxRows(), rows.count()),
                        pacer.maxRows(decoding, queue.size()));
        int remaining = capacity;
        for (StageSession session : queue) {
            if (remaining <= 0 || capacity - remaining >= targetRows) {
                return;
            }
            BatchSlice slice = session.fill(rows, shape.width(), remaining);
            slices.add(slice);
            remaining -= slice.count();
            ready.remove(session);
        }
    }

    /** Returns the sessions with prompt rows; short ones first, unless it is the others' turn. */
    private List<StageSession> prefillOrder() {
        List<StageSession> queue = ready.stream().filter(BatchScheduler::isPrefilling).toList();
        long others = queue.stream().filter(session -> !isShort(session)).count();
        boolean shortFirst = others < queue.size() && overtakes * others < MAX_OVERTAKES;
        overtakes = shortFirst && others > 0 ? overtakes + 1 : 0;
        return queue.stream()
                .sorted(Comparator.comparing(session -> isShort(session) != shortFirst))
                .toList();
    }

    private static boolean isShort(StageSession session) {
        return !session.profile().background()
                && session.remainingPromptRows() <= SHORT_PROMPT_ROWS;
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
