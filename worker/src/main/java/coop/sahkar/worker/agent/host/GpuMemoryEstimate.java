package coop.sahkar.worker.agent.host;

import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.Span;
import coop.sahkar.worker.gguf.GgufFile;
import coop.sahkar.worker.gguf.GgufTensor;
import coop.sahkar.worker.gguf.Metadata;
import coop.sahkar.worker.gguf.TensorNames;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Collections;

/**
 * Estimates how many layers of a shard fit in GPU memory, and how much host memory the rest needs.
 */
final class GpuMemoryEstimate {
    /** Leaves headroom for the driver and the display. */
    private static final double MAX_FILL_FRACTION = 0.9;

    private static final int F16_BYTES = 2;

    /** Size of the token embedding, which stays on the CPU; 0 if the shard has none. */
    private final long inputBytes;

    private final long outputBytes;
    private final long[] layerBytes;
    private final long bufferBytes;

    private GpuMemoryEstimate(
            long inputBytes, long outputBytes, long[] layerBytes, long bufferBytes) {
        this.inputBytes = inputBytes;
        this.outputBytes = outputBytes;
        this.layerBytes = layerBytes;
        this.bufferBytes = bufferBytes;
    }

    /** Builds the estimate from a shard's tensors and metadata. */
    static GpuMemoryEstimate of(Path shard, Span span, boolean tail, int kvCells)
            throws IOException {
        try (GgufFile file = GgufFile.open(shard)) {
            Metadata metadata = file.metadata();
            String prefix = metadata.text("general.architecture").orElse("") + ".";
            int width = (int) metadata.integer(prefix + "embedding_length").orElse(0);
            long[] layers = new long[span.length()];
            long input = 0;
            long output = 0;
            for (GgufTensor tensor : file.tensors()) {
                int layer = layerOf(tensor.name());
                input += tensor.name().equals(TensorNames.EMBEDDING) ? tensor.bytes() : 0;
                if (layer >= 0 && layer < layers.length) {
                    layers[layer] += tensor.bytes();
                } else {
                    output += tensor.bytes();
                }
            }
            for (int i = 0; i < layers.length; i++) {
                layers[i] += kvCells * kvBytesPerToken(metadata, prefix, width, i);
            }
            int vocabularySize = (int) metadata.arrayLength("tokenizer.ggml.tokens");
            long heads = metadata.integer(prefix + "attention.head_count").orElse(0);
            return new GpuMemoryEstimate(
                    input,
                    output,
                    layers,
                    ShardBuffers.of(width, Math.max(0, vocabularySize), heads)
                            .bytes(tail, kvCells));
        }
    }

    private static int layerOf(String tensor) {
        String[] parts = tensor.split("\\.", 3);
        return parts.length == 3 && parts[0].equals("blk") && parts[1].matches("[0-9]{1,5}")
                ? Integer.parseInt(parts[1])
                : -1;
    }

    /**
     * Returns one layer's KV cache bytes per token, assuming the worst case for missing metadata.
     */
    private static long kvBytesPerToken(Metadata metadata, String prefix, int width, int layer) {
        String attention = prefix + "attention.";
        long heads = metadata.integer(attention + "head_count").orElse(1);
        long defaultLength = width / Math.max(1, heads);
        long length =
                metadata.integer(attention + "key_length").orElse(defaultLength)
                        + metadata.integer(attention + "value_length").orElse(defaultLength);
        return kvHeads(metadata, attention + "head_count_kv", heads, layer) * length * F16_BYTES;
    }

    private static long kvHeads(Metadata metadata, String key, long heads, int layer) {
        int listed = (int) metadata.arrayLength(key);
        if (layer >= listed) {
            return metadata.integer(key).orElse(heads);
        }
        // A layer without KV heads is recurrent; its state is budgeted like the largest KV cache.
        return metadata.integers(key, listed)
                .map(counts -> counts.get(layer) > 0 ? counts.get(layer) : Collections.max(counts))
                .orElse(heads);
    }

    /**
     * Returns how many layers fit in the given memory, counted as llama.cpp does: the output layer
     * first, then transformer layers from the last one backwards.
     */
    int layersThatFit(long freeBytes) {
        long remaining = (long) (freeBytes * MAX_FILL_FRACTION) - bufferBytes - outputBytes;
        if (remaining < 0) {
            return 0;
        }
        int fitting = 0;
        while (fitting < layerBytes.length
                && layerBytes[layerBytes.length - 1 - fitting] <= remaining) {
            remaining -= layerBytes[layerBytes.length - 1 - fitting];
            fitting++;
        }
        return fitting == 0 ? 0 : fitting + 1;
    }

    /** Returns the host memory needed when this many layers are offloaded to GPUs. */
    long hostBytes(int gpuLayers) {
        int blocks = layerBytes.length - Math.max(0, gpuLayers - 1);
        long nonLayerBytes = gpuLayers == 0 ? outputBytes : inputBytes;
        return nonLayerBytes
                + Arrays.stream(layerBytes, 0, Math.max(0, blocks)).sum()
                + bufferBytes;
    }
}
