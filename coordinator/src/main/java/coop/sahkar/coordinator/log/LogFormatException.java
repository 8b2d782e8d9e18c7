package coop.sahkar.coordinator.log;

/**
 * Thrown when bytes are not a valid log entry, snapshot or manifest. The message is suitable for
 * users.
 */
public final class LogFormatException extends RuntimeException {
    private static final long serialVersionUID = 1;

    public LogFormatException(String message) {
        super(message);
    }
}
