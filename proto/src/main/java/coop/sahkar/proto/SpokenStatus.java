package coop.sahkar.proto;

import io.grpc.Status;

/** Formats a gRPC status as a human-readable reason. */
@Internal
public final class SpokenStatus {
    private SpokenStatus() {}

    /**
     * Returns the peer's description or, for a transport failure, the root cause, such as {@code
     * Connection refused} instead of gRPC's {@code io exception}.
     */
    public static String of(Status status) {
        Throwable root = status.getCause();
        while (root != null && root.getCause() != null) {
            root = root.getCause();
        }
        if (root != null && root.getMessage() != null) {
            return NetworkErrors.describe(root);
        }
        String description = status.getDescription();
        return description == null || status.getCode() == Status.Code.UNIMPLEMENTED
                ? NetworkErrors.describe(status.getCode())
                : NetworkErrors.rewrite(description);
    }
}
