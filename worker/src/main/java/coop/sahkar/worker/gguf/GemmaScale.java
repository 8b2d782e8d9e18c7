package coop.sahkar.worker.gguf;

import java.util.Map;

/**
 * Gemma 2 27B and Gemma 3 27B scale attention by the width for each head, their smaller siblings by
 * the length of a key. llama.cpp tells them apart by the number of blocks, and a shard has another.
 *
 * <p>But it multiplies queries and keys by a factor from the metadata when it turns them by their
 * positions. A shard makes up for the difference with that, and computes the same but for rounding.
 */
final class GemmaScale {
    /** The key of that factor. */
    static final String FACTOR = "rope.scaling.attn_factor";

    private static final Map<String, Integer> BLOCKS_OF_27B =
            Map.of(Architecture.GEMMA2.id(), 46, Architecture.GEMMA3.id(), 62);

    private GemmaScale() {}

    /** Whether a model is one of the two. */
    static boolean isLarge(String architecture, int blocks) {
        return BLOCKS_OF_27B.getOrDefault(architecture, 0) == blocks;
    }

    /** Whether the factor is free for this, and reaches all of each query and key. */
    static boolean mayBeMadeUp(Metadata metadata, String prefix) {
        long key = keyLength(metadata, prefix);
        return key > 0
                && widthForEachHead(metadata, prefix) > 0
                && metadata.whole(prefix + "rope.dimension_count").orElse(key) == key
                && metadata.type(prefix + FACTOR).isEmpty();
    }

    /** The root of what scores lack, since both query and key get it. */
    static float factor(Metadata metadata, String prefix) {
        double lacking =
                Math.sqrt(
                        (double) keyLength(metadata, prefix) / widthForEachHead(metadata, prefix));
        return (float) Math.sqrt(lacking);
    }

    private static long keyLength(Metadata metadata, String prefix) {
        return metadata.whole(prefix + "attention.key_length").orElse(0);
    }

    private static long widthForEachHead(Metadata metadata, String prefix) {
        long heads = metadata.whole(prefix + "attention.head_count").orElse(0);
        return heads > 0 ? metadata.whole(prefix + "embedding_length").orElse(0) / heads : 0;
    }
}
