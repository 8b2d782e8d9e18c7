package coop.sahkar.worker.ring;

import com.google.protobuf.UnsafeByteOperations;
import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.DraftFrame;
import coop.sahkar.proto.v1.DraftFrames;
import coop.sahkar.proto.v1.DraftsLost;
import coop.sahkar.worker.stage.StageMessage;

/** Converts the messages of pipelined speculation to and from protobuf. */
final class DraftAdapter {
    private DraftAdapter() {}

    static DraftFrames toWire(StageMessage.DraftFrames frames) {
        DraftFrames.Builder wire = DraftFrames.newBuilder();
        for (StageMessage.DraftFrame frame : frames.frames()) {
            DraftFrame.Builder one =
                    wire.addFramesBuilder()
                            .setSessionHigh(frame.session().high())
                            .setSessionLow(frame.session().low())
                            .setEpoch(frame.epoch())
                            .setLine(frame.line())
                            .setBase(frame.base())
                            .setAccepted(frame.accepted())
                            .setCodec(Wire.toWire(frame.codec()))
                            .setHidden(UnsafeByteOperations.unsafeWrap(frame.hidden()));
            frame.drafts()
                    .forEach(draft ->
                            one.addDraftsBuilder()
                                    .setId(draft.id())
                                    .setParent(draft.parent())
                                    .setToken(draft.token()));
        }
        return wire.build();
    }

    /** Checks the frame's size; its stage checks each row that it can attach to its tree. */
    static StageMessage.DraftFrame fromWire(DraftFrame wire, RingSession session, String sender)
            throws LinkViolation {
        session.requirePrevious(sender, "drafts");
        HiddenCodec codec = Wire.fromWire(wire.getCodec()).orElse(null);
        int rows = wire.getDraftsCount();
        if (codec == null
                || rows > Limits.MAX_DRAFT_FRAME_ROWS
                || wire.getHidden().size() != codec.bytes((long) rows * session.shape.width())) {
            throw new LinkViolation(
                    "Worker %s sent %d drafts in %d bytes of %s, at width %d."
                            .formatted(
                                    sender,
                                    rows,
                                    wire.getHidden().size(),
                                    wire.getCodec(),
                                    session.shape.width()));
        }
        return new StageMessage.DraftFrame(
                session.ticket.session(),
                wire.getEpoch(),
                wire.getLine(),
                wire.getBase(),
                wire.getAccepted(),
                wire.getDraftsList().stream()
                        .map(draft ->
                                new StageMessage.Draft(
                                        draft.getId(), draft.getParent(), draft.getToken()))
                        .toList(),
                codec,
                wire.getHidden().asReadOnlyByteBuffer());
    }

    static DraftsLost toWire(StageMessage.DraftsLost lost) {
        return DraftsLost.newBuilder()
                .setSessionHigh(lost.session().high())
                .setSessionLow(lost.session().low())
                .setEpoch(lost.epoch())
                .setLine(lost.line())
                .build();
    }

    static StageMessage.DraftsLost fromWire(DraftsLost wire, RingSession session, String sender)
            throws LinkViolation {
        session.requireOnRoute(sender, "lost drafts");
        return new StageMessage.DraftsLost(
                session.ticket.session(), wire.getEpoch(), wire.getLine());
    }
}
