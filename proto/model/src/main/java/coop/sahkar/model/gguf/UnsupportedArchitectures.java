package coop.sahkar.model.gguf;

import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * The architectures that are known not to be decoders that a pool could serve, with the reasons. A
 * worker's load test refuses those that a later llama.cpp adds.
 */
public final class UnsupportedArchitectures {
    private static final Map<String, String> REASONS = new LinkedHashMap<>();

    private static final String SUGGESTION =
            "one of the architectures llama, qwen3, gemma3 or gpt-oss";

    /** Draft heads for speculative decoding, which cannot run without their model. */
    static final Set<String> DRAFT_HEADS = Set.of("eagle3", "dflash", "gemma4-assistant");

    static {
        register(
                "it is an encoder that is untested in a pool",
                "one of the architectures bert, nomic-bert or gemma-embedding",
                Set.of(
                        "modern-bert",
                        "neo-bert",
                        "eurobert",
                        "nomic-bert-moe",
                        "jina-bert-v2",
                        "jina-bert-v3",
                        "llama-embed",
                        "gemma-embedding2"));
        register("it is an encoder-decoder model", SUGGESTION, Set.of("t5", "t5encoder"));
        register(
                "it is a diffusion model that generates all tokens at once",
                SUGGESTION,
                Set.of("dream", "llada", "llada-moe", "rnd1"));
        register(
                "it is a vision or audio encoder for another model",
                "that model's own file, without mmproj in its name",
                Set.of("clip"));
        register(
                "it only drafts tokens from another model's hidden states",
                "that model's own file",
                DRAFT_HEADS);
        register(
                "it generates images or video, and pools generate text",
                SUGGESTION,
                Set.of("flux", "sd1", "sd3", "sdxl", "qwen_image", "wan", "ltxv"));
        register(
                "it generates speech, and pools generate text",
                SUGGESTION,
                Set.of(
                        "kokoro",
                        "moshi",
                        "pockettts",
                        "qwen3tts",
                        "tiny-voca",
                        "wavtokenizer-dec",
                        "zonos3"));
        register(
                "it scores tokens instead of generating them",
                SUGGESTION,
                Set.of("clef", "vllm-decision2"));
        register("llama.cpp names it, but cannot run it", SUGGESTION, Set.of("gptj"));
    }

    private UnsupportedArchitectures() {}

    private static void register(String reason, String alternative, Set<String> architectures) {
        architectures.forEach(id -> REASONS.put(id, reason + "; use " + alternative));
    }

    static Set<String> ids() {
        return Set.copyOf(REASONS.keySet());
    }

    /** Explains why an architecture is refused, and what to use instead; empty if it is not. */
    public static Optional<String> explain(String architecture) {
        return Optional.ofNullable(REASONS.get(architecture))
                .map(reason ->
                        "models with the architecture %s are not supported: %s"
                                .formatted(architecture, reason));
    }
}
