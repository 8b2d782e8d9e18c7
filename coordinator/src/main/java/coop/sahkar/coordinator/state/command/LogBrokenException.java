package coop.sahkar.coordinator.state.command;

/**
 * Thrown when this coordinator's local log cannot be written, as on a full disk. No committed entry
 * is lost; restart the coordinator once the cause is fixed.
 */
public final class LogBrokenException extends LogUnavailableException {
    private static final long serialVersionUID = 1;

    public LogBrokenException(String message, Throwable cause) {
        super(message, cause);
    }
}
