package coop.sahkar.proto;

/**
 * An expected failure or rejection, passed as a value.
 *
 * @param kind determines how callers can react
 * @param message one or two sentences: what failed, where, and what to do next
 * @param field the invalid request field; empty if there is none
 * @param retryAfterMillis how long to wait before retrying; 0 if unknown
 */
public record Problem(Kind kind, String message, String field, int retryAfterMillis) {

    /** Kinds of failure. */
    public enum Kind {
        /** The request is invalid; retrying it fails again. */
        INVALID_REQUEST,
        /** No such model is published. */
        MODEL_NOT_FOUND,
        /** The prompt and completion do not fit the model's context. */
        CONTEXT_LENGTH_EXCEEDED,
        /** There is no free capacity; the same request may succeed later. */
        OVERLOADED,
        /** The caller's account has reached its tier's limit; a later request may succeed. */
        RATE_LIMITED,
        /** No worker holds some blocks of the model. */
        MODEL_INCOMPLETE,
        /** A worker of the route was lost, stalled or unreachable. */
        WORKER_LOST,
        /** The caller cancelled. */
        CANCELLED,
        /** The caller's deadline passed. */
        DEADLINE_EXCEEDED,
        /** A key or ticket is invalid, expired, revoked, or issued to another party. */
        UNAUTHORIZED,
        /** A peer violates the protocol or uses an incompatible version. */
        PROTOCOL,
        /** This coordinator is not the leader and cannot handle the request; another one can. */
        NOT_LEADER,
        /** An internal error. */
        INTERNAL;

        /** Whether another route, or the same one later, may succeed where this one failed. */
        public boolean retryable() {
            return switch (this) {
                case OVERLOADED, RATE_LIMITED, MODEL_INCOMPLETE, WORKER_LOST, NOT_LEADER -> true;
                case INVALID_REQUEST,
                        MODEL_NOT_FOUND,
                        CONTEXT_LENGTH_EXCEEDED,
                        CANCELLED,
                        DEADLINE_EXCEEDED,
                        UNAUTHORIZED,
                        PROTOCOL,
                        INTERNAL ->
                        false;
            };
        }
    }

    public Problem {
        if (message.length() > Limits.MAX_ERROR_CHARS) {
            message = message.substring(0, Limits.MAX_ERROR_CHARS);
        }
    }

    /**
     * Appends to this worker loss the reason why no other route was found, replacing any earlier
     * such reason.
     */
    public Problem withoutRoute(Problem cause) {
        String separator = " No other route was found: ";
        int index = message.indexOf(separator);
        String loss = index < 0 ? message : message.substring(0, index);
        return new Problem(
                kind,
                loss + separator + cause.message,
                field,
                Math.max(retryAfterMillis, cause.retryAfterMillis));
    }

    /** Creates a problem that refers to no request field. */
    public static Problem of(Kind kind, String message) {
        return new Problem(kind, message, "", 0);
    }

    /** Creates an {@code INVALID_REQUEST} problem for one request field. */
    public static Problem inField(String field, String message) {
        return new Problem(Kind.INVALID_REQUEST, message, field, 0);
    }
}
