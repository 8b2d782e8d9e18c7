package coop.sahkar.proto.tls;

import coop.sahkar.proto.Internal;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Thrown when a node has no certificate or cannot obtain one. The message is meant for users. */
@Internal
public final class IdentityException extends Exception {
    private final String[] unreachable;

    public IdentityException(String message, @Nullable Throwable cause) {
        this(message, cause, List.of());
    }

    IdentityException(String message, @Nullable Throwable cause, List<String> unreachable) {
        super(message, cause);
        this.unreachable = unreachable.toArray(String[]::new);
    }

    public IdentityException(String message) {
        super(message);
        this.unreachable = new String[0];
    }

    /** The coordinators that were tried without a final response; empty for any other failure. */
    public List<String> unreachable() {
        return List.of(unreachable);
    }
}
