package coop.sahkar.worker.engine.session;

import coop.sahkar.worker.stage.OffloadedKv;
import coop.sahkar.worker.stage.Stage;
import org.jspecify.annotations.Nullable;

/**
 * The location of one session's KV data: a sequence in the stage's KV cache, or offloaded to host
 * memory while the session is cached. Confined to the engine's thread.
 */
public final class SessionKv {
    public static final int NO_SEQUENCE = -1;

    private final Stage stage;
    private int sequence;
    private @Nullable OffloadedKv offloaded;

    /** Starts in an empty sequence. */
    SessionKv(Stage stage, int sequence) {
        this.stage = stage;
        this.sequence = sequence;
    }

    /** Returns the KV cache sequence, or {@link #NO_SEQUENCE}. */
    public int sequence() {
        return sequence;
    }

    public boolean isOffloaded() {
        return offloaded != null;
    }

    /** Returns the offloaded data; null while it is in the KV cache. */
    public @Nullable OffloadedKv offloaded() {
        return offloaded;
    }

    public long offloadedBytes() {
        return offloaded == null ? 0 : offloaded.bytes();
    }

    /**
     * Offloads the data and gives up the sequence, unless that needs more than {@code maxBytes}.
     */
    void offload(long maxBytes) {
        offloaded = stage.offload(sequence, maxBytes);
        if (offloaded != null) {
            sequence = NO_SEQUENCE;
        }
    }

    /**
     * Copies another session's first positions into this empty sequence.
     *
     * @return false if they do not fit, or the stage cannot separate them from the rest
     */
    boolean copyPrefix(SessionKv other, int positions) {
        return other.offloaded == null
                ? stage.copyPrefix(other.sequence, sequence, positions)
                : stage.restore(other.offloaded, sequence) && truncateOrClear(positions);
    }

    /** Assigns a sequence again; it stays empty until {@link #restore}. */
    void assignSequence(int emptySequence) {
        sequence = emptySequence;
    }

    /**
     * Restores offloaded data into the assigned sequence.
     *
     * @param positions number of positions to keep
     * @return false if the data does not fit or cannot be truncated that far; it is then lost
     */
    boolean restore(int positions) {
        OffloadedKv data = offloaded;
        if (data == null) {
            return true;
        }
        offloaded = null;
        try (data) {
            return positions == 0 || (stage.restore(data, sequence) && truncateOrClear(positions));
        }
    }

    /**
     * Truncates to exactly this many positions; if that is impossible, clears the sequence and
     * returns false.
     */
    private boolean truncateOrClear(int positions) {
        boolean exact = stage.truncate(sequence, positions) == positions;
        if (!exact) {
            stage.truncate(sequence, 0);
        }
        return exact;
    }

    /**
     * Discards the held positions from {@code position} on.
     *
     * @return the positions left, fewer than {@code position} if the stage cannot roll back exactly
     *     there
     */
    int truncate(int position) {
        return offloaded == null ? stage.truncate(sequence, position) : position;
    }

    /** Frees the data, wherever it is. */
    void close() {
        if (offloaded != null) {
            offloaded.close();
            offloaded = null;
        } else {
            stage.truncate(sequence, 0);
        }
    }
}
