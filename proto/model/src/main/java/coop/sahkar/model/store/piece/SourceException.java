package coop.sahkar.model.store.piece;

import java.io.Serial;
import java.time.Duration;

/** Thrown if a source fails to deliver the requested bytes. The message is shown to users. */
public final class SourceException extends Exception {
    @Serial private static final long serialVersionUID = 1L;

    /** Determines whether the source is retried. */
    public enum Kind {
        /** A transient failure: refused connection, broken stream, overload or timeout. */
        UNAVAILABLE,
        /** The source does not have this piece, but may have others. */
        MISSING_PIECE,
        /**
         * A permanent failure: no range support, no such file, or data that differs from the
         * manifest.
         */
        UNUSABLE
    }

    private final Kind kind;
    private final Duration retryAfter;

    public SourceException(Kind kind, String message) {
        this(kind, message, Duration.ZERO);
    }

    /**
     * Creates an exception with a retry delay.
     *
     * @param retryAfter the delay that the source requested
     */
    public SourceException(Kind kind, String message, Duration retryAfter) {
        super(message);
        this.kind = kind;
        this.retryAfter = retryAfter;
    }

    public SourceException(Kind kind, String message, Throwable cause) {
        super(message, cause);
        this.kind = kind;
        this.retryAfter = Duration.ZERO;
    }

    public Kind kind() {
        return kind;
    }

    /** Returns the retry delay that the source requested; zero if none. */
    public Duration retryAfter() {
        return retryAfter;
    }
}
