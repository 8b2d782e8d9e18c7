package coop.sahkar.worker.stage;

import java.lang.foreign.MemorySegment;

/**
 * Samples tokens for one session at the tail. The result depends only on the logits, the sampling
 * parameters and seed, the position and the preceding tokens, and never on earlier calls, the batch
 * or the time. Sampling a position again therefore yields the same token. Confined to the stage's
 * thread.
 */
public interface TokenSampler extends AutoCloseable {
    /**
     * Samples the token at {@code position}.
     *
     * @param logits one F32 value per vocabulary entry; not modified
     * @param position the position of the token to sample
     * @param history the session's tokens; only the first {@code position} entries are read
     */
    int sample(MemorySegment logits, int position, int[] history);

    @Override
    void close();
}
