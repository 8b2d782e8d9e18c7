package coop.sahkar.worker.gguf;

import java.util.stream.IntStream;

/**
 * What llama.cpp takes a deepseek2 for, by how many blocks it has. Of 26 or 27 it is a small one,
 * whose queries are not compressed; so no shard of a larger one may have as many.
 */
final class DeepseekVariants {
    private static final int LITE = 26;
    private static final int LITE_TOO = 27;

    /** A third small one: so many blocks, and so many tokens. */
    private static final int KANANA_BLOCKS = 48;

    private static final int KANANA_TOKENS = 128_256;

    /** One that chooses experts by a sigmoid, though old files do not say it. */
    private static final int GLM_TOKENS = 154_880;

    private static final int SOFTMAX = 1;
    private static final int SIGMOID = 2;

    private DeepseekVariants() {}

    static boolean lite(int blocks, int vocabulary) {
        return taken(blocks) || (blocks == KANANA_BLOCKS && vocabulary == KANANA_TOKENS);
    }

    /** How experts are chosen where the model does not say it. */
    static int gating(int blocks, int vocabulary) {
        boolean glm = blocks == KANANA_BLOCKS || blocks == KANANA_BLOCKS - 1;
        return glm && vocabulary == GLM_TOKENS ? SIGMOID : SOFTMAX;
    }

    /** The finest cut in which no part is taken for a small model. */
    static int grain(int blocks) {
        return IntStream.rangeClosed(1, blocks)
                .filter(grain -> blocks <= LITE_TOO || harmless(blocks, grain))
                .findFirst()
                .orElse(blocks);
    }

    private static boolean harmless(int blocks, int grain) {
        return IntStream.of(LITE, LITE_TOO)
                .allMatch(few -> few % grain != 0 && (few < grain || (blocks - few) % grain != 0));
    }

    private static boolean taken(int blocks) {
        return blocks == LITE || blocks == LITE_TOO;
    }
}
