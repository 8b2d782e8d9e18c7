package coop.sahkar.worker.engine.session;

import coop.sahkar.worker.stage.DiskCopy;
import coop.sahkar.worker.stage.GenerationProfile;
import coop.sahkar.worker.stage.KvDisk;
import coop.sahkar.worker.stage.OffloadedKv;
import coop.sahkar.worker.stage.Stage;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * The location of one session's KV data: a sequence in the stage's KV cache, or offloaded to host
 * memory or disk while the session is cached. Confined to the engine's thread.
 */
public final class SessionKv {
    public static final int NO_SEQUENCE = -1;

    private final Stage stage;
    private int sequence;
    private @Nullable OffloadedKv offloaded;
    private CheckpointSet checkpoints = new CheckpointSet();

    /** Null unless the data is resident, and has been on disk. */
    private @Nullable DiskCopy diskCopy;

    /**
     * The resident sessions with which this one shares its first cells, and how many. The relation
     * is symmetric and has no cycles, so each pair saves that many cells.
     */
    private final Map<SessionKv, Integer> sharedCells = new LinkedHashMap<>();

    /** The data of a session whose stage is unloaded; all of it is on disk. */
    record Detached(OffloadedKv data, CheckpointSet checkpoints) {
        void close() {
            checkpoints.removeAfter(0);
            data.close();
        }
    }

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

    /** Protects data on disk while other sessions are evicted to make room for it. */
    void setPinned(boolean pinned) {
        if (offloaded != null) {
            offloaded.setPinned(pinned);
        }
    }

    /** True if the disk has deleted the data. */
    boolean isLost() {
        return offloaded != null && offloaded.isLost();
    }

    /** Returns the sum of the cells that it shares with each other session. */
    int sharedCells() {
        return sharedCells.values().stream().mapToInt(Integer::intValue).sum();
    }

    /** Returns the free cells needed to restore or copy this many of the offloaded positions. */
    int cellsToRestore(int positions) {
        return offloaded == null || positions == 0 ? 0 : offloaded.positionsToRestore(positions);
    }

    /** Returns the memory used outside the KV cache, checkpoints included. */
    public long memoryBytes() {
        return (offloaded == null ? 0 : offloaded.memoryBytes()) + checkpoints.memoryBytes();
    }

    /**
     * Saves the recurrent state or the sliding window at the current length. If the checkpoints
     * would together exceed {@code maxBytes}, it goes to the disk, or else displaces earlier ones.
     */
    void checkpoint(long maxBytes, @Nullable KvDisk disk) {
        if (checkpoints.size() >= GenerationProfile.MAX_CHECKPOINTS) {
            checkpoints.removeLeastUseful();
        }
        OffloadedKv state = stage.checkpoint(sequence, maxBytes - checkpoints.memoryBytes());
        if (state == null && disk != null) {
            state = stage.checkpoint(sequence, disk);
        }
        while (state == null && checkpoints.memoryBytes() > 0 && checkpoints.removeLeastUseful()) {
            state = stage.checkpoint(sequence, maxBytes - checkpoints.memoryBytes());
        }
        if (state != null) {
            checkpoints.add(state);
        }
    }

    /**
     * Returns the longest prefix within {@code limit} that can be split off {@code held} positions.
     */
    int separablePrefix(int limit, int held) {
        if (limit >= held || (!stage.recurrent() && limit >= minRollback())) {
            return Math.min(limit, held);
        }
        OffloadedKv checkpoint = checkpoints.floor(limit);
        return checkpoint == null ? 0 : checkpoint.positions();
    }

    private int minRollback() {
        return offloaded == null ? stage.minRollback(sequence) : offloaded.minRollback();
    }

    /**
     * True if offloading loses nothing. Only the stage can roll back a recurrent state or a sliding
     * window that has no checkpoint.
     */
    boolean canOffloadWithoutLoss() {
        return !stage.needsCheckpoints() || checkpoints.size() > 0;
    }

