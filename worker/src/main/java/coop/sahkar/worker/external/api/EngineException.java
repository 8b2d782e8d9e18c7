package coop.sahkar.worker.external.api;

/**
 * An external engine has failed. The message is a clause about the engine, such as "it is busy",
 * and holds no prompt and no key.
 */
public final class EngineException extends Exception {
    private static final long serialVersionUID = 1L;

    /** Kinds of failure. */
    public enum Kind {
        /** Nothing listens, the connection broke, or the engine reports a fault of its own. */
        UNAVAILABLE,
        /** The engine is loading, or its queue is full. */
        BUSY,
        /** The engine wants another key. */
        UNAUTHORIZED,
        /** The prompt does not fit the engine's context. */
        CONTEXT_EXCEEDED,
        /** The engine rejects this request. */
        REJECTED,
        /** The reply does not follow the engine's API. */
        MALFORMED
    }

    private final Kind kind;

    public EngineException(Kind kind, String message) {
        super(message);
        this.kind = kind;
    }

    public Kind kind() {
        return kind;
    }
}
