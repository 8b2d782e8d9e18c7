package coop.sahkar.worker.engine.session;

import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.worker.stage.StageMessage.Frame;
import java.lang.foreign.MemorySegment;

/**
 * One session's part of a batch: consecutive rows at consecutive positions.
 *
 * @param session the owning session
 * @param row index of the first row in the batch
 * @param firstPosition position of that row
 * @param tokens the token at each position
 * @param wantToken whether to sample after the last non-draft token
 * @param drafts how many of the last tokens are draft tokens
 * @param acceptedDrafts accepted draft tokens that precede the first position
 * @param arrivedNanos when the first row arrived
 * @param computedMicros the upstream stages' compute time for the last row
 */
@SuppressWarnings("ArrayRecordComponent")
public record BatchSlice(
        StageSession session,
        int row,
        int firstPosition,
        int[] tokens,
        boolean wantToken,
        int drafts,
        int[] acceptedDrafts,
        long arrivedNanos,
        int computedMicros) {

    public int count() {
        return tokens.length;
    }

    public int endPosition() {
        return firstPosition + tokens.length;
    }

    /** Returns the last row's total compute time, including this stage's. */
    public int computedMicros(int localMicros) {
        return (int) Math.min(Integer.MAX_VALUE, (long) computedMicros + localMicros);
    }

    /** Wraps the slice's output hidden states in a frame for the next stage. */
    public Frame toFrame(MemorySegment results, int width, int localMicros) {
        return new Frame(
                session.id(),
                session.epoch(),
                firstPosition,
                tokens,
                wantToken,
                HiddenCodec.F32,
                FrameTensors.write(results, row, count(), width),
                computedMicros(localMicros),
                drafts,
                acceptedDrafts);
    }
}
