package coop.sahkar.worker.stage;

import java.io.Serial;

/** Thrown if a stage has failed permanently and can compute no further batch. Its engine stops. */
public final class StageLostException extends RuntimeException {
    @Serial private static final long serialVersionUID = 1L;

    public StageLostException(String message) {
        super(message);
    }
}
