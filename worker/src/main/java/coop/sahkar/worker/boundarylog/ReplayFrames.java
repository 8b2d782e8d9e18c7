package coop.sahkar.worker.boundarylog;

import coop.sahkar.worker.stage.FrameSlicer;
import coop.sahkar.worker.stage.StageMessage.Frame;
import java.util.ArrayList;
import java.util.List;

/** Merges the rows of a boundary log into one size-limited batch of frames for replay. */
final class ReplayFrames {
    private final int epoch;
    private final int maxRows;
    private final long maxBytes;
    private final int end;
    private final boolean lastWantsToken;
    private final int draftCount;
    private final List<Frame> frames = new ArrayList<>();
    private final List<Frame> pending = new ArrayList<>();
    private int rows;
    private long bytes;

    /**
     * Creates an empty batch.
     *
     * @param epoch the epoch of the route they are sent on
     * @param maxRows maximum positions per frame
     * @param maxBytes no rows are added once the batch reaches this size
     * @param end one past the log's last position
     * @param lastWantsToken whether the frame that ends there requests a token
     * @param draftCount number of draft tokens in that frame; they stay in one frame with the
     *     preceding position, whose next token is requested
     */
    ReplayFrames(
            int epoch,
            int maxRows,
            long maxBytes,
            int end,
            boolean lastWantsToken,
            int draftCount) {
        this.epoch = epoch;
        this.maxRows = maxRows;
        this.maxBytes = maxBytes;
        this.end = end;
        this.lastWantsToken = lastWantsToken;
        this.draftCount = draftCount;
    }

    boolean isFull() {
        return bytes >= maxBytes;
    }

    /** Appends consecutive rows; rows beyond the batch limit are ignored. */
    void add(Frame frame) {
        if (!pending.isEmpty() && pending.getFirst().codec() != frame.codec()) {
            flush();
        }
        int first = frame.firstPosition();
        while (first < frame.endPosition() && !isFull()) {
            int splitAt = partEnd(frame, first);
            if (splitAt == first) {
                flush();
                continue;
            }
            Frame part = FrameSlicer.slice(frame, first, splitAt);
            pending.add(part);
            rows += splitAt - first;
            bytes += part.hidden().remaining();
            first = splitAt;
            if (rows == maxRows) {
                flush();
            }
        }
    }

    /**
     * Returns the end of the frame's next part, or {@code first} if pending rows must be flushed
     * first.
     */
    private int partEnd(Frame frame, int first) {
        int splitAt = Math.min(frame.endPosition(), first + maxRows - rows);
        int lastCommitted = end - draftCount - 1;
        if (splitAt <= lastCommitted || splitAt >= end) {
            return splitAt;
        }
        if (first < lastCommitted) {
            return lastCommitted;
        }
        return rows > 0 ? first : frame.endPosition();
    }

    List<Frame> build() {
        if (!pending.isEmpty()) {
            flush();
        }
        return frames;
    }

    private void flush() {
        boolean last = pending.getLast().endPosition() == end;
        frames.add(
                FrameSlicer.join(
                        pending,
                        epoch,
                        last && lastWantsToken,
                        last && lastWantsToken ? draftCount : 0));
        pending.clear();
        rows = 0;
    }
}
