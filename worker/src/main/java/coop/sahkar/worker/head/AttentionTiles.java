package coop.sahkar.worker.head;

/** The chunk lengths at which llama.cpp computes attention efficiently on a CPU. */
public final class AttentionTiles {
    /** llama.cpp computes attention for multiples of this many rows in one pass. */
    public static final int ATTENTION_ROWS = 64;

    /**
     * Below this context length, attention is too cheap to justify longer chunks. At 900 positions,
     * prefill of a 360M model costs a quarter less in chunks of 64 than in chunks of 48.
     */
    public static final int SHORT_CONTEXT = 400;

    /** Fewer rows than this are cheaper on their own than in a tile. */
    private static final int MIN_TILE_ROWS = 16;

    private AttentionTiles() {}

    /**
     * Returns the length of a prompt's next chunk. In a long context, a last chunk of 54 rows takes
     * twice as long as one of 64, so such a remainder joins the rows before it.
     *
     * @param chunkRows the length of the prompt's other chunks
     */
    public static int nextChunkRows(int chunkRows, int position, int remaining) {
        int rest = remaining - chunkRows;
        if (position < SHORT_CONTEXT
                || chunkRows < ATTENTION_ROWS
                || rest < MIN_TILE_ROWS
                || rest >= ATTENTION_ROWS) {
            return Math.min(chunkRows, remaining);
        }
        return remaining < 2 * ATTENTION_ROWS
                ? remaining
                : Math.max(ATTENTION_ROWS, chunkRows - ATTENTION_ROWS);
    }
}
