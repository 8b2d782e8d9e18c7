package coop.sahkar.worker.engine.batch;

import static coop.sahkar.worker.stage.StageTimes.TILE_ROWS;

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
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/**
 * Selects the rows of the next batch: decode rows first, then prefill chunks, then draft trees,
 * each in the order in which sessions became ready. Short prompts go before long ones and before
 * embeddings. A {@link BatchSizer} says how many, and a {@link PrefillPacer} spaces chunks. A
 * {@link Stage#recurrent} stage alternates between prefill, one chunk at a time, and either decode
 * rows or one session's drafts. The rows of an image share a batch with no others.
 */
public final class BatchScheduler {
    /** A prompt with at most this many rows left is short; in a long context, with one chunk. */
    private static final int SHORT_PROMPT_ROWS = 256;

    /** While short prompts keep coming, long ones get one row for every so many of theirs. */
    private static final int SHORT_ROWS_PER_LONG_ROW = 4;

    /** From this depth on, the attention of a partial tile is a noticeable part of a chunk. */
    private static final int SHORT_CONTEXT = 400;

    /** The most rows with logits at the end of a prompt: its last token and drafts. */
    private static final int STEP_ROWS = 1 + Limits.MAX_DRAFTS;

    private final Stage stage;
    private final StageShape shape;
    private final BatchSizer sizer;
    private final BatchInput rows;
    private final Set<StageSession> ready = new LinkedHashSet<>();
    private final boolean recurrent;
    private final boolean mixesSequences;
    private final boolean uploadsWeights;

    private final PrefillPacer pacer = new PrefillPacer();
    private final DecodeWindow decodeWindow = new DecodeWindow();
    private DecodeWindow.Grouping grouping = DecodeWindow.Grouping.SINGLE;
    private boolean lastWasPrefill;

    private long nowNanos;
    private long lastBatchAtNanos;

    /** The rows by which short prompts have exceeded their share while long ones waited. */
    private int overtakingRows;

