package coop.sahkar.client.provider;

/** The category of a provider failure, which determines retry and failover. */
public enum FailureKind {
    /** The API key is missing, invalid or lacks permission. */
    AUTH,
    /** The model or endpoint does not exist. */
    NOT_FOUND,
    /** The request is invalid for any provider. */
    BAD_REQUEST,
    /**
     * The prompt and completion do not fit in the model's context; a model with a longer one may
     * work.
     */
    CONTEXT,
    /** A request or token rate limit was exceeded. */
    RATE,
    /** The caller's quota or credit is exhausted. */
    QUOTA,
    /** The provider is overloaded or has a transient error. */
    OVERLOAD,
    /** The provider timed out before sending any text. */
    TIMEOUT,
    /** The connection failed, or was lost before any text. */
    NETWORK,
    /** The provider disconnected, failed or timed out after sending some text. */
    MID_STREAM,
    /** The response was malformed: wrong content type, invalid JSON, a redirect, or too large. */
    BROKEN,
    /** The caller cancelled the request. */
    CANCELLED,
    /** The caller's deadline passed. */
    DEADLINE;

    /**
     * Returns whether failover is pointless: the caller must change the request, or no longer waits
     * for it.
     */
    public boolean isFinal() {
        return switch (this) {
            case BAD_REQUEST, CANCELLED, DEADLINE -> true;
            case AUTH,
                    NOT_FOUND,
                    CONTEXT,
                    RATE,
                    QUOTA,
                    OVERLOAD,
                    TIMEOUT,
                    NETWORK,
                    MID_STREAM,
                    BROKEN ->
                    false;
        };
    }

    /**
     * Returns whether the failure is transient, so that the same provider may succeed a little
     * later.
     */
    public boolean passes() {
        return switch (this) {
            case RATE, OVERLOAD, TIMEOUT, NETWORK -> true;
            case AUTH,
                    NOT_FOUND,
                    BAD_REQUEST,
                    CONTEXT,
                    QUOTA,
                    MID_STREAM,
                    BROKEN,
                    CANCELLED,
                    DEADLINE ->
                    false;
        };
    }

    /** Returns whether a quick retry with the same provider is preferable to failover. */
    public boolean isBlip() {
        return this == NETWORK || this == OVERLOAD;
    }
}
