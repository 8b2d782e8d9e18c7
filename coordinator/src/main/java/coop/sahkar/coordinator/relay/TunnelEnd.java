package coop.sahkar.coordinator.relay;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.Problem;
import org.jspecify.annotations.Nullable;

/** One end of a tunnel. The tunnel makes one call at a time; no method may block. */
public interface TunnelEnd {
    /** Binds this end to its tunnel. Called once, before any other method. */
    void bind(Tunnel tunnel);

    /** Sends a chunk to the peer at this end. */
    void send(ByteString data);

    /** True if it can accept a chunk now. Otherwise it calls {@link Tunnel#onReady} once it can. */
    boolean isReady();

    /** Requests one more chunk from this end, to be delivered through {@link Tunnel#onChunk}. */
    void requestChunk();

    /**
     * Called when the tunnel closes.
     *
     * @param error null if the other end closed cleanly
     */
    void close(@Nullable Problem error);
}
