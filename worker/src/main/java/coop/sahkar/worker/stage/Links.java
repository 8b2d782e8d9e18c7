package coop.sahkar.worker.stage;

import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.RouteStage;

/**
 * The outbound side of a stage. Called on the engine thread; implementations must not block.
 *
 * <p>What travels downstream for one session arrives in order. Other messages keep their order too,
 * but may overtake prefill and replayed rows, and what waits behind those. When a link breaks, all
 * queued messages are lost and the engine is notified through {@link StageInbox#onPeerLost}.
 *
 * <p>Frames are passed in F32 or in the codec returned by {@link #codec}. The link re-encodes
 * frames that are not in the negotiated codec.
 */
public interface Links {
    /** Sends a message to a peer, connecting first if necessary. */
    void send(RouteStage to, StageMessage message);

    /**
     * Returns the codec negotiated with a peer. Until negotiation completes this is F32, which
     * loses no precision whatever the outcome.
     */
    default HiddenCodec codec(RouteStage to) {
        return HiddenCodec.F32;
    }

    /** Returns the measured time to transmit one byte to a peer; 0 if it is unknown. */
    default double nanosPerByte(RouteStage to) {
        return 0;
    }

    /** Returns the measured one-way delay to a peer; 0 if it is unknown. */
    default long delayNanos(RouteStage to) {
        return 0;
    }

    /**
     * Returns true if prefill and replay for a peer should wait, because its send queue is long.
     */
    default boolean isCongested(RouteStage to) {
        return false;
    }

    /**
     * Returns true while prefill or replayed rows are on their way to a peer that keeps
     * acknowledging them. Tells a slow link from a broken one, for which it turns false within
     * about a second.
     */
    default boolean isDelivering(RouteStage to) {
        return false;
    }
}
