package coop.sahkar.worker.engine.batch;

import coop.sahkar.proto.Limits;
import coop.sahkar.worker.stage.StageTimes;

/**
 * The limits within which measured costs decide the size of batches.
 *
 * @param maxChunkRows maximum prefill rows per batch, if the stage has room for them
 * @param maxDrafts maximum draft tokens per step when only one session runs; 0 for none
 */
public record BatchPolicy(int maxChunkRows, int maxDrafts) {
    /** The production policy. */
    public static final BatchPolicy DEFAULT = new BatchPolicy(StageTimes.MAX_ROWS, 15);

    public BatchPolicy {
        if (maxChunkRows < 1 || maxDrafts < 0 || maxDrafts > Limits.MAX_DRAFTS) {
            throw new IllegalArgumentException("inconsistent batch policy");
        }
    }

    /** Returns a copy with a different draft token limit. */
    public BatchPolicy withDrafts(int limit) {
        return new BatchPolicy(maxChunkRows, limit);
    }
}
