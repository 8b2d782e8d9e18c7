package coop.sahkar.worker.stage;

import coop.sahkar.proto.SealedTicket;

/**
 * A message that prepares the replacement of a leaving stage. A handover outlasts the session's
 * turns and epochs, so each message carries a verified ticket instead of needing an open session.
 */
public sealed interface HandoverMessage extends StageMessage {
    SealedTicket ticket();

    /** The sender's index in the ticket's route. */
    int sender();

    /** The receiver's index in the ticket's route. */
    int receiver();

    /**
     * Has a stage of the next route replay the session's fixed positions, while the current route
     * keeps running.
     */
    record StandbyOpen(Open open) implements HandoverMessage {
        @Override
        public SealedTicket ticket() {
            return open.ticket();
        }

        @Override
        public int sender() {
            return 0;
        }

        @Override
        public int receiver() {
            return open.stage();
        }
    }

    /** Asks the previous stage for one frame of the logged rows {@code [first, end)} of a turn. */
    record StandbyRequest(SealedTicket ticket, int sender, int turn, int first, int end)
            implements HandoverMessage {
        @Override
        public int receiver() {
            return sender - 1;
        }
    }

    /** The reply to a {@link StandbyRequest}; the frame requests no token. */
    record StandbyRows(SealedTicket ticket, int sender, int turn, Frame frame)
            implements HandoverMessage {
        @Override
        public int receiver() {
            return sender + 1;
        }
    }

    /**
     * Tells the head how a handover stands.
     *
     * @param held the positions that a standby stage holds
     */
    record HandoverReport(SealedTicket ticket, int sender, Status status, int held)
            implements HandoverMessage {
        public enum Status {
            /** The sender is leaving, and has the session cached. */
            LEAVING,
            /** The sender is a standby stage. */
            REPLAYING,
            /** The sender cannot stand by, or lacks the rows to replay. */
            REFUSED
        }

        @Override
        public int receiver() {
            return 0;
        }
    }

    /** Tells a leaving stage whether its cached session is still being handed over. */
    record HandoverReply(SealedTicket ticket, int receiver, boolean pending)
            implements HandoverMessage {
        @Override
        public int sender() {
            return 0;
        }
    }
}
