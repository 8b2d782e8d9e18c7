package coop.sahkar.worker.llama.binding;

/**
 * The capacity and thread count of one stage.
 *
 * @param threads compute threads; llama.cpp's threads spin, so the total over a machine's stages
 *     should not exceed its cores
 * @param kvCells KV cache capacity in positions, over all sequences; the library rounds up
 * @param maxSequences maximum sequences in the KV cache
 * @param maxRows maximum rows per batch
 * @param kvType the element type of the KV cache
 * @param expertCache needs {@link LlamaLibrary#hasExpertCache}, unless it is empty
 */
public record StageOptions(
        int threads,
        int kvCells,
        int maxSequences,
        int maxRows,
        KvType kvType,
        ExpertCache expertCache) {
    private static final int MAX_THREADS = 512;

    /** The element type of keys and values. */
    public enum KvType {
        /** Four bytes per value; exact. */
        F32(0),
        /** Two bytes per value; llama.cpp's default. */
        F16(1),
        /** The same without flash attention, as a fallback after crashes and for benchmarks. */
        F16_NO_FLASH(1),
        /** 34 bytes per 32 values; needs flash attention. */
        Q8_0(8);

        /** The id in {@code enum ggml_type}. */
        final int ggmlType;

        KvType(int ggmlType) {
            this.ggmlType = ggmlType;
        }
    }

    public StageOptions {
        require(threads >= 1 && threads <= MAX_THREADS, "threads", threads);
        require(kvCells >= 1, "kvCells", kvCells);
        require(maxSequences >= 1, "maxSequences", maxSequences);
        require(maxRows >= 1 && maxRows <= kvCells, "maxRows (at most kvCells)", maxRows);
    }

    /** The options of a stage without a cache for experts. */
    public StageOptions(int threads, int kvCells, int maxSequences, int maxRows, KvType kvType) {
        this(threads, kvCells, maxSequences, maxRows, kvType, ExpertCache.NONE);
    }

    /** Returns a copy with batches of up to this many rows, but no more than the KV cache holds. */
    public StageOptions withMaxRows(int rows) {
        return new StageOptions(
                threads, kvCells, maxSequences, Math.min(rows, kvCells), kvType, expertCache);
    }

    /** Returns a copy with a cache for experts. */
    public StageOptions withExpertCache(ExpertCache cache) {
        return new StageOptions(threads, kvCells, maxSequences, maxRows, kvType, cache);
    }

    private static void require(boolean condition, String name, int value) {
        if (!condition) {
            throw new IllegalArgumentException(name + " cannot be " + value);
        }
    }
}
