package coop.sahkar.worker.engine.session;

import coop.sahkar.proto.Limits;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.worker.stage.StageMessage.KvChunk;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;

/** A session's KV cache being received from the worker that this one replaces. */
public final class IncomingKvTransfer {
    /** The state of the transfer after a piece has arrived. */
    public enum Status {
        /** More pieces of the current chunk will follow. */
        IN_PROGRESS,
        /** The chunk is complete; request the next one. */
        CHUNK_COMPLETE,
        /** All bytes have arrived. */
        COMPLETE,
        /** The piece contradicts the request or earlier pieces. */
        INVALID
    }

    private final RouteStage source;
    private final int maxPositions;
    private final boolean tail;
    private final long startNanos;
    private final List<ByteBuffer> pieces = new ArrayList<>();
    private long lastReceivedNanos;
    private int positions;
    private long bytes;
    private long received;
    private int[] tokens = new int[0];

    /**
     * Starts a transfer.
     *
     * @param maxPositions maximum number of positions
     * @param tail whether the token history must be included
     */
    public IncomingKvTransfer(RouteStage source, int maxPositions, boolean tail, long nowNanos) {
        this.source = source;
        this.maxPositions = maxPositions;
        this.tail = tail;
        this.startNanos = nowNanos;
        this.lastReceivedNanos = nowNanos;
    }

    /** Validates and stores the next piece. Allocates nothing for bytes that have not arrived. */
    public Status accept(KvChunk part, long nowNanos) {
        if (pieces.isEmpty()) {
            positions = part.positions();
            bytes = part.bytes();
            tokens = part.tokens();
        }
        boolean valid =
                part.workerId().equals(source.workerId())
                        && positions > 0
                        && positions <= maxPositions
                        && bytes <= Limits.MAX_KV_BYTES
                        && part.positions() == positions
                        && part.bytes() == bytes
                        && part.offset() == received
                        && part.data().hasRemaining()
                        && received + part.data().remaining() <= bytes
                        && tokens.length == (tail ? positions : 0);
        if (!valid) {
            return Status.INVALID;
        }
        pieces.add(part.data());
        received += part.data().remaining();
        lastReceivedNanos = nowNanos;
        if (received == bytes) {
            return Status.COMPLETE;
        }
        return received % OutgoingKvTransfer.CHUNK_BYTES == 0
                ? Status.CHUNK_COMPLETE
                : Status.IN_PROGRESS;
    }

    public RouteStage source() {
        return source;
    }

    public List<ByteBuffer> pieces() {
        return pieces;
    }

    /** Returns the total number of positions; 0 before the first piece. */
    public int positions() {
        return positions;
    }

    /** Returns the token at each position; only for a tail. */
    public int[] tokens() {
        return tokens;
    }

    /** Returns the number of bytes received. */
    public long received() {
        return received;
    }

    /** Returns the progress, in positions. */
    public int positionsReceived() {
        return bytes == 0 ? 0 : (int) (positions * received / bytes);
    }

    public int maxPositions() {
        return maxPositions;
    }

    public long startNanos() {
        return startNanos;
    }

    public long lastReceivedNanos() {
        return lastReceivedNanos;
    }
}
