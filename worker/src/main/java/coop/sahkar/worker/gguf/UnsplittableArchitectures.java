package coop.sahkar.worker.gguf;

import java.util.Set;

/**
 * Architectures that are not cut, but run whole on a worker that has room. Their blocks either pass
 * on more than one hidden state, as those of gemma3n do, or no chain of their shards has been
 * compared with the whole model. All of them keep keys and values, and read tokens in the usual
 * way.
 */
final class UnsplittableArchitectures {
    private static final Set<String> ALL =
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
                    "laguna",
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

    static boolean contains(String architecture) {
        return ALL.contains(architecture);
    }
}
