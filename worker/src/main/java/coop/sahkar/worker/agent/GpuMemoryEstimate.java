package coop.sahkar.worker.agent;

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

/** Reckons how many layers of a shard fit on graphics cards, and what is left for the machine. */
final class GpuMemoryEstimate {
    /** What drivers and the screen take besides. */
    private static final double SHARE_TO_FILL = 0.9;

    private static final int F16_BYTES = 2;

    /** The embedding, which the processor looks up; 0 without one. */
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

    /** Looks at what a shard holds. */
    static GpuMemoryEstimate of(Path shard, Span span, boolean tail, int kvCells)
            throws IOException {
        try (GgufFile file = GgufFile.open(shard)) {
            Metadata metadata = file.metadata();
            String prefix = metadata.text("general.architecture").orElse("") + ".";
            int width = (int) metadata.whole(prefix + "embedding_length").orElse(0);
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
                layers[i] += kvCells * kvBytes(metadata, prefix, width, i);
            }
            int vocabulary = (int) metadata.sequenceLength("tokenizer.ggml.tokens");
            long heads = metadata.whole(prefix + "attention.head_count").orElse(0);
            return new GpuMemoryEstimate(
                    input,
                    output,
                    layers,
                    ShardBuffers.of(width, Math.max(0, vocabulary), heads).bytes(tail, kvCells));
        }
    }

    private static int layerOf(String tensor) {
        String[] parts = tensor.split("\\.", 3);
        return parts.length == 3 && parts[0].equals("blk") && parts[1].matches("[0-9]{1,5}")
                ? Integer.parseInt(parts[1])
                : -1;
    }

    /** Of one position; what the metadata does not say counts as much as it can be. */
    private static long kvBytes(Metadata metadata, String prefix, int width, int layer) {
        String attention = prefix + "attention.";
        long heads = metadata.whole(attention + "head_count").orElse(1);
        long usual = width / Math.max(1, heads);
        long length =
                metadata.whole(attention + "key_length").orElse(usual)
                        + metadata.whole(attention + "value_length").orElse(usual);
        return kvHeads(metadata, attention + "head_count_kv", heads, layer) * length * F16_BYTES;
    }

    private static long kvHeads(Metadata metadata, String key, long heads, int layer) {
        int listed = (int) metadata.sequenceLength(key);
        if (layer >= listed) {
            return metadata.whole(key).orElse(heads);
        }
        // A block without any keeps running states, which take the room of the others' KV.
        return metadata.wholes(key, listed)
                .map(each -> each.get(layer) > 0 ? each.get(layer) : Collections.max(each))
                .orElse(heads);
    }

    /**
     * How many layers fit into so much free memory, as llama.cpp counts them: the output first,
     * then blocks from the last on.
     */
    int layers(long freeBytes) {
        long left = (long) (freeBytes * SHARE_TO_FILL) - bufferBytes - outputBytes;
        if (left < 0) {
            return 0;
        }
        int fitting = 0;
        while (fitting < layerBytes.length && layerBytes[layerBytes.length - 1 - fitting] <= left) {
            left -= layerBytes[layerBytes.length - 1 - fitting];
            fitting++;
        }
        return fitting == 0 ? 0 : fitting + 1;
    }

    /** What the machine's own memory has to hold with so many layers on cards. */
    long machineBytes(int cardLayers) {
        int blocks = layerBytes.length - Math.max(0, cardLayers - 1);
        long kept = cardLayers == 0 ? outputBytes : inputBytes;
        return kept + Arrays.stream(layerBytes, 0, Math.max(0, blocks)).sum() + bufferBytes;
    }
}
