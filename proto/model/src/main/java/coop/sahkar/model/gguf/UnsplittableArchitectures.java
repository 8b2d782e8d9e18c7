package coop.sahkar.model.gguf;

import java.util.Set;

/**
 * Architectures that are never split and run on a single worker with enough memory. Either their
 * layers pass on more than one hidden state (as in gemma3n), or no chain of their shards has been
 * verified against the unsplit model. Those of the list use a standard KV cache and standard token
 * input, so they need no load test.
 */
final class UnsplittableArchitectures {
    static final Set<String> ALL =
            Set.of(
                    "afmoe",
                    "apertus",
                    "arcee",
                    "arctic",
                    "baichuan",
                    "bailingmoe",
                    "bitnet",
                    "bloom",
                    "chatglm",
                    "codeshell",
                    "dbrx",
                    "deci",
                    "deepseek",
                    "dots1",
                    "exaone",
                    "exaone-moe",
                    "falcon",
                    "gemma3n",
                    "gptneox",
                    "granite_swa",
                    "grok",
                    "grovemoe",
                    "internlm2",
                    "jais",
                    "jais2",
                    "maincoder",
                    "minicpm",
                    "minicpm3",
                    "nanbeige",
                    "nemotron",
                    "olmo",
                    "olmoe",
                    "openelm",
                    "orion",
                    "pangu-embedded",
                    "phi2",
                    "phimoe",
                    "plamo",
                    "plamo3",
                    "plm",
                    "qwen",
                    "refact",
                    "smallthinker",
                    "xverse");

    private UnsplittableArchitectures() {}

    /** True for those of the list, and for all {@link UntestedArchitectures}. */
    static boolean contains(String architecture) {
        return ALL.contains(architecture) || UntestedArchitectures.contains(architecture);
    }
}
