package coop.sahkar.coordinator.gateway;

import coop.sahkar.proto.Problem;
import java.util.concurrent.CompletionException;

/**
 * Leaves the reading of a request at its first fault. Whoever reads bodies catches it; carries no
 * stack trace.
 */
final class InvalidRequestException extends RuntimeException {
    private final transient Problem problem;

    InvalidRequestException(String field, String sentence) {
        super(sentence, null, false, false);
        this.problem = Problem.inField(field, sentence);
    }

    InvalidRequestException(Problem problem) {
        super(problem.message(), null, false, false);
        this.problem = problem;
    }

    /** What was wrong with a request that was read elsewhere, as its future threw it. */
    static Problem of(Throwable thrown) {
        if (thrown.getCause() instanceof InvalidRequestException refused) {
            return refused.problem;
        }
        throw new CompletionException(thrown);
    }

    Problem problem() {
        return problem;
    }
}
