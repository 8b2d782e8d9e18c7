package coop.sahkar.model.gguf;

import java.util.Arrays;

/**
 * The architectures that none of our tables names. Such a model runs whole on a worker whose
 * llama.cpp knows it, after a load test there. Its keys and tensors are left for llama.cpp to
 * judge.
 */
public final class UntestedArchitectures {
    private UntestedArchitectures() {}

    /** True if this value of {@code general.architecture} is neither tested nor refused. */
    public static boolean contains(String architecture) {
        return Arrays.stream(Architecture.values()).noneMatch(one -> one.id().equals(architecture))
                && !UnsplittableArchitectures.isListed(architecture)
                && !EncoderArchitectures.contains(architecture)
                && UnsupportedArchitectures.explain(architecture).isEmpty();
    }
}
