package coop.sahkar.worker.engine.session;

import coop.sahkar.worker.stage.GenerationProfile;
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
    private final CheckpointSet checkpoints = new CheckpointSet();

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

    /** Returns the memory used outside the KV cache, checkpoints included. */
    public long offloadedBytes() {
        return (offloaded == null ? 0 : offloaded.memoryBytes()) + checkpoints.bytes();
    }

    /**
     * Saves the recurrent state at the current length, at the cost of earlier checkpoints if they
     * would together exceed {@code maxBytes}.
     */
    void checkpoint(long maxBytes) {
        if (checkpoints.size() >= GenerationProfile.MAX_CHECKPOINTS) {
            checkpoints.removeLeastUseful();
        }
        OffloadedKv state = stage.checkpoint(sequence, maxBytes - checkpoints.bytes());
        while (state == null && checkpoints.removeLeastUseful()) {
            state = stage.checkpoint(sequence, maxBytes - checkpoints.bytes());
        }
        if (state != null) {
            checkpoints.add(state);
        }
    }

    /**
     * Returns the longest prefix within {@code limit} that can be split off {@code held} positions.
     */
    int separablePrefix(int limit, int held) {
        if (limit >= held || !stage.recurrent()) {
            return Math.min(limit, held);
        }
        OffloadedKv checkpoint = checkpoints.floor(limit);
        return checkpoint == null ? 0 : checkpoint.positions();
    }

    /**
     * Offloads the data and gives up the sequence, unless that needs more than {@code maxBytes}. A
     * recurrent state without a checkpoint stays, since only the stage could still roll it back.
     */
    void offload(long maxBytes) {
        if (stage.recurrent() && checkpoints.size() == 0) {
            return;
        }
        offloaded = stage.offload(sequence, maxBytes - checkpoints.bytes());
        if (offloaded != null) {
            sequence = NO_SEQUENCE;
        }
    }

    /**
     * Copies another session's first positions into this empty sequence.
     *
     * @param held how many positions the other session has
     * @return false if they do not fit, or the stage cannot separate them from the rest
     */
    boolean copyPrefix(SessionKv other, int held, int positions) {
        boolean copied =
                other.offloaded == null
                        ? stage.copyPrefix(
                                other.sequence, sequence, stage.recurrent() ? held : positions)
                        : stage.restore(other.offloaded, sequence);
        return copied && truncateOrClear(positions, other.checkpoints);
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
            return positions == 0
                    || (stage.restore(data, sequence) && truncateOrClear(positions, checkpoints));
        }
    }

    /**
     * Truncates to exactly this many positions; if that is impossible, clears the sequence and
     * returns false.
     */
    private boolean truncateOrClear(int positions, CheckpointSet available) {
        boolean exact = truncateResident(positions, available) == positions;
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
        int kept =
                offloaded == null
                        ? truncateResident(position, checkpoints)
                        : separablePrefix(position, offloaded.positions());
        checkpoints.removeAfter(kept);
        return kept;
    }

    private int truncateResident(int position, CheckpointSet available) {
        OffloadedKv checkpoint = available.floor(position);
        return checkpoint == null
                ? stage.truncate(sequence, position)
                : stage.truncate(sequence, position, checkpoint);
    }

    /** Frees the data, wherever it is. */
    void close() {
        checkpoints.removeAfter(0);
        if (offloaded != null) {
            offloaded.close();
            offloaded = null;
        } else {
            stage.truncate(sequence, 0);
        }
    }
}
