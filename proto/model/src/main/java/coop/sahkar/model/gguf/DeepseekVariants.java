package coop.sahkar.model.gguf;

import java.util.stream.IntStream;

/**
 * Mirrors how llama.cpp infers the deepseek2 variant from the layer count. With 26 or 27 layers it
 * assumes a Lite model without query compression, so no shard of a larger model may have that many.
 */
final class DeepseekVariants {
    private static final int LITE_BLOCKS = 26;
    private static final int LITE_BLOCKS_ALT = 27;

    /** A third Lite variant, identified by layer count and vocabulary size. */
    private static final int KANANA_BLOCKS = 48;

    private static final int KANANA_VOCABULARY = 128_256;

    /** Identifies a variant with sigmoid expert gating, which old files do not declare. */
    private static final int GLM_VOCABULARY = 154_880;

    private static final int SOFTMAX = 1;
    private static final int SIGMOID = 2;

    private DeepseekVariants() {}

    static boolean isLite(int blocks, int vocabulary) {
        return isLiteCount(blocks) || (blocks == KANANA_BLOCKS && vocabulary == KANANA_VOCABULARY);
    }

    /** Returns the expert gating function for a model that does not declare one. */
    static int gating(int blocks, int vocabulary) {
        boolean glm = blocks == KANANA_BLOCKS || blocks == KANANA_BLOCKS - 1;
        return glm && vocabulary == GLM_VOCABULARY ? SIGMOID : SOFTMAX;
    }

    /** Returns the finest split granularity at which no shard is mistaken for a Lite model. */
    static int grain(int blocks) {
        return IntStream.rangeClosed(1, blocks)
                .filter(grain -> blocks <= LITE_BLOCKS_ALT || avoidsLiteCounts(blocks, grain))
                .findFirst()
                .orElse(blocks);
    }

    private static boolean avoidsLiteCounts(int blocks, int grain) {
        return IntStream.of(LITE_BLOCKS, LITE_BLOCKS_ALT)
                .allMatch(liteCount ->
                        liteCount % grain != 0
                                && (liteCount < grain || (blocks - liteCount) % grain != 0));
    }

    private static boolean isLiteCount(int blocks) {
        return blocks == LITE_BLOCKS || blocks == LITE_BLOCKS_ALT;
    }
}
