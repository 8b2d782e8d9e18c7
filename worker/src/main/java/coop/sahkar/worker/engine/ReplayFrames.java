package coop.sahkar.worker.engine;

import coop.sahkar.worker.engine.StageMessage.Frame;
import java.util.ArrayList;
import java.util.List;

/** Joins the rows of a log into frames to be sent again, until they make a portion. */
final class ReplayFrames {
    private final int epoch;
    private final int mostRows;
    private final long mostBytes;
    private final int end;
    private final boolean wantsLast;
    private final int drafts;
    private final List<Frame> again = new ArrayList<>();
    private final List<Frame> joined = new ArrayList<>();
    private int rows;
    private long bytes;

    /**
     * @param epoch number of the route they are sent on
     * @param mostRows positions in one frame at most
     * @param mostBytes when that much is joined, no more is added
     * @param end one past the last position of all
     * @param wantsLast whether the frame that ends there wants a token
     * @param drafts how many of its positions are drafts; they stay together with the one before,
     *     behind which the token is wanted
     */
    ReplayFrames(int epoch, int mostRows, long mostBytes, int end, boolean wantsLast, int drafts) {
        this.epoch = epoch;
        this.mostRows = mostRows;
        this.mostBytes = mostBytes;
        this.end = end;
        this.wantsLast = wantsLast;
        this.drafts = drafts;
    }

    /** Whether it is a portion. */
    boolean full() {
        return bytes >= mostBytes;
    }

    /** Adds rows that follow; those behind the portion's end are left out. */
    void add(Frame more) {
        if (!joined.isEmpty() && joined.getFirst().codec() != more.codec()) {
            join();
        }
        int first = more.firstPosition();
        while (first < more.endPosition() && !full()) {
            int cut = cut(more, first);
            if (cut == first) {
                join();
                continue;
            }
            Frame part = FrameSlicer.rows(more, first, cut);
            joined.add(part);
            rows += cut - first;
            bytes += part.hidden().remaining();
            first = cut;
            if (rows == mostRows) {
                join();
            }
        }
    }

    /** Where the next part of a frame ends; where it begins, if what is joined must go first. */
    private int cut(Frame more, int first) {
        int cut = Math.min(more.endPosition(), first + mostRows - rows);
        int lastSure = end - drafts - 1;
        if (cut <= lastSure || cut >= end) {
            return cut;
        }
        if (first < lastSure) {
            return lastSure;
        }
        return rows > 0 ? first : more.endPosition();
    }

    /** The frames. */
    List<Frame> done() {
        if (!joined.isEmpty()) {
            join();
        }
        return again;
    }

    private void join() {
        boolean last = joined.getLast().endPosition() == end;
        again.add(
                FrameSlicer.join(joined, epoch, last && wantsLast, last && wantsLast ? drafts : 0));
        joined.clear();
        rows = 0;
    }
}
