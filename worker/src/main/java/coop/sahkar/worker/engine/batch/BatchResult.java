package coop.sahkar.worker.engine.batch;

import coop.sahkar.worker.stage.StageException;

/** The outcome of computing a {@link ScheduledBatch}. */
public sealed interface BatchResult {
    /**
     * The batch was computed. Its hidden states and logits stay in the stage until the next batch.
     *
     * @param computeNanos the duration of the forward pass
     * @param doneNanos when it ended, on the engine's clock
     */
    record Computed(long computeNanos, long doneNanos) implements BatchResult {}

    /** The stage rejected the batch, which fails every session in it. */
    record Rejected(StageException cause) implements BatchResult {}
}
