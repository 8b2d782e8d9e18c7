package coop.sahkar.worker.engine.session;

import coop.sahkar.worker.stage.FrameSlicer;
import coop.sahkar.worker.stage.StageMessage.Frame;
import java.util.ArrayDeque;
import java.util.Iterator;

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

    /** True if the first two frames are plain prompt chunks, which may share a batch. */
    boolean startsWithTwoChunks() {
        if (frames.size() < 2) {
            return false;
        }
        Iterator<Frame> queued = frames.iterator();
        Frame first = queued.next();
        Frame second = queued.next();
        return !first.wantToken()
                && first.drafts() == 0
                && first.acceptedDrafts().length == 0
                && second.drafts() == 0
                && second.acceptedDrafts().length == 0;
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
