package coop.sahkar.deploy.lab.common;

import java.io.Serial;

/** A benchmark could not be run; the message gives the reason. */
public final class BenchException extends RuntimeException {
    @Serial private static final long serialVersionUID = 1L;

    public BenchException(String message) {
        super(message);
    }

    public BenchException(String message, Throwable cause) {
        super(message, cause);
    }
}
