package coop.sahkar.worker.engine.session;

import coop.sahkar.worker.stage.StageMessage.Frame;
import java.util.ArrayDeque;

/**
 * Flow control for one session's prefill and replay: the bytes that were sent downstream and not
 * yet computed there never exceed the window. Decode rows need no credit, since the head waits for
 * each token.
 *
 * <p>Credit names positions instead of counting bytes, so that a frame that is dropped, truncated
 * or encoded again on its way leaks nothing.
 */
public final class CreditWindow {
    private record Sent(int end, int bytes) {}

    private final ArrayDeque<Sent> outstanding = new ArrayDeque<>();
    private long outstandingBytes;
    private long grantedBytes = Long.MAX_VALUE;
    private long ownBytes = Long.MAX_VALUE;
    private int rowBytes = 1;
    private boolean congested;

    /**
     * Sets the sender's side of the limit.
     *
     * @param bytes the session's share of this stage's budget
     * @param bytesPerRow the size of a row on the link
     * @param linkCongested whether the link's queue is too full for more than one frame
     */
    public void limit(long bytes, int bytesPerRow, boolean linkCongested) {
        ownBytes = bytes;
        rowBytes = bytesPerRow;
        congested = linkCongested;
    }

    /** Records that the receiver has taken the rows below {@code position}, and its new window. */
    public void onCredit(int position, long windowBytes) {
        grantedBytes = windowBytes;
        while (!outstanding.isEmpty() && outstanding.getFirst().end() <= position) {
            outstandingBytes -= outstanding.removeFirst().bytes();
        }
    }

    /** True once the receiver has named its window. */
    public boolean hasCredit() {
        return grantedBytes != Long.MAX_VALUE;
    }

    void onSent(Frame frame) {
        if (frame.isDecode()) {
            clear(); // the head has a token, so every stage has computed the rows before it
            return;
        }
        while (!outstanding.isEmpty() && outstanding.getLast().end() > frame.firstPosition()) {
            outstandingBytes -= outstanding.removeLast().bytes();
        }
        outstanding.addLast(new Sent(frame.endPosition(), frame.hidden().remaining()));
        outstandingBytes += frame.hidden().remaining();
    }

    /** Forgets the rows that were sent: the receiver has computed or dropped them. */
    void clear() {
        outstanding.clear();
        outstandingBytes = 0;
    }

    /**
     * Returns how many rows may be sent now. That is none until half of the window is free, so that
     * batches stay large, and at least one if nothing is outstanding.
     */
    public int freeRows() {
        long window = Math.min(grantedBytes, ownBytes);
        if (!outstanding.isEmpty() && (congested || outstandingBytes > window / 2)) {
            return 0;
        }
        long rows = Math.min(window / 2, window - outstandingBytes) / rowBytes;
        return Math.clamp(rows, outstanding.isEmpty() ? 1 : 0, Integer.MAX_VALUE);
    }

    /** The size of a row on the link. */
    public int rowBytes() {
        return rowBytes;
    }
}
