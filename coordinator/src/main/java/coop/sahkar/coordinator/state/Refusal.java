package coop.sahkar.coordinator.state;

/**
 * Why a command was rejected without effect.
 *
 * @param reason the category, for programs
 * @param message for users: what is wrong and what to do next
 */
public record Refusal(Reason reason, String message) {
    /** Kinds of refusal. */
    public enum Reason {
        /** The command is inconsistent or violates a limit; a retry will fail too. */
        INVALID,
        /** It refers to something that does not exist. */
        NOT_FOUND,
        /** It was based on an outdated state; rebuild it and retry. */
        STALE,
        /** A capacity limit of the pool has been reached. */
        FULL
    }
}
