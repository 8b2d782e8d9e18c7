package coop.sahkar.worker.prompt;

import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import java.io.Serial;

/** A request that the head stage cannot run, with the error for the client. */
public final class RejectedRequestException extends Exception {
    @Serial private static final long serialVersionUID = 1L;

    private final transient Problem problem;

    public RejectedRequestException(Problem problem) {
        super(problem.message(), null, false, false);
        this.problem = problem;
    }

    public Problem problem() {
        return problem;
    }

    /** Rejects a field that exceeds the size limit for prompts. */
    public static void checkSize(long bytes, String field) throws RejectedRequestException {
        if (bytes > Limits.MAX_PROMPT_BYTES) {
            throw new RejectedRequestException(
                    Problem.inField(
                            field,
                            "%s has %d bytes; at most %d are allowed."
                                    .formatted(field, bytes, Limits.MAX_PROMPT_BYTES)));
        }
    }
}
