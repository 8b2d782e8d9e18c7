package coop.sahkar.model.capacity;

import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.memory.ModelFootprint;
import java.util.Collections;
import java.util.List;

/** A short list of popular models, smallest first. The figures are from their model cards. */
public final class WellKnownModels {
    private static final String APACHE = "apache-2.0";
    private static final int K = 1024;

    public static final List<Candidate> ALL =
            List.of(
                    model(
                            "bartowski/Llama-3.2-3B-Instruct-GGUF:Q4_K_M",
                            2.0,
                            "llama3.2",
                            128 * K,
                            new Shape(28, 3072, 128_256, 1024, 1)),
                    model(
                            "Qwen/Qwen3-8B-GGUF:Q4_K_M",
                            5.0,
                            APACHE,
                            40 * K,
                            new Shape(36, 4096, 151_936, 1024, 1)),
                    model(
                            "Qwen/Qwen3-14B-GGUF:Q4_K_M",
                            9.0,
                            APACHE,
                            40 * K,
                            new Shape(40, 5120, 151_936, 1024, 1)),
                    model(
                            "ggml-org/gpt-oss-20b-GGUF",
                            12.1,
                            APACHE,
                            128 * K,
                            new Shape(24, 2880, 201_088, 512, 0.17)),
                    model(
                            "unsloth/Mistral-Small-3.2-24B-Instruct-2506-GGUF:Q4_K_M",
                            14.3,
                            APACHE,
                            128 * K,
                            new Shape(40, 5120, 131_072, 1024, 1)),
                    model(
                            "Qwen/Qwen3-30B-A3B-GGUF:Q4_K_M",
                            18.6,
                            APACHE,
                            40 * K,
                            new Shape(48, 2048, 151_936, 512, 0.1)),
                    model(
                            "bartowski/Llama-3.3-70B-Instruct-GGUF:Q4_K_M",
                            42.5,
                            "llama3.3",
                            128 * K,
                            new Shape(80, 8192, 128_256, 1024, 1)),
                    model(
                            "ggml-org/gpt-oss-120b-GGUF",
                            63.4,
                            APACHE,
                            128 * K,
                            new Shape(36, 2880, 201_088, 512, 0.05)),
                    model(
                            "Qwen/Qwen3-235B-A22B-GGUF:Q4_K_M",
                            142,
                            APACHE,
                            40 * K,
                            new Shape(94, 4096, 151_936, 512, 0.09)));

    /**
     * A model's dimensions.
     *
     * @param keyWidth the values in one position's keys, over all KV heads
     * @param activeShare see {@link ModelSize#of}
     */
    private record Shape(int layers, int width, int vocabulary, int keyWidth, double activeShare) {}

    private WellKnownModels() {}

    /** The embedding and the output matrix are assumed to take six bits per weight. */
    private static Candidate model(
            String repository, double gigabytes, String licence, int context, Shape shape) {
        long fileBytes = (long) (gigabytes * 1e9);
        long matrixBytes = (long) shape.width() * shape.vocabulary() * 6 / Byte.SIZE;
        ModelFootprint footprint =
                new ModelFootprint(
                        Collections.nCopies(
                                shape.layers(), (fileBytes - 2 * matrixBytes) / shape.layers()),
                        matrixBytes,
                        matrixBytes,
                        false,
                        0,
                        2L * Short.BYTES * shape.keyWidth(),
                        ShardBuffers.of(shape.width(), shape.vocabulary(), 0));
        return new Candidate(
                repository.replaceAll(".*/|-GGUF.*", ""),
                "hf.co/" + repository,
                fileBytes,
                licence,
                context,
                ModelSize.of(footprint, new Cuts(shape.layers(), 1), context, shape.activeShare()));
    }
}
