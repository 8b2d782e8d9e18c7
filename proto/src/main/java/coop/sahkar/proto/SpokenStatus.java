package coop.sahkar.proto;

import io.grpc.Status;

/** Formats a gRPC status as a human-readable reason. */
public final class SpokenStatus {
    /** The prefix that gRPC's native transport adds to an operating system error. */
    private static final String SYSCALL_PREFIX =
            "^\\w+\\(\\.\\.\\) failed with error\\(-?\\d+\\): ";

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
            return root.getMessage().replaceFirst(SYSCALL_PREFIX, "");
        }
        if (status.getCode() == Status.Code.UNIMPLEMENTED) {
            return "the server is another kind of node, or runs an older release";
        }
        String description = status.getDescription();
        return description == null ? status.getCode().toString() : description;
    }
}
