package coop.sahkar.deploy.server.judge;

import java.io.Serial;

/** A completion cannot be verified; the message is meant for the user. */
public final class VerificationException extends RuntimeException {
    @Serial private static final long serialVersionUID = 1L;

    VerificationException(String message) {
        super(message);
    }

    VerificationException(String message, Throwable cause) {
        super(message, cause);
    }
}
