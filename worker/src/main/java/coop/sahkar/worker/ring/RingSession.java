package coop.sahkar.worker.ring;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.stage.StageInbox;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageShape;
import java.util.List;

/**
 * A session open at one stage of this worker. Holds what is needed to authorize the sender of a
 * message and to route the message to the stage.
 */
public final class RingSession {
    final SealedTicket sealed;
    final Ticket ticket;
    final int stage;
    final StageShape shape;
    final StageInbox inbox;

    /** Monotonic time of the last message. Accessed only by the {@link SessionRouter}. */
    long lastUsedMillis;

    RingSession(SealedTicket sealed, int stage, StageShape shape, StageInbox inbox, long now) {
        this.sealed = sealed;
        this.ticket = sealed.ticket();
        this.stage = stage;
        this.shape = shape;
        this.inbox = inbox;
        this.lastUsedMillis = now;
    }

    public StageInbox inbox() {
        return inbox;
    }

    /** Returns the message that closes this session at its stage. */
    public StageMessage.Close closeMessage() {
        return new StageMessage.Close(ticket.session(), ticket.epoch());
    }

    /** Requires the sender to be the previous stage, as for frames and open and close messages. */
    void requirePrevious(String sender, String messageType) throws LinkViolation {
        require(
                stage > 0 && isWorkerAt(stage - 1, sender),
                sender,
                messageType,
                "the previous stage");
    }

    /** Also accepts the head, which sends the close if the previous stage's link is broken. */
    void requirePreviousOrHead(String sender, String messageType) throws LinkViolation {
        boolean allowed = stage > 0 && (isWorkerAt(stage - 1, sender) || isWorkerAt(0, sender));
        require(allowed, sender, messageType, "the previous stage or the head");
    }

    /** Requires a status report for the head to come from the stage that it describes. */
    void requireStage(int index, String sender, String messageType) throws LinkViolation {
        boolean allowed =
                stage == 0
                        && index > 0
                        && index < ticket.stages().size()
                        && isWorkerAt(index, sender);
        require(allowed, sender, messageType, "the stage that it describes, addressing the head,");
    }

    /** Requires the sender to be the next stage, as for resend requests. */
    void requireNext(String sender, String messageType) throws LinkViolation {
        boolean isTail = stage == ticket.stages().size() - 1;
        require(!isTail && isWorkerAt(stage + 1, sender), sender, messageType, "the next stage");
    }

    /** Requires the sender to be the tail and the receiver to be the head, as for tokens. */
    void requireTail(String sender, String messageType) throws LinkViolation {
        require(
                stage == 0 && isWorkerAt(ticket.stages().size() - 1, sender),
                sender,
                messageType,
                "the tail");
    }

    /** Requires the sender to be on the route and the receiver to be the head, as for failures. */
    void requireOnRoute(String sender, String messageType) throws LinkViolation {
        List<RouteStage> stages = ticket.stages();
        boolean onRoute = stages.stream().anyMatch(s -> s.workerId().equals(sender));
        require(
                stage == 0 && onRoute,
                sender,
                messageType,
                "a stage of the route, addressing the head,");
    }

    int firstBlock() {
        return shape.span().first();
    }

    private boolean isWorkerAt(int index, String sender) {
        return ticket.stages().get(index).workerId().equals(sender);
    }

    private void require(boolean condition, String sender, String messageType, String allowedSender)
            throws LinkViolation {
        if (!condition) {
            throw new LinkViolation(
                    "Worker %s sent %s for session %s; according to the ticket, only %s may send that."
                            .formatted(sender, messageType, ticket.session(), allowedSender));
        }
    }
}
