package coop.sahkar.worker.ring;

import coop.sahkar.proto.v1.LinkWelcome;
import coop.sahkar.worker.stage.HandoverMessage;
import coop.sahkar.worker.stage.StageMessage;

/**
 * What the receiver of a link understands, from its welcome. A receiver closes the link on a
 * message that it does not know, so the sender drops those. Each level includes the earlier ones.
 */
enum LinkLevel {
    BASIC,
    /** Draft trees, Q8 frames, acknowledgements and link signals. */
    PIPELINING,
    /** Fragments, credit and standby sessions. */
    FLOW_CONTROL;

    /** The {@code LinkWelcome.level} of this release. */
    static final int OURS = 1;

    static LinkLevel of(LinkWelcome welcome) {
        if (!welcome.getPipelining()) {
            return BASIC;
        }
        return welcome.getLevel() == 0 ? PIPELINING : FLOW_CONTROL;
    }

    boolean includes(LinkLevel other) {
        return compareTo(other) >= 0;
    }

    boolean understands(StageMessage message) {
        return includes(
                switch (message) {
                    // Without a cost survey, no route through the peer is pipelined.
                    case StageMessage.DraftFrames _,
                            StageMessage.CostSurvey _,
                            StageMessage.DraftsLost _ ->
                            PIPELINING;
                    case StageMessage.Credit _, HandoverMessage _ -> FLOW_CONTROL;
                    default -> BASIC;
                });
    }
}
