package coop.sahkar.worker.engine.session;

import coop.sahkar.worker.stage.FrameSlicer;
import coop.sahkar.worker.stage.StageMessage.Frame;
import org.jspecify.annotations.Nullable;

/**
 * Tracks which positions of a session the downstream stage holds, and so what must be sent to it.
 */
public final class DownstreamState {
    /** The downstream stage has not reported yet. */
    private static final int UNKNOWN = -1;

    /** No replay is in progress. */
    private static final int NO_RESEND = -1;

    /**
     * The reported position count, until the first frame is sent; rows below it are skipped. On a
     * repaired route nothing is sent before the report.
     */
    private int held;

    /** First position still to be replayed; new frames wait in the boundary log meanwhile. */
    private int resendFrom = NO_RESEND;

    private final CreditWindow window = new CreditWindow();

    /** The position of the downstream stage's latest request, until its rows arrive. */
    private int requested = UNKNOWN;

    /**
     * The most positions that the downstream stage can hold once it has the frames sent on this
     * route. There is no such limit after a frame that asks for a token, since drafts may follow.
     */
    private int maxHeld = Integer.MAX_VALUE;

    private boolean sentSinceRequest;
    private long lastSentNanos;

    /**
     * Creates the state.
     *
     * @param awaitingReport whether the downstream stage has yet to report what it holds
     */
    DownstreamState(boolean awaitingReport) {
        held = awaitingReport ? UNKNOWN : 0;
    }

    /** Holds back frames until the downstream stage reports on a repaired route. */
    void awaitReport() {
        maxHeld = Integer.MAX_VALUE;
        onRequest(UNKNOWN);
    }

    /**
     * Records that the downstream stage holds the positions below {@code position}, and no others.
     * The report may have crossed frames that roll that stage back.
     */
    public void onRequest(int position) {
        held = Math.min(position, maxHeld);
        requested = position;
        sentSinceRequest = false;
        resendFrom = NO_RESEND;
        window.clear();
    }

    /** True if rows have been sent in reply to an earlier request for the same position. */
    public boolean hasAnswered(int position) {
        return position == requested && sentSinceRequest;
    }

    /**
     * Records credit. If it covers requested rows, they have arrived, so another request for them
     * is no repetition: the stage has rolled back, as a recurrent one does.
     */
    public void onCredit(int position, long windowBytes) {
        window.onCredit(position, windowBytes);
        if (sentSinceRequest && position > requested) {
            requested = UNKNOWN;
        }
    }

    /**
     * Records that rows from {@code position} on arrived again without a request. A stage whose
     * {@code end} had caught up with the downstream stage must pass them on: the head retransmits
     * because a later stage may lack them.
     */
    void onRetransmission(int position, int end) {
        if (position < held && held <= end) {
            held = position;
            maxHeld = position;
        }
    }

    /** Records a frame that is sent downstream. */
    public void onSent(Frame frame, long nowNanos) {
        held = 0;
        maxHeld = frame.wantToken() ? Integer.MAX_VALUE : frame.endPosition();
        sentSinceRequest = true;
        lastSentNanos = nowNanos;
        window.onSent(frame);
    }

    /** True if a frame was sent on this route after the given time. */
    public boolean hasSentSince(long nanos) {
        return sentSinceRequest && lastSentNanos - nanos > 0;
    }

    public CreditWindow window() {
        return window;
    }

    /** Returns how many prefill rows may be computed now; none while older ones are replayed. */
    public int creditRows() {
        return isResending() ? 0 : window.freeRows();
    }

    /** Records that the log must still be replayed from {@code position} on. */
    public void startResend(int position) {
        resendFrom = position;
    }

    public void endResend() {
        resendFrom = NO_RESEND;
    }

    public boolean isResending() {
        return resendFrom != NO_RESEND;
    }

    /** Returns the next position to replay, while {@link #isResending}. */
    public int resendFrom() {
        return resendFrom;
    }

    /** Adjusts the replay position and the window after the log was truncated. */
    void truncate(int position) {
        resendFrom = Math.min(resendFrom, position);
        window.clear(); // a retransmission must get through even if credit was lost
    }

    /** True once the downstream stage has reported, so that frames may be sent. */
    boolean isFlowing() {
        return held != UNKNOWN;
    }

    /** Returns the part of a computed frame that must be sent; null for none. */
    public @Nullable Frame toSend(Frame computed) {
        int end = computed.endPosition();
        if (!isFlowing() || isResending() || (end <= held && !computed.wantToken())) {
            return null;
        }
        int first = Math.max(computed.firstPosition(), Math.min(held, computed.confirmedEnd() - 1));
        return FrameSlicer.slice(computed, first, end);
    }
}
