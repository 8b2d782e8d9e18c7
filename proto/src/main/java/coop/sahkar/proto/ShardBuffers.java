package coop.sahkar.proto;

/**
 * An upper bound on the compute buffers that llama.cpp needs for a shard, if it stores attention
 * scores. {@link coop.sahkar.proto.memory.ModelFootprint} has the complete formula.
 *
 * @param width the number of floats in one hidden state
 * @param vocabulary the vocabulary size
 * @param attentionHeads query heads per block
 */
@Internal
public record ShardBuffers(int width, int vocabulary, int attentionHeads) {
    /**
     * Rows per batch: a prefill chunk, or half a chunk plus the decode rows of many sessions. Each
     * row adds one float per KV cell and query head to the buffers.
     */
    public static final int MAX_ROWS = 128;

    /** The activations that are live at once, in multiples of the model width per row. */
    public static final int WIDTHS_PER_ROW = 16;

    private static final int DEFAULT_HEAD_DIM = 64;

    /** The fixed overhead of a context: graph, threads and samplers. */
    private static final long BASE_BYTES = 16L << 20;

    /**
     * Creates the estimate from a manifest's values.
     *
     * @param attentionHeads 0 if unknown
     */
    public static ShardBuffers of(int width, int vocabulary, long attentionHeads) {
        long heads = attentionHeads > 0 ? attentionHeads : width / DEFAULT_HEAD_DIM;
        return new ShardBuffers(
                width, vocabulary, (int) Math.min(heads, Limits.MAX_ATTENTION_HEADS));
    }

    /**
     * The buffer bytes for one shard.
     *
     * @param tail whether the shard holds the last block and so computes logits
     * @param kvCells the KV cache size in positions
     */
    public long bytes(boolean tail, int kvCells) {
        return bytes(tail, kvCells, MAX_ROWS);
    }

    /** The buffer bytes for one shard with batches of at most {@code rows} rows. */
    public long bytes(boolean tail, int kvCells, int rows) {
        long scores = (long) kvCells * attentionHeads;
        long perRow = scores + (tail ? vocabulary : 0) + (long) WIDTHS_PER_ROW * width;
        return BASE_BYTES + Math.min(rows, kvCells) * perRow * Float.BYTES;
    }
}
