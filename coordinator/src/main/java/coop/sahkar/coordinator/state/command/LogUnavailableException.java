package coop.sahkar.coordinator.state.command;

import coop.sahkar.base.PeriodicTask.TransientException;

/** Thrown when the replicated log is unavailable. The message is suitable for users. */
public class LogUnavailableException extends TransientException {
    private static final long serialVersionUID = 1;

    public LogUnavailableException(String message, Throwable cause) {
        super(message, cause);
    }

    public LogUnavailableException(String message) {
        super(message, null);
    }
}
