package coop.sahkar.worker.engine;

import org.jspecify.annotations.Nullable;

/**
 * Where one session's KV is: in a sequence of the stage's cache, or parked outside of it while the
 * session rests. Confined to the engine's thread.
 */
final class SessionKv {
    /** It has no sequence. */
    static final int NONE = -1;

    private final Stage stage;
    private int sequence;
    private @Nullable OffloadedKv parked;

    /** In a sequence that is empty. */
    SessionKv(Stage stage, int sequence) {
        this.stage = stage;
        this.sequence = sequence;
    }

    /** The sequence it has in the cache, or {@link #NONE}. */
    int sequence() {
        return sequence;
    }

    /** Whether it is outside the cache. */
    boolean isParked() {
        return parked != null;
    }

    /** What is outside the cache; null while it is in it. */
    @Nullable OffloadedKv parked() {
        return parked;
    }

    /** Memory it takes outside the cache. */
    long parkedBytes() {
        return parked == null ? 0 : parked.bytes();
    }

    /**
     * Goes out of the cache, if that takes no more than {@code mostBytes}; its sequence is somebody
     * else's then.
     */
    void park(long mostBytes) {
        parked = stage.park(sequence, mostBytes);
        if (parked != null) {
            sequence = NONE;
        }
    }

    /**
     * Holds, from here on, the first positions of another session as well; it was empty.
     *
     * @return false if there is no room for them, or the stage cannot part them from the rest
     */
    boolean copy(SessionKv other, int positions) {
        return other.parked == null
                ? stage.copyPrefix(other.sequence, sequence, positions)
                : stage.unpark(other.parked, sequence) && cutTo(positions);
    }

    /** Gets a sequence again, which is empty until it is {@link #restore}d. */
    void seat(int emptySequence) {
        sequence = emptySequence;
    }

    /**
     * Comes back into the cache, into the sequence that it was given.
     *
     * @param positions that are wanted of it
     * @return false if there is no room for it, or no going back so far; it is lost then
     */
    boolean restore(int positions) {
        OffloadedKv kept = parked;
        if (kept == null) {
            return true;
        }
        parked = null;
        try (kept) {
            return positions == 0 || (stage.unpark(kept, sequence) && cutTo(positions));
        }
    }

    /** Keeps so many positions of what came back, or else nothing; false then. */
    private boolean cutTo(int positions) {
        boolean fits = stage.truncate(sequence, positions) == positions;
        if (!fits) {
            stage.truncate(sequence, 0);
        }
        return fits;
    }

    /**
     * Forgets the positions from {@code position} on, which it holds.
     *
     * @return how many are left: all before, as far as the stage can go back there
     */
    int truncate(int position) {
        return parked == null ? stage.truncate(sequence, position) : position;
    }

    /** Forgets everything, wherever it is. */
    void close() {
        if (parked != null) {
            parked.close();
            parked = null;
        } else {
            stage.truncate(sequence, 0);
        }
    }
}
