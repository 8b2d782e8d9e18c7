package coop.sahkar.worker.stage;

import org.jspecify.annotations.Nullable;

/**
 * Describes how much of a session's KV cache a stage may reuse when a route is opened. A session
 * has one turn per generation, as in a chat. The tokens differ between turns, so the reusable
 * length depends on the last turn in which the stage took part.
 *
 * @param turn the epoch in which the current generation started
 * @param positions the prefix length that a stage of the current turn may reuse
 * @param priorTurn an earlier turn whose tokens the head has compared; 0 for none
 * @param priorPositions the length of the common prefix of both turns, which a stage that last took
 *     part in the earlier turn may reuse
 * @param sharedPrefix the prefix that a stage without this session may copy from another session;
 *     null for none
 */
public record CachedPrefix(
        int turn,
        int positions,
        int priorTurn,
        int priorPositions,
        @Nullable SharedPrefix sharedPrefix) {
    /** No stage has anything cached. */
    public static final CachedPrefix NONE = new CachedPrefix(1, 0, 0, 0);

    /** Creates an instance without a prefix shared with another session. */
    public CachedPrefix(int turn, int positions, int priorTurn, int priorPositions) {
        this(turn, positions, priorTurn, priorPositions, null);
    }

    /**
     * Returns the prefix length that a stage may reuse if it last took part in {@code lastTurn}.
     */
    public int reusablePositions(int lastTurn) {
        if (lastTurn == turn) {
            return positions;
        }
        return lastTurn == priorTurn ? priorPositions : 0;
    }

    /** Returns a copy for a later point in the same turn, without the shared prefix. */
    public CachedPrefix withPositions(int newPositions) {
        return new CachedPrefix(turn, newPositions, priorTurn, priorPositions, null);
    }

    /** Returns the longest prefix that any stage has already computed. */
    public int maxPositions() {
        return Math.max(positions, priorPositions);
    }
}
