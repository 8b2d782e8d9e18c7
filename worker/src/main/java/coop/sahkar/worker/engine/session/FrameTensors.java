package coop.sahkar.worker.engine.session;

import coop.sahkar.proto.ComputeFaults;
import coop.sahkar.proto.HiddenStates;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.worker.stage.StageMessage.Frame;
import coop.sahkar.worker.stage.StageShape;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import org.jspecify.annotations.Nullable;

/** Validates the hidden states in a frame and copies them between frame bytes and batch floats. */
public final class FrameTensors {
    private static final ValueLayout.OfFloat FLOAT =
            ValueLayout.JAVA_FLOAT_UNALIGNED.withOrder(ByteOrder.LITTLE_ENDIAN);

    private FrameTensors() {}

    /** Validates a frame that the previous stage sent for a session; null if it is valid. */
    public static @Nullable Problem validate(Frame frame, StageShape shape, StageSession session) {
        String malformed = formatError(frame, shape, session.ticket().maxPositions());
        if (malformed != null) {
            return Problem.of(Problem.Kind.PROTOCOL, malformed);
        }
        // One NaN or infinite value would fail the whole batch.
        if (HiddenStates.isFinite(frame.hidden(), frame.codec())) {
            return null;
        }
        RouteStage sender = session.ticket().stages().get(session.index() - 1);
        return ComputeFaults.inFrame(
                "Worker %s produced NaN or infinite hidden states in layers %d to %d."
                        .formatted(
                                sender.workerId(), sender.span().first(), sender.span().end() - 1));
    }

    private static @Nullable String formatError(Frame frame, StageShape shape, int maxPositions) {
        int width = shape.width();
        int rows = frame.tokens().length;
        if (rows < 1 || rows > Limits.MAX_FRAME_POSITIONS) {
            return "A frame carries %d positions; 1 to %d are allowed."
                    .formatted(rows, Limits.MAX_FRAME_POSITIONS);
        }
        if (frame.firstPosition() < 0 || frame.firstPosition() > maxPositions - rows) {
            return "A frame covers positions %d to %d; the session's ticket allows %d."
                    .formatted(
                            frame.firstPosition(),
                            (long) frame.firstPosition() + rows,
                            maxPositions);
        }
        long bytes = frame.codec().bytes((long) rows * width);
        if (frame.hidden().remaining() != bytes || !frame.codec().supportsWidth(width)) {
            return "A frame of %d positions has %d bytes of hidden states; width %d makes %d."
                    .formatted(rows, frame.hidden().remaining(), width, bytes);
        }
        if (frame.drafts() > 0 && (!frame.wantToken() || frame.drafts() >= rows)) {
            return "A frame of %d positions marks %d of them as draft tokens and requests %s token."
                    .formatted(rows, frame.drafts(), frame.wantToken() ? "a" : "no");
        }
        for (int token : frame.tokens()) {
            if (shape.isTail() && (token < 0 || token >= shape.vocabularySize())) {
                return "A frame names token %d; the vocabulary has %d."
                        .formatted(token, shape.vocabularySize());
            }
        }
        return null;
    }

    /** Copies {@code count} rows of a frame, starting at row {@code from}, into a batch. */
    static void read(Frame frame, int from, int count, int width, MemorySegment batch, int row) {
        int rowBytes = (int) frame.codec().bytes(width);
        ByteBuffer all = frame.hidden();
        ByteBuffer rows = all.slice(all.position() + from * rowBytes, count * rowBytes);
        long floats = (long) width * Float.BYTES;
        ByteBuffer target = batch.asSlice(row * floats, count * floats).asByteBuffer();
        HiddenStates.decode(rows, frame.codec(), target);
    }

    /** Copies {@code count} rows of a batch's output, starting at {@code row}, into F32 bytes. */
    static ByteBuffer write(MemorySegment results, int row, int count, int width) {
        byte[] bytes = new byte[Math.multiplyExact(count * width, Float.BYTES)];
        MemorySegment.copy(
                results,
                ValueLayout.JAVA_FLOAT,
                (long) row * width * Float.BYTES,
                MemorySegment.ofArray(bytes),
                FLOAT,
                0,
                (long) count * width);
        return ByteBuffer.wrap(bytes).asReadOnlyBuffer().order(ByteOrder.LITTLE_ENDIAN);
    }
}
