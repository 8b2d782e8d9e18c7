package coop.sahkar.deploy.lab.history;

/**
 * One operation on one register.
 *
 * @param client the client and its coordinator, for reports
 * @param action what it did or, without a response, what it would have done
 * @param calledNanos the call time, on the clock shared by all clients
 * @param returnedNanos the response time; {@link #NEVER} if it may take effect at any time after
 *     its call, or not at all
 */
public record Operation(
        String client, RegisterAction action, long calledNanos, long returnedNanos) {
    /** The response time of an operation whose outcome is unknown. */
    public static final long NEVER = Long.MAX_VALUE;

    /** True if the operation definitely took effect. */
    public boolean acknowledged() {
        return returnedNanos != NEVER;
    }

    Operation withoutResponse() {
        return new Operation(client, action, calledNanos, NEVER);
    }

    /** Formats the operation, with times relative to {@code startNanos}. */
    String format(long startNanos) {
        String description =
                switch (action) {
                    case RegisterAction.Read(String value) -> "reads " + value;
                    case RegisterAction.Write(String value) -> "writes " + value;
                    case RegisterAction.Swap(String expected, String value) ->
                            "swaps %s for %s".formatted(expected, value);
                };
        double called = (calledNanos - startNanos) / 1e6;
        return acknowledged()
                ? "%s %s, %.1f to %.1f ms"
                        .formatted(client, description, called, (returnedNanos - startNanos) / 1e6)
                : "%s %s, from %.1f ms on, no response".formatted(client, description, called);
    }
}
