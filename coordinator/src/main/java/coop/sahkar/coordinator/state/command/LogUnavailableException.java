package coop.sahkar.coordinator.state.command;

import coop.sahkar.base.PeriodicTask.TransientException;

/** Thrown when the replicated log is unavailable. The message is suitable for users. */
public class LogUnavailableException extends TransientException {
    private static final long serialVersionUID = 1;

    /**
     * The next step in every error about a missing quorum. Donors see it too, and lack the command.
     */
    public static final String QUORUM_ADVICE =
            "an operator must start the coordinators that are offline or, if a majority is lost for good, run 'coordinator recover' on a survivor";

    public LogUnavailableException(String message, Throwable cause) {
        super(message, cause);
    }

    public LogUnavailableException(String message) {
        super(message, null);
    }
}
