package coop.sahkar.coordinator.placement;

/**
 * What a model that is off its target does now.
 *
 * @param deadlineMillis the Unix time at which its wait ends at the latest; 0 while a download or a
 *     load makes progress
 */
public record Move(Goal goal, State state, long deadlineMillis) {

    /** What the change is for. */
    public enum Goal {
        SERVICE,
        CONTEXT,
        SPEED,
        LAYOUT,
        SPARES,
        UNLOAD
    }

    /** What happens, or what the change waits for. */
    public enum State {
        DOWNLOADING,
        LOADING,
        RESPONSES,
        CACHED_CHATS,
        ABSENT_WORKER,
        OTHER_MODEL,
        /** The step fails the {@link ProposalCheck}. */
        REFUSED
    }

    boolean waitsForSessions() {
        return state == State.RESPONSES || state == State.CACHED_CHATS;
    }
}
