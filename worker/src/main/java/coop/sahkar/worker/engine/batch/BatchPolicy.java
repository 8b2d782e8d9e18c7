package coop.sahkar.worker.engine.batch;

import static coop.sahkar.worker.head.AttentionTiles.ATTENTION_ROWS;
import static coop.sahkar.worker.head.AttentionTiles.SHORT_CONTEXT;

import coop.sahkar.proto.Limits;
import coop.sahkar.proto.memory.ModelFootprint;

/**
 * Rules for forming batches. Goals, in order: no stage of a route idles while another works; a
 * decode step is delayed by at most one chunk of another session's prompt; prefills make progress.
 *
 * <p>If a head fed all its rows at once, its sessions would travel as one batch and only one stage
 * would work at a time. So it splits them into as many micro-batches as the route has stages. For
 * the same reason it does not merge prompts into one large batch.
 *
 * @param maxChunkRows maximum positions per prefill chunk, and maximum prefill rows per batch
 * @param maxMixedPrefillRows maximum prefill rows in a batch that also has decode rows; bounds how
 *     long a prompt can delay a token
 * @param minChunkRows smallest chunk that is worth a batch
 * @param chunksPerStage target number of chunks per stage for a prompt, to fill the pipeline
 * @param maxDrafts maximum draft tokens per step when only one session runs; 0 for none
 */
public record BatchPolicy(
        int maxChunkRows,
        int maxMixedPrefillRows,
        int minChunkRows,
        int chunksPerStage,
        int maxDrafts) {

    /** The production policy. A frame of 128 positions fits in a message at every model width. */
    public static final BatchPolicy DEFAULT = new BatchPolicy(128, 64, 16, 8, 15);

    /** One in this many rows of each batch is reserved for waiting prefills. */
    private static final int PREFILL_DIVISOR = 4;

    /**
     * Matrix kernels process this many rows at once; a partial tile costs as much as a full one.
     */
    private static final int KERNEL_ROWS = 16;

    /**
     * Tile size for small batches. Each leftover row costs at least a third of a tile, so three are
     * no faster than a full tile.
     */
    private static final int SMALL_KERNEL_ROWS = 4;

    public BatchPolicy {
        if (minChunkRows < 1
                || maxChunkRows < minChunkRows
                || maxMixedPrefillRows < 1
                || maxMixedPrefillRows > maxChunkRows
                || chunksPerStage < 1
                || maxDrafts < 0
                || maxDrafts > Limits.MAX_DRAFTS) {
            throw new IllegalArgumentException("inconsistent batch policy");
        }
    }

    /** Returns the policy for a stage; one with a GPU's batch size takes chunks of that size. */
    public BatchPolicy forStage(int maxRows) {
        return maxRows == ModelFootprint.GPU_ROWS
                ? new BatchPolicy(
                        maxRows, maxMixedPrefillRows, minChunkRows, chunksPerStage, maxDrafts)
                : this;
    }

    /** Returns the policy for a stage on which a small chunk costs almost as much as a full one. */
    public BatchPolicy withFullBatches(int maxRows) {
        return new BatchPolicy(maxRows, maxRows, maxRows, chunksPerStage, maxDrafts);
    }

    /** Returns a copy with a different draft token limit. */
    public BatchPolicy withDrafts(int limit) {
        return new BatchPolicy(
                maxChunkRows, maxMixedPrefillRows, minChunkRows, chunksPerStage, limit);
    }

    /**
     * Returns how many decode rows a head puts into one micro-batch.
     *
     * @param decoding number of its generations that have finished prefill
     * @param stages length of the longest route among them
     */
    public int decodeShare(int decoding, int stages) {
        int even = Math.max(1, Math.ceilDiv(decoding, stages));
        int remainder = even % SMALL_KERNEL_ROWS;
        if (stages > 1 && remainder == SMALL_KERNEL_ROWS - 1) {
            return even + 1;
        }
        return stages > 1 && even > SMALL_KERNEL_ROWS ? even - remainder : even;
    }

    /**
     * Like {@link #decodeShare}, but for fewer, wider batches: one fewer than there are stages, yet
     * never just one, which would leave all other stages idle.
     */
    public int wideShare(int decoding, int stages) {
        int narrow = decodeShare(decoding, stages);
        if (stages < 3 || narrow < SMALL_KERNEL_ROWS) {
            return narrow;
        }
        int even = Math.ceilDiv(decoding, stages - 1);
        return Math.max(narrow, Math.ceilDiv(even, SMALL_KERNEL_ROWS) * SMALL_KERNEL_ROWS);
    }

    /**
     * Returns the number of prefill rows at which a head adds no further prompt to a batch.
     *
     * @param stages length of the longest route
     */
    public int enoughPrefillRows(int stages) {
        return stages == 1 ? maxChunkRows : minChunkRows;
    }

    /**
     * Returns the maximum decode rows per batch.
     *
     * @param maxRows the stage's batch size
     * @param prefillPending whether prefill rows are waiting too
     */
    public int decodeRows(int maxRows, boolean prefillPending) {
        int reserved =
                prefillPending
                        ? Math.min(maxMixedPrefillRows, Math.max(1, maxRows / PREFILL_DIVISOR))
                        : 0;
        return Math.max(1, maxRows - reserved);
    }

    /** Returns how many prefill rows fit in a batch with {@code decodeRows} decode rows. */
    public int prefillRows(int maxRows, int decodeRows) {
        int limit = decodeRows == 0 ? maxChunkRows : maxMixedPrefillRows;
        return Math.min(limit, maxRows - decodeRows);
    }

    /**
     * Returns the number of positions per prefill chunk.
     *
     * @param promptTokens tokens still to be computed
     * @param held preceding positions that every stage has cached
     * @param stages length of the route
     */
    public int chunkRows(int promptTokens, int held, int stages) {
        if (stages == 1) {
            return maxChunkRows;
        }
        int even = Math.ceilDiv(promptTokens, stages * chunksPerStage);
        if (promptTokens >= ATTENTION_ROWS && held + promptTokens >= SHORT_CONTEXT) {
            int rounded = even / ATTENTION_ROWS * ATTENTION_ROWS;
            return Math.clamp(Math.max(rounded, ATTENTION_ROWS), minChunkRows, maxChunkRows);
        }
        int rounded = Math.ceilDiv(even, KERNEL_ROWS) * KERNEL_ROWS;
        return Math.clamp(rounded, minChunkRows, maxChunkRows);
    }

    /** Returns how many chunks may be in flight before the tail acknowledges the first. */
    public int chunksInFlight(int stages) {
        return stages + 1;
    }
}