    /**
     * Offloads the data and gives up the sequence; false if that needs more than {@code maxBytes}.
     */
    boolean offload(long maxBytes) {
        return setOffloaded(
                stage.offload(sequence, maxBytes - checkpoints.memoryBytes(), diskCopy));
    }

    /** Moves the data and the checkpoints to disk; false if the data stays where it is. */
    boolean moveTo(KvDisk disk) {
        boolean moved =
                offloaded == null
                        ? setOffloaded(stage.offload(sequence, disk, diskCopy))
                        : offloaded.moveTo(disk);
        if (moved) {
            checkpoints.moveTo(disk);
        }
        return moved;
    }

    private boolean setOffloaded(@Nullable OffloadedKv data) {
        if (data != null) {
            offloaded = data;
            diskCopy = null;
            sequence = NO_SEQUENCE;
            stopSharing();
        }
        return data != null;
    }

    /** Frees the least useful checkpoint; false if there is none. */
    boolean dropCheckpoint() {
        return checkpoints.removeLeastUseful();
    }

    /** Gives up data that is {@linkplain #moveTo on disk}. This object must not be used again. */
    Detached detach() {
        return new Detached(Objects.requireNonNull(offloaded), checkpoints);
    }

    /** Takes over the data of an earlier stage, and gives up the empty sequence. */
    void attach(Detached detached) {
        setOffloaded(detached.data());
        checkpoints = detached.checkpoints();
    }

    private void share(SessionKv other, int cells) {
        sharedCells.put(other, cells);
        other.sharedCells.put(this, cells);
    }

    /** Leaves the relation; the others still share their cells with the one that had the most. */
    private void stopSharing() {
        sharedCells.keySet().forEach(other -> other.sharedCells.remove(this));
        sharedCells.entrySet().stream()
                .max(Map.Entry.comparingByValue())
                .map(Map.Entry::getKey)
                .ifPresent(longest -> {
                    sharedCells.remove(longest);
                    sharedCells.forEach(longest::share);
                });
        sharedCells.clear();
    }

    /**
     * Copies another session's first positions into this empty sequence.
     *
     * @param held how many positions the other session has
     * @return false if they do not fit, or the stage cannot separate them from the rest
     */
    boolean copyPrefix(SessionKv other, int held, int positions) {
        boolean needsAll = stage.recurrent() || positions < other.minRollback();
        boolean copied =
                other.offloaded == null
                        ? stage.copyPrefix(other.sequence, sequence, needsAll ? held : positions)
                        : stage.restore(other.offloaded, sequence, positions);
        if (!copied || !truncateOrClear(positions, other.checkpoints)) {
            return false;
        }
        // Other stages copy the cells, or cannot use all of those that sharing leaves free.
        if (other.offloaded == null && stage.supportsDraftTrees()) {
            share(other, positions);
        }
        return true;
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
            boolean restored =
                    positions == 0
                            || (stage.restore(data, sequence, positions)
                                    && truncateOrClear(positions, checkpoints));
            diskCopy = data.takeDiskCopy();
            truncateDiskCopy(restored ? positions : 0);
            return restored;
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
        truncateDiskCopy(kept);
        sharedCells.replaceAll((_, cells) -> Math.min(cells, kept));
        sharedCells.forEach((other, cells) -> other.sharedCells.put(this, cells));
        return kept;
    }

    private void truncateDiskCopy(int position) {
        if (diskCopy != null && position == 0) {
            diskCopy.close();
            diskCopy = null;
        } else if (diskCopy != null) {
            diskCopy.truncate(position);
        }
    }

    private int truncateResident(int position, CheckpointSet available) {
        OffloadedKv checkpoint = available.floor(position);
        return checkpoint == null
                ? stage.truncate(sequence, position)
                : stage.truncate(sequence, position, checkpoint);
    }

    /** Frees the data, wherever it is. */
    void close() {
        stopSharing();
        checkpoints.removeAfter(0);
        truncateDiskCopy(0);
        if (offloaded != null) {
            offloaded.close();
            offloaded = null;
        } else {
            stage.truncate(sequence, 0);
        }
    }
}
