package coop.sahkar.worker.ring;

import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.v1.Frame;
import coop.sahkar.proto.v1.Handover;
import coop.sahkar.proto.v1.OpenSession;
import coop.sahkar.worker.stage.HandoverMessage;
import coop.sahkar.worker.stage.HandoverMessage.HandoverReply;
import coop.sahkar.worker.stage.HandoverMessage.HandoverReport;
import coop.sahkar.worker.stage.HandoverMessage.HandoverReport.Status;
import coop.sahkar.worker.stage.HandoverMessage.StandbyOpen;
import coop.sahkar.worker.stage.HandoverMessage.StandbyRequest;
import coop.sahkar.worker.stage.HandoverMessage.StandbyRows;
import coop.sahkar.worker.stage.StageMessage;
import java.util.function.Function;

/** Converts the messages of a handover, apart from the opens and frames inside them. */
final class HandoverAdapter {
    private HandoverAdapter() {}

    static Handover toWire(
            HandoverMessage message,
            Function<StageMessage.Open, OpenSession> opens,
            Function<StageMessage.Frame, Frame.Builder> frames) {
        Handover.Builder wire =
                Handover.newBuilder()
                        .setTicket(Tickets.toWire(message.ticket()))
                        .setSender(message.sender())
                        .setReceiver(message.receiver());
        switch (message) {
            case StandbyOpen(StageMessage.Open open) ->
                    wire.setOpen(opens.apply(open).toBuilder().clearTicket());
            case StandbyRequest request ->
                    wire.setTurn(request.turn())
                            .setPosition(request.first())
                            .setRequestEnd(request.end());
            case StandbyRows rows -> wire.setTurn(rows.turn()).setRows(frames.apply(rows.frame()));
            case HandoverReport report -> {
                wire.setPosition(report.held());
                switch (report.status()) {
                    case LEAVING -> wire.setLeaving(true);
                    case REPLAYING -> wire.setReplaying(true);
                    case REFUSED -> wire.setReplaying(false);
                }
            }
            case HandoverReply reply -> wire.setPending(reply.pending());
        }
        return wire.build();
    }

    /** Reads a message that has neither an open nor rows. */
    static HandoverMessage fromWire(Handover wire, SealedTicket ticket, String sender)
            throws LinkViolation {
        int maxPositions = ticket.ticket().maxPositions();
        int position = Math.clamp(Integer.toUnsignedLong(wire.getPosition()), 0, maxPositions);
        return switch (wire.getStepCase()) {
            case REQUEST_END ->
                    new StandbyRequest(
                            ticket,
                            wire.getSender(),
                            wire.getTurn(),
                            position,
                            Math.clamp(
                                    Integer.toUnsignedLong(wire.getRequestEnd()),
                                    position,
                                    maxPositions));
            case LEAVING -> new HandoverReport(ticket, wire.getSender(), Status.LEAVING, position);
            case REPLAYING ->
                    new HandoverReport(
                            ticket,
                            wire.getSender(),
                            wire.getReplaying() ? Status.REPLAYING : Status.REFUSED,
                            position);
            case PENDING -> new HandoverReply(ticket, wire.getReceiver(), wire.getPending());
            case OPEN, ROWS, STEP_NOT_SET ->
                    throw new LinkViolation("Worker " + sender + " sent an unrecognized handover.");
        };
    }
}
