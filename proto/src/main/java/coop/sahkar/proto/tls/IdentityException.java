package coop.sahkar.proto.tls;

import org.jspecify.annotations.Nullable;

/** Thrown when a node has no certificate or cannot obtain one. The message is meant for users. */
public final class IdentityException extends Exception {
    public IdentityException(String message, @Nullable Throwable cause) {
        super(message, cause);
    }

    public IdentityException(String message) {
        super(message);
    }
}
