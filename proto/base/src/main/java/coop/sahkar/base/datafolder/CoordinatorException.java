package coop.sahkar.base.datafolder;

import org.jspecify.annotations.Nullable;

/** Thrown when a coordinator cannot start or continue; the message is meant for the operator. */
public final class CoordinatorException extends RuntimeException {
    private static final long serialVersionUID = 1;

    public CoordinatorException(String message) {
        super(message);
    }

    public CoordinatorException(String message, @Nullable Throwable cause) {
        super(message, cause);
    }
}
