package coop.sahkar.coordinator.gateway.core;

import coop.sahkar.proto.Problem;
import java.util.concurrent.CompletionException;

/**
 * Aborts request parsing at the first error; caught by the code that reads the body. Has no stack
 * trace.
 */
public final class InvalidRequestException extends RuntimeException {
    private final transient Problem problem;

    public InvalidRequestException(String field, String message) {
        super(message, null, false, false);
        this.problem = Problem.inField(field, message);
    }

    public InvalidRequestException(Problem problem) {
        super(problem.message(), null, false, false);
        this.problem = problem;
    }

    /** Returns the problem behind a failed future; rethrows any other failure. */
    public static Problem unwrap(Throwable thrown) {
        if (thrown.getCause() instanceof InvalidRequestException invalid) {
            return invalid.problem;
        }
        throw new CompletionException(thrown);
    }

    public Problem problem() {
        return problem;
    }
}
