package coop.sahkar.worker.engine.session;

import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.worker.stage.FrameSlicer;
import coop.sahkar.worker.stage.StageMessage.Frame;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;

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
 * @param chunkEnd see {@link Frame#chunkEnd}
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
        int computedMicros,
        int chunkEnd) {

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

    /** Encodes the slice's output hidden states in as few frames as hold them. */
    public List<Frame> toFrames(
            MemorySegment results, int width, HiddenCodec codec, int localMicros) {
        long rowBytes = (long) width * Float.BYTES;
        ByteBuffer view = results.asSlice(row * rowBytes, count() * rowBytes).asByteBuffer();
        Frame whole =
                new Frame(
                        session.id(),
                        session.epoch(),
                        firstPosition,
                        tokens,
                        wantToken,
                        HiddenCodec.F32,
                        view,
                        computedMicros(localMicros),
                        drafts,
                        acceptedDrafts,
                        chunkEnd);
        int parts = Math.ceilDiv(count(), FrameSlicer.maxRows(width));
        List<Frame> frames = new ArrayList<>(parts);
        for (int part = 0; part < parts; part++) {
            int from = part * count() / parts;
            int to = (part + 1) * count() / parts;
            Frame frame =
                    FrameSlicer.slice(whole, firstPosition + from, firstPosition + to)
                            .encodedFor(codec);
            // An F32 frame is still a view of the results, which the next batch overwrites.
            frames.add(
                    frame.codec() == HiddenCodec.F32
                            ? frame.withHidden(
                                    HiddenCodec.F32,
                                    FrameTensors.write(results, row + from, to - from, width))
                            : frame);
        }
        return frames;
    }
}
