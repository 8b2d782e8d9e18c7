package coop.sahkar.worker.engine.session;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.worker.stage.OffloadedKv;
import coop.sahkar.worker.stage.StageMessage.KvChunk;
import org.jspecify.annotations.Nullable;

/** The transfer of a migrated session's KV cache to the worker that replaces this one. */
public final class OutgoingKvTransfer {
    /** Bytes sent per request; the successor requests the next chunk after receiving them. */
    static final long CHUNK_BYTES = 4L << 20;

    /** Bytes per message. */
    static final int PIECE_BYTES = 1 << 20;

    private static final long NO_REQUEST = -1;

    private final long expiresAtNanos;
    private @Nullable RouteStage recipient;
    private int epoch;
    private long requestedOffset = NO_REQUEST;

    /** Creates a transfer that has not been requested yet. */
    public OutgoingKvTransfer(long expiresAtNanos) {
        this.expiresAtNanos = expiresAtNanos;
    }

    public boolean isExpired(long nowNanos) {
        return nowNanos - expiresAtNanos > 0;
    }

    /** Records a request for the chunk at {@code offset}, on the route with the given epoch. */
    public void request(RouteStage successor, int newEpoch, long offset) {
        recipient = successor;
        epoch = newEpoch;
        requestedOffset = offset;
    }

    /** Returns the stage with a pending request; null if there is none. */
    public @Nullable RouteStage requester() {
        return requestedOffset == NO_REQUEST ? null : recipient;
    }

    /**
     * Sends the requested chunk.
     *
     * @return true if it was the last one
     */
    public boolean send(StageSession session, OffloadedKv kv, RouteStage successor, Outbox outbox) {
        long end = Math.min(kv.bytes(), requestedOffset + CHUNK_BYTES);
        for (long offset = requestedOffset; offset < end; offset += PIECE_BYTES) {
            int length = (int) Math.min(PIECE_BYTES, end - offset);
            int[] tokens = offset == 0 ? session.tokens(kv.positions()) : new int[0];
            outbox.send(
                    successor,
                    new KvChunk(
                            session.id(),
                            epoch,
                            session.self().workerId(),
                            kv.positions(),
                            kv.bytes(),
                            offset,
                            tokens,
                            kv.read(offset, length)));
        }
        requestedOffset = NO_REQUEST;
        return end == kv.bytes();
    }
}