    public BatchScheduler(Stage stage, BatchSizer sizer, BatchInput rows) {
        this.stage = stage;
        this.shape = stage.shape();
        this.recurrent = stage.recurrent();
        this.mixesSequences = stage.mixesSequences();
        this.uploadsWeights = stage.uploadsWeights();
        this.sizer = sizer;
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
     * True if rows are waiting, other than those that are paused, lack credit or wait for the rest
     * of their batch. Call before {@link #pick}.
     */
    public boolean hasWork(List<StageSession> all, long nowNanos) {
        this.nowNanos = nowNanos;
        ready.removeIf(session -> waitingRows(session) == 0);
        if (pacer.isPaused(nowNanos)
                && all.stream().noneMatch(StageSession::isPastPrompt)
                && ready.stream()
                        .noneMatch(session ->
                                isPrefilling(session) && sizer.chatNanos(session, all) > 0)) {
            pacer.onNoneDecoding(nowNanos - lastBatchAtNanos);
        }
        int decodes = 0;
        boolean hasOtherRows = false;
        for (StageSession session : ready) {
            if (!session.isDecoding() || !shape.isHead() || !mixesSequences) {
                hasOtherRows |= !mustWait(session);
            } else if (decodes++ == 0) {
                grouping = sizer.grouping(session, all);
            }
        }
        return hasOtherRows || (decodes > 0 && !decodeWindow.mustWait(decodes, grouping, nowNanos));
    }

    private boolean mustWait(StageSession session) {
        return isPrefilling(session)
                && (lacksCredit(session)
                        || awaitsRestOfChunk(session)
                        || (pacer.isPaused(nowNanos) && isPaced(session)));
    }

    /** A short prompt is never paused, but the end of a long one is. */
    private static boolean isPaced(StageSession session) {
        HeadGeneration generation = session.generation();
        return generation != null
                && (!isShort(session) || generation.uncachedRows() > shortRows(session));
    }

    /**
     * A wide chunk comes in several frames. The next is worth waiting for as long as a batch costs.
     */
    private boolean awaitsRestOfChunk(StageSession session) {
        int planned = plannedRows(session);
        return session.waitingRows() < planned
                && planned >= TILE_ROWS
                && nowNanos - session.lastRowsNanos() < sizer.times().wide().batchNanos();
    }

    /** Returns the next batch of the head's chunk; 0 for a replay, or if the head is older. */
    private int plannedRows(StageSession session) {
        int chunk = session.chunkRows();
        return chunk == 0 ? 0 : Math.ceilDiv(chunk, Math.ceilDiv(chunk, sizer.times().maxRows()));
    }

    private int nextRows(StageSession prompt, List<StageSession> all) {
        int planned = plannedRows(prompt);
        if (planned > 0) {
            return planned;
        }
        double chatNanos = sizer.chatNanos(prompt, all);
        return chatNanos == 0
                ? Math.min(prompt.waitingRows(), sizer.times().maxRows())
                : sizer.batchRows(prompt, prompt.waitingRows(), chatNanos);
    }

    private static boolean lacksCredit(StageSession session) {
        return isPrefilling(session) && session.downstreamState().creditRows() == 0;
    }

    /** Returns the queued rows of all sessions. */
    public int waitingRows() {
        int sum = 0;
        for (StageSession session : ready) {
            sum += waitingRows(session);
        }
        return sum;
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
     */
    public ScheduledBatch pick(List<StageSession> all) {
        rows.clear();
        List<BatchSlice> slices = new ArrayList<>();
        List<DraftSlice> drafts = new ArrayList<>();
        List<StageSession> prompts = new ArrayList<>();
        List<StageSession> others = new ArrayList<>();
        for (StageSession session : ready) {
            if (!mustWait(session)) {
                (isPrefilling(session) ? prompts : others).add(session);
            }
        }
        lastWasPrefill = !prompts.isEmpty() && pickWithPrompts(prompts, others, slices, all);
        if (!lastWasPrefill && !others.isEmpty()) {
            if (canMix() || others.getFirst().isDecoding()) {
                pickDecodes(others, slices, 0);
            } else {
                pickDrafts(others.getFirst(), slices, drafts);
            }
        }
        slices.forEach(slice -> ready.add(slice.session()));
        if (!recurrent && rows.image() == null) {
            List.copyOf(ready).forEach(session -> pickDrafts(session, slices, drafts));
        }
        return new ScheduledBatch(rows, slices, drafts);
    }

    private boolean canMix() {
        return !recurrent && mixesSequences;
    }

    /** Picks prompt rows and the decode rows that can join them; false if it is not their turn. */
    private boolean pickWithPrompts(
            List<StageSession> prompts,
            List<StageSession> others,
            List<BatchSlice> slices,
            List<StageSession> all) {
        boolean shortFirst = overtakingRows < SHORT_PROMPT_ROWS;
        prompts.sort(Comparator.comparing(session -> isShort(session) != shortFirst));
        StageSession first = prompts.getFirst();
        int chunk = nextRows(first, all);
        int decodes = others.stream().mapToInt(StageSession::waitingRows).sum();
        // A few decode rows would add a whole attention tile to a chunk in a long context.
        boolean mixes =
                canMix()
                        && !first.isAtImage()
                        && chunk + decodes <= shape.maxRows()
                        && !(hasLongContext(first) && chunk + decodes > TILE_ROWS);
        // Decode rows that have waited for a chunk do not wait for another, unless it is a whole
        // prompt.
        boolean brief = mixes && first.remainingPromptRows() <= Math.min(chunk, TILE_ROWS);
        if (lastWasPrefill && !brief && (canMix() ? decodes > 0 : !others.isEmpty())) {
            return false;
        }
        if (mixes && decodes > 0) {
            pickDecodes(others, slices, STEP_ROWS);
        }
        pickPrefill(canMix() ? prompts : List.of(first), chunk, slices, all);
        return true;
    }

    /** Records how long a batch took. */
    public void onComputed(
            ScheduledBatch batch, List<StageSession> all, long elapsedNanos, long doneNanos) {
        lastBatchAtNanos = doneNanos;
        // The wait for another stage's chunk says nothing about the next batch.
        long nanos = elapsedNanos - stage.contention().waitedNanos();
        sizer.onComputed(rows, nanos, stage.contention());
        for (BatchSlice slice : batch.slices()) {
            StageSession session = slice.session();
            session.markRowsComputed(doneNanos);
            HeadGeneration generation = session.generation();
            // Short prompts delay chats too, but must not keep the long ones paused for ever.
            if (generation != null
                    && slice.chunkEnd() == slice.endPosition()
                    && (isPaced(session) || overtakingRows < SHORT_PROMPT_ROWS)) {
                pacer.onChunk(
                        sizer.cycle(session, generation.lastChunkRows(), all), nanos, doneNanos);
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

    /** A head divides its sessions into batches; other stages take all rows that have arrived. */
    private void pickDecodes(
            List<StageSession> queue, List<BatchSlice> slices, int reservedLogits) {
        int maxSessions = !mixesSequences ? 1 : shape.isHead() ? grouping.rows() : queue.size();
        for (StageSession session : queue) {
            int waitingRows = session.waitingRows();
            if (slices.size() < maxSessions
                    && session.isDecoding()
                    && rows.count() + waitingRows <= shape.maxRows()
                    && rows.hasLogitRoom(waitingRows + reservedLogits)) {
                slices.add(session.fill(rows, shape.width(), waitingRows, false));
                ready.remove(session);
            }
        }
        if (shape.isHead() && !slices.isEmpty()) {
            decodeWindow.onSent(slices.getFirst().session(), grouping, nowNanos);
        }
    }

    /** Picks a chunk of the first prompt. If that ends it, the chunks of others may follow. */
    private void pickPrefill(
            List<StageSession> queue,
            int firstRows,
            List<BatchSlice> slices,
            List<StageSession> all) {
        StageSession first = queue.getFirst();
        boolean longWaiting =
                ready.stream().anyMatch(session -> isPrefilling(session) && !isShort(session));
        overtakingRows = longWaiting ? overtakingRows : 0;
        int end =
                Math.min(
                        shape.maxRows(),
                        rows.count()
                                + (queue.size() == 1
                                        ? firstRows
                                        : Math.max(firstRows, sharedRows(queue, all))));
        for (StageSession session : queue) {
            int chunk = session == first ? firstRows : nextRows(session, all);
            if (rows.count() + chunk > end
                    || !rows.hasLogitRoom(STEP_ROWS)
                    || hasLongContext(session) != hasLongContext(first)
                    || (session.isAtImage() && rows.count() > 0)) {
                return;
            }
            int weight = isShort(session) ? 1 : -SHORT_ROWS_PER_LONG_ROW;
            int maxRows = Math.min(chunk, session.downstreamState().creditRows());
            BatchSlice slice =
                    session.fill(
                            rows,
                            shape.width(),
                            maxRows,
                            uploadsWeights || session.chunkRows() > 0);
            if (longWaiting) {
                overtakingRows =
                        Math.clamp(
                                (long) overtakingRows + weight * (long) slice.count(),
                                0,
                                2 * SHORT_PROMPT_ROWS);
            }
            slices.add(slice);
            ready.remove(session);
            if (!slice.wantToken()) {
                return;
            }
        }
    }

    /** Returns the most rows of several prompts in one batch. Chats always bear one tile. */
    private int sharedRows(List<StageSession> prompts, List<StageSession> all) {
        StageSession first = prompts.getFirst();
        int queued = prompts.stream().mapToInt(StageSession::waitingRows).sum();
        int alone = shape.isHead() ? sizer.batchRows(first, queued, 0) : sizer.times().maxRows();
        double chatNanos = sizer.chatNanos(first, all);
        return chatNanos == 0 || alone <= TILE_ROWS
                ? alone
                : Math.clamp(sizer.batchRows(first, queued, chatNanos), TILE_ROWS, alone);
    }

    private static boolean isShort(StageSession session) {
        return !session.profile().background()
                && session.remainingPromptRows() <= shortRows(session);
    }

    private static int shortRows(StageSession session) {
        return hasLongContext(session) ? TILE_ROWS : SHORT_PROMPT_ROWS;
    }

    private static boolean hasLongContext(StageSession session) {
        return session.held() >= SHORT_CONTEXT;
    }
}
