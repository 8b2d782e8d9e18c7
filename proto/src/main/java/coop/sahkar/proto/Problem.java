package coop.sahkar.proto;

import java.util.List;

/**
 * An expected failure or rejection, passed as a value.
 *
 * @param kind determines how callers can react
 * @param message one or two sentences: what failed, where, and what to do next
 * @param field the invalid request field; empty if there is none
 * @param retryAfterMillis how long to wait before retrying; 0 if unknown
 * @param mentions the parts of the message that identify a machine, in order
 */
public record Problem(
        Kind kind, String message, String field, int retryAfterMillis, List<Mention> mentions) {
    /**
     * A part of a message that callers without an API key may not be allowed to see: a worker's id,
     * or its own report, which may hold addresses.
     *
     * @param start the index of the first character
     * @param end the index after the last character
     * @param workerId the worker that the part names or comes from
     * @param substitute what those callers see instead; {@code %s} stands for the worker's label
     */
    public record Mention(int start, int end, String workerId, String substitute) {}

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
        MarkedText bounded = new MarkedText(message, mentions).prefix(Limits.MAX_ERROR_CHARS);
        message = bounded.text();
        mentions = bounded.mentions();
    }

    /** Creates a problem whose message identifies no machine. */
    public Problem(Kind kind, String message, String field, int retryAfterMillis) {
        this(kind, message, field, retryAfterMillis, List.of());
    }

    /** Creates a problem whose message may identify machines. */
    @Internal
    public Problem(Kind kind, MarkedText message, String field, int retryAfterMillis) {
        this(kind, message.text(), field, retryAfterMillis, message.mentions());
    }

    /** Returns the message with its marks. */
    @Internal
    public MarkedText marked() {
        return new MarkedText(message, mentions);
    }

    /** Returns the same problem in other words. */
    @Internal
    public Problem reworded(MarkedText text) {
        return new Problem(kind, text, field, retryAfterMillis);
    }

    /**
     * Appends to this worker loss the reason why no other route was found, replacing any earlier
     * such reason.
     */
    public Problem withoutRoute(Problem cause) {
        String separator = " No other route was found: ";
        int index = message.indexOf(separator);
        MarkedText loss = marked().prefix(index < 0 ? message.length() : index);
        return new Problem(
                kind,
                MarkedText.join(separator, List.of(loss, cause.marked())),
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
