package coop.sahkar.worker.engine;

import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.HiddenStates;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.worker.engine.session.CreditWindow;
import coop.sahkar.worker.engine.session.SessionTable;
import coop.sahkar.worker.engine.session.StageSession;
import coop.sahkar.worker.stage.HeapBudget;
import coop.sahkar.worker.stage.Links;
import coop.sahkar.worker.stage.StageMessage.Credit;
import coop.sahkar.worker.stage.StageShape;
import coop.sahkar.worker.stage.StageTimes;

/**
 * Divides a stage's queue budget among the sessions that prefill or replay. The share is both the
 * credit that the stage grants upstream and the most that it sends ahead downstream, so mailboxes
 * and link queues stay within the worker's heap budget, and links are always read.
 */
final class FlowControl {
    /** The other half of the budget is for decode rows, and for windows that have yet to shrink. */
    private static final int BUDGET_DIVISOR = 2;

    /** A lone session leaves room for a second one. */
    private static final int MIN_SHARES = 2;

    /** The window of a worker with the smallest heap budget. */
    private static final long DEFAULT_WINDOW_BYTES =
            HeapBudget.DEFAULT.inboundBytes() / BUDGET_DIVISOR / MIN_SHARES;

    private final SessionTable table;
    private final Links links;
    private final int width;
    private long queueBytes;

    FlowControl(SessionTable table, Links links, StageShape shape, long queueBytes) {
        this.table = table;
        this.links = links;
        this.width = shape.width();
        this.queueBytes = queueBytes;
    }

    void setQueueBytes(long bytes) {
        queueBytes = bytes;
    }

    /** Returns one session's share of the budget. */
    long windowBytes() {
        int shares = 0;
        for (StageSession session : table.all()) {
            if (!session.isPastPrompt() || session.downstreamState().isResending()) {
                shares++;
            }
        }
        return queueBytes / BUDGET_DIVISOR / Math.max(MIN_SHARES, shares);
    }

    /**
     * Returns the largest chunk of which two fit in a window, in the codec of the link to a peer.
     */
    int chunkRows(RouteStage peer) {
        return Math.clamp(windowBytes() / 2 / rowBytes(peer), 1, StageTimes.MAX_ROWS);
    }

    /** The same for a stage that has not reported its window. */
    static int defaultChunkRows(StageShape shape) {
        return (int) (DEFAULT_WINDOW_BYTES / 2 / HiddenCodec.F16.bytes(shape.width()));
    }

    /** Returns the credit for a session that has taken the rows below {@code position}. */
    Credit credit(StageSession session, int position) {
        return new Credit(session.id(), session.epoch(), position, windowBytes());
    }

    /** Updates the windows of waiting prefills. Costs one scan while all sessions only decode. */
    void refreshWindows() {
        long windowBytes = 0;
        for (StageSession session : table.all()) {
            if (session.waitingRows() > 0 && !session.isDecoding()) {
                windowBytes = windowBytes == 0 ? windowBytes() : windowBytes;
                refresh(session, windowBytes);
            }
        }
    }

    /** Updates a session's send window. */
    void refresh(StageSession session) {
        refresh(session, windowBytes());
    }

    private void refresh(StageSession session, long windowBytes) {
        RouteStage next = session.downstream();
        if (next == null) {
            return;
        }
        CreditWindow window = session.downstreamState().window();
        boolean congested = links.isCongested(next);
        // A head plans no chunk that a stage has no room for, so the first ones need no credit.
        long planned =
                session.waitingRows() == 0 || session.downstreamState().isResending()
                        ? 0
                        : 2L * session.chunkRows() * rowBytes(next);
        long bytes =
                window.hasCredit()
                        ? windowBytes
                        : Math.min(windowBytes, Math.max(DEFAULT_WINDOW_BYTES, planned));
        window.limit(bytes, rowBytes(next), congested);
    }

    /** Returns the size of a row on the link to a peer. */
    int rowBytes(RouteStage to) {
        HiddenCodec codec = links.codec(to);
        return HiddenStates.bytes(codec.supportsWidth(width) ? codec : HiddenCodec.F16, 1, width);
    }
}
