package coop.sahkar.deploy.judge;

import java.io.Serial;

/** An answer cannot be judged; the message is a sentence. */
public final class VerificationException extends RuntimeException {
    @Serial private static final long serialVersionUID = 1L;

    VerificationException(String message) {
        super(message);
    }

    VerificationException(String message, Throwable cause) {
        super(message, cause);
    }
}
