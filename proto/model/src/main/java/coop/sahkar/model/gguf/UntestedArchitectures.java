package coop.sahkar.model.gguf;

import java.util.Arrays;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The architectures that none of our tables names. Such a model runs whole on a worker whose
 * llama.cpp knows it, after a load test there. Its keys and tensors are left for llama.cpp to
 * judge.
 */
public final class UntestedArchitectures {
    private static final Set<String> NAMED =
            Stream.of(
                            Arrays.stream(Architecture.values()).map(Architecture::id),
                            UnsplittableArchitectures.ALL.stream(),
                            EncoderArchitectures.ALL.stream(),
                            UnsupportedArchitectures.ids().stream())
                    .flatMap(ids -> ids)
                    .collect(Collectors.toUnmodifiableSet());

    private UntestedArchitectures() {}

    /** True if this value of {@code general.architecture} is neither tested nor refused. */
    public static boolean contains(String architecture) {
        return !NAMED.contains(architecture);
    }
}
