package coop.sahkar.worker.engine.session;

import coop.sahkar.worker.stage.FrameSlicer;
import coop.sahkar.worker.stage.StageMessage.Frame;
import java.util.ArrayDeque;

/** One session's frames waiting to be computed, with their arrival times. */
final class FrameQueue {
    private final ArrayDeque<Frame> frames = new ArrayDeque<>();
    private final ArrayDeque<Long> arrivals = new ArrayDeque<>();

    /** Appends the next consecutive frame. */
    void add(Frame frame, long arrivedNanos) {
        frames.addLast(frame);
        arrivals.addLast(arrivedNanos);
    }

    boolean isEmpty() {
        return frames.isEmpty();
    }

    /** Returns the draft tokens of the last frame. The queue must not be empty. */
    UnverifiedDrafts drafts() {
        Frame last = frames.getLast();
        return UnverifiedDrafts.ofLast(last.drafts(), last.tokens(), last.endPosition());
    }

    /** Returns the first frame. The queue must not be empty. */
    Frame first() {
        return frames.getFirst();
    }

    long firstArrivedNanos() {
        return arrivals.getFirst();
    }

    void removeFirst() {
        frames.removeFirst();
        arrivals.removeFirst();
    }

    /**
     * Drops queued rows from {@code position} on; a frame that straddles it keeps its first part.
     *
     * @param held positions already computed
     * @return one past the last queued position, or {@code held} if none is queued
     */
    int drop(int position, int held) {
        while (!frames.isEmpty() && frames.getLast().firstPosition() >= position) {
            frames.removeLast();
            arrivals.removeLast();
        }
        if (frames.isEmpty() || position <= held) {
            frames.clear();
            arrivals.clear();
            return held;
        }
        if (frames.getLast().endPosition() > position) {
            Frame straddling = frames.removeLast();
            frames.addLast(FrameSlicer.slice(straddling, straddling.firstPosition(), position));
            return position;
        }
        return frames.getLast().endPosition();
    }
}
