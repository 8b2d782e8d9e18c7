package coop.sahkar.worker.stage;

import coop.sahkar.proto.Span;

/**
 * The dimensions and capacity of a loaded shard.
 *
 * @param span the blocks that it holds
 * @param blockCount the number of blocks in the whole model
 * @param width the number of floats in one hidden state (n_embd)
 * @param vocabularySize the vocabulary size; 0 unless the stage is the head or the tail
 * @param kvCells the KV cache capacity in positions, over all sequences
 * @param maxSequences the number of sequences in the KV cache; IDs are {@code [0, maxSequences)}
 * @param maxRows the maximum number of rows in one {@link Stage#compute}
 */
public record StageShape(
        Span span,
        int blockCount,
        int width,
        int vocabularySize,
        int kvCells,
        int maxSequences,
        int maxRows) {

    /** Returns true if the stage takes token IDs as input. */
    public boolean isHead() {
        return span.isHead();
    }

    /** Returns true if the stage outputs logits. */
    public boolean isTail() {
        return span.isTail(blockCount);
    }
}
