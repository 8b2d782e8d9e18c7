package coop.sahkar.worker.gguf;

import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;

/** Why models of an architecture that is not an {@link Architecture} are not served. */
final class UnsupportedArchitectures {
    private static final Map<String, String> REASONS = new LinkedHashMap<>();

    private static final String OTHERS = "one of the architectures llama, qwen3, gemma3 or gpt-oss";

    /** Draft heads for speculative decoding, which cannot run without their model. */
    static final Set<String> DRAFTS = Set.of("eagle3", "dflash", "gemma4-assistant");

    static {
        reason(
                "it keeps a recurrent state, which cannot be taken back to an earlier position",
                "one of the architectures qwen3, qwen3moe or glm4moe",
                Set.of(
                        "mamba",
                        "mamba2",
                        "rwkv6",
                        "rwkv6qwen2",
                        "rwkv7",
                        "arwkv7",
                        "jamba",
                        "falcon-h1",
                        "plamo2",
                        "kimi-linear"));
        reason(
                "it makes embeddings of all tokens together",
                "an embedding model of the architecture qwen3",
                Set.of(
                        "bert",
                        "modern-bert",
                        "neo-bert",
                        "eurobert",
                        "nomic-bert",
                        "nomic-bert-moe",
                        "jina-bert-v2",
                        "jina-bert-v3",
                        "gemma-embedding",
                        "llama-embed"));
        reason("it has an encoder beside its decoder", OTHERS, Set.of("t5", "t5encoder"));
        reason(
                "it writes all tokens at once",
                OTHERS,
                Set.of("dream", "llada", "llada-moe", "rnd1"));
        reason(
                "it only sees pictures or hears for another model",
                "that model's own file, whose name has no mmproj in it",
                Set.of("clip"));
        reason(
                "it only drafts tokens from another model's hidden states",
                "that model's own file",
                DRAFTS);
        reason(
                "it makes pictures or films, and pools make text",
                OTHERS,
                Set.of("flux", "sd1", "sd3", "sdxl", "qwen_image", "wan", "ltxv"));
    }

    private UnsupportedArchitectures() {}

    private static void reason(String reason, String instead, Set<String> architectures) {
        architectures.forEach(one -> REASONS.put(one, reason + "; take " + instead));
    }

    /** A sentence about why {@code architecture} is not served, and what to take instead. */
    static String why(String architecture) {
        String reason =
                REASONS.getOrDefault(
                        architecture, "nobody has tried them with a pool; take " + OTHERS);
        return "models of the architecture %s are not served: %s".formatted(architecture, reason);
    }
}
