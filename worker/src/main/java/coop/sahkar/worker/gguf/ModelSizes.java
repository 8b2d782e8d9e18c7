package coop.sahkar.worker.gguf;

import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.SequencedMap;
import java.util.Set;

/**
 * The sizes of a model's parts, used to place it on workers.
 *
 * @param blockBytes weight bytes of each layer
 * @param sharedBytes weight bytes that every shard contains
 * @param headBytes extra bytes in the head shard: the embedding matrix
 * @param tailBytes extra bytes in the tail shard: the output matrix
 * @param tied whether the two are one tensor, which an unsplit model stores once
 * @param kvBytesPerPosition for each layer, bytes per position in an F16 KV cache
 * @param buffers llama.cpp's additional buffers per shard
 * @param splitPoints where the model may be split
 */
public record ModelSizes(
        List<Long> blockBytes,
        long sharedBytes,
        long headBytes,
        long tailBytes,
        boolean tied,
        List<Long> kvBytesPerPosition,
        ShardBuffers buffers,
        Cuts splitPoints) {
    private static final Set<String> EMBEDDING_AND_OUTPUT =
            Set.of(TensorNames.EMBEDDING, TensorNames.OUTPUT);

    /** Recurrent states per sequence: the current one and two checkpoints. */
    private static final int STATES_PER_SEQUENCE = 3;

    public ModelSizes {
        blockBytes = List.copyOf(blockBytes);
        kvBytesPerPosition = List.copyOf(kvBytesPerPosition);
    }

    /**
     * Computes the sizes from a manifest.
     *
     * @throws GgufException if the manifest would not pass {@link ManifestValidator}
     */
    public static ModelSizes of(ModelManifest manifest) throws GgufException {
        SequencedMap<String, Long> bytes = new LinkedHashMap<>();
        manifest.tensors().forEach(tensor -> bytes.put(tensor.name(), tensor.bytes()));
        ModelShape shape = ModelShape.of(manifest.metadata(), manifest.shortId());
        return of(
                shape,
                bytes,
                ShardBuffers.of(manifest.width(), manifest.vocabulary(), attentionHeads(manifest)));
    }

    /**
     * Computes the sizes from a file's header, without reading weights.
     *
     * @throws GgufException if the pool could not serve the model
     */
    public static ModelSizes of(GgufFile file) throws GgufException {
        return of(file.model());
    }

    /**
     * Computes the sizes from a parsed header.
     *
     * @throws GgufException if the pool could not serve the model
     */
    public static ModelSizes of(GgufModel model) throws GgufException {
        SequencedMap<String, Long> bytes = new LinkedHashMap<>();
        model.tensors().forEach(tensor -> bytes.put(tensor.name(), tensor.bytes()));
        ModelShape shape = ModelShape.of(model.metadata(), model.displayName());
        int vocabulary =
                model.tensors().stream()
                        .filter(tensor -> tensor.name().equals(TensorNames.EMBEDDING))
                        .mapToInt(tensor -> Math.toIntExact(tensor.shape().getLast()))
                        .findFirst()
                        .orElse(0);
        int heads = attentionHeads(model.metadata(), shape.id());
        return of(shape, bytes, ShardBuffers.of(shape.width(), vocabulary, heads));
    }

    private static ModelSizes of(
            ModelShape shape, SequencedMap<String, Long> tensors, ShardBuffers buffers) {
        List<Long> blocks = new ArrayList<>(Collections.nCopies(shape.blockCount(), 0L));
        long shared = 0;
        for (Map.Entry<String, Long> tensor : tensors.entrySet()) {
            OptionalInt block = TensorNames.block(tensor.getKey());
            if (block.isPresent() && block.getAsInt() >= shape.blockCount()) {
                continue; // Multi-token prediction layers are in no shard.
            }
            if (block.isPresent()) {
                blocks.set(block.getAsInt(), blocks.get(block.getAsInt()) + tensor.getValue());
            } else if (!EMBEDDING_AND_OUTPUT.contains(tensor.getKey())) {
                shared += tensor.getValue();
            }
        }
        long embedding = tensors.getOrDefault(TensorNames.EMBEDDING, 0L);
        boolean tied = !tensors.containsKey(TensorNames.OUTPUT);
        return new ModelSizes(
                blocks,
                shared,
                embedding,
                tied ? embedding : tensors.getOrDefault(TensorNames.OUTPUT, 0L),
                tied,
                shape.kvBytesPerPosition(),
                buffers,
                new Cuts(shape.blockCount(), shape.granularity()));
    }

    /**
     * The maximum number of sequences in a shard. In a hybrid model each needs {@value
     * #STATES_PER_SEQUENCE} recurrent states, two of them rollback checkpoints; they use the KV
     * memory that layers without attention do not need.
     *
     * @param kvCells KV cache capacity in positions
     * @throws GgufException if the manifest would not pass {@link ManifestValidator}
     */
    public static int maxSequences(ModelManifest manifest, int kvCells) throws GgufException {
        ModelShape shape = ModelShape.of(manifest.metadata(), manifest.shortId());
        if (shape.stateBytes() == 0) {
            return Integer.MAX_VALUE;
        }
        long budgetBytes = kvCells * Collections.max(shape.kvBytesPerPosition());
        return Math.clamp(
                budgetBytes / (STATES_PER_SEQUENCE * shape.stateBytes()), 1, Integer.MAX_VALUE);
    }

    /** Query heads per layer; 0 if the number varies or is not given. */
    public static int attentionHeads(ModelManifest manifest) {
        return attentionHeads(manifest.metadata(), manifest.architecture());
    }

    private static int attentionHeads(Metadata metadata, String architecture) {
        long heads = metadata.integer(architecture + ".attention.head_count").orElse(0);
        return Math.clamp(heads, 0, Limits.MAX_ATTENTION_HEADS);
    }

    /** Weights of a shard in bytes, without the few kilobytes of its header. */
    public long shardBytes(Span span) {
        long bytes = sharedBytes + sum(blockBytes, span);
        bytes += span.isHead() ? headBytes : 0;
        boolean tail = span.isTail(blockBytes.size());
        boolean countedAlready = span.isHead() && tied;
        return bytes + (tail && !countedAlready ? tailBytes : 0);
    }

    /**
     * Total memory that a shard needs.
     *
     * @param kvCells KV cache capacity in positions
     */
    public long memoryBytes(Span span, int kvCells) {
        return memoryBytes(span, kvCells, ShardBuffers.MAX_ROWS);
    }

    /** Total memory that a shard needs for batches of at most {@code rows} rows. */
    public long memoryBytes(Span span, int kvCells, int rows) {
        boolean tail = span.isTail(blockBytes.size());
        return shardBytes(span)
                + kvBytesPerPosition(span) * kvCells
                + buffers.bytes(tail, kvCells, rows);
    }

    /** Bytes per position in a stage's F16 KV cache. */
    public long kvBytesPerPosition(Span span) {
        return sum(kvBytesPerPosition, span);
    }

    private static long sum(List<Long> values, Span span) {
        return values.subList(span.first(), span.end()).stream().mapToLong(Long::longValue).sum();
    }
}
