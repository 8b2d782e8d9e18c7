package coop.sahkar.worker.stage;

import coop.sahkar.proto.Limits;
import coop.sahkar.worker.stage.StageMessage.Frame;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Arrays;
import java.util.List;

/** Slices frames by position and joins them. */
public final class FrameSlicer {
    private static final int[] NONE = {};

    private FrameSlicer() {}

    /** Returns the most positions in a frame, in any codec. */
    public static int maxRows(int width) {
        return Math.min(Limits.MAX_FRAME_POSITIONS, Limits.MAX_FRAME_BYTES / (width * Float.BYTES));
    }

    /**
     * Returns positions {@code [first, end)} of a frame, sharing its bytes. The slice requests a
     * token only if the frame does and the slice contains the last non-draft position.
     */
    public static Frame slice(Frame frame, int first, int end) {
        if (first == frame.firstPosition() && end == frame.endPosition()) {
            return frame;
        }
        ByteBuffer all = frame.hidden();
        int bytesPerRow = all.remaining() / frame.tokens().length;
        int from = first - frame.firstPosition();
        int to = end - frame.firstPosition();
        ByteBuffer hidden =
                all.slice(all.position() + from * bytesPerRow, (to - from) * bytesPerRow);
        return new Frame(
                frame.session(),
                frame.epoch(),
                first,
                Arrays.copyOfRange(frame.tokens(), from, to),
                frame.wantToken() && first < frame.confirmedEnd() && end >= frame.confirmedEnd(),
                frame.codec(),
                hidden.order(ByteOrder.LITTLE_ENDIAN),
                frame.computedMicros(),
                first < frame.confirmedEnd() ? Math.max(0, end - frame.confirmedEnd()) : 0,
                first == frame.firstPosition() ? frame.acceptedDrafts() : NONE,
                frame.chunkEnd());
    }

    /**
     * Concatenates consecutive frames that use the same codec.
     *
     * @param drafts the number of trailing positions that are draft tokens
     */
    public static Frame join(List<Frame> parts, int epoch, boolean wantToken, int drafts) {
        int rows = parts.stream().mapToInt(part -> part.tokens().length).sum();
        int size = parts.stream().mapToInt(part -> part.hidden().remaining()).sum();
        int[] tokens = new int[rows];
        ByteBuffer hidden = ByteBuffer.allocate(size);
        int row = 0;
        for (Frame part : parts) {
            System.arraycopy(part.tokens(), 0, tokens, row, part.tokens().length);
            hidden.put(part.hidden().duplicate());
            row += part.tokens().length;
        }
        Frame first = parts.getFirst();
        return new Frame(
                first.session(),
                epoch,
                first.firstPosition(),
                tokens,
                wantToken,
                first.codec(),
                hidden.flip().asReadOnlyBuffer().order(ByteOrder.LITTLE_ENDIAN),
                0,
                drafts,
                first.acceptedDrafts(),
                0);
    }
}
