package coop.sahkar.model.hub;

import java.io.IOException;
import java.io.Serial;

/** The hub has no such model or does not respond. The message gives the cause and a remedy. */
public final class HubException extends IOException {
    @Serial private static final long serialVersionUID = 1L;

    public HubException(String message) {
        super(message);
    }

    public HubException(String message, Throwable cause) {
        super(message, cause);
    }
}
