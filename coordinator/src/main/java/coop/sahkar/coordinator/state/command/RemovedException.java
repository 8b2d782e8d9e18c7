package coop.sahkar.coordinator.state.command;

/**
 * Thrown when this coordinator has been removed from the Raft group. Restarting it will not help.
 */
public final class RemovedException extends LogUnavailableException {
    private static final long serialVersionUID = 1;

    public RemovedException(String message, Throwable cause) {
        super(message, cause);
    }
}
