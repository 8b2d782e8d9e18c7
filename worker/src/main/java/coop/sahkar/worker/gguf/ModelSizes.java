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
 * What a model's parts take, for whoever divides it among workers.
 *
 * @param blockBytes weights of each block
 * @param sharedBytes weights that every shard carries
 * @param headBytes what the head carries besides: the embedding
 * @param tailBytes what the tail carries besides: the output matrix
 * @param tied whether these two are one tensor, which a whole model carries once
 * @param kvBytesPerPosition of each block: bytes one position takes in an F16 KV cache
 * @param buffers what llama.cpp takes for a shard besides
 * @param cuts where it may be divided
 */
public record ModelSizes(
        List<Long> blockBytes,
        long sharedBytes,
        long headBytes,
        long tailBytes,
        boolean tied,
        List<Long> kvBytesPerPosition,
        ShardBuffers buffers,
        Cuts cuts) {
    private static final Set<String> ENDS = Set.of(TensorNames.EMBEDDING, TensorNames.OUTPUT);

    /** Running states of one sequence. */
    private static final int STATES = 3;

    public ModelSizes {
        blockBytes = List.copyOf(blockBytes);
        kvBytesPerPosition = List.copyOf(kvBytesPerPosition);
    }

    /**
     * Adds a model's tensors up.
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
     * The same of a model in a file; its weights are not read.
     *
     * @throws GgufException if the pool could not serve it; the sentence says why
     */
    public static ModelSizes of(GgufFile file) throws GgufException {
        return of(file.model());
    }

    /**
     * The same of a model of which only that is known.
     *
     * @throws GgufException if the pool could not serve it; the sentence says why
     */
    public static ModelSizes of(GgufModel model) throws GgufException {
        SequencedMap<String, Long> bytes = new LinkedHashMap<>();
        model.tensors().forEach(tensor -> bytes.put(tensor.name(), tensor.bytes()));
        ModelShape shape = ModelShape.of(model.metadata(), model.what());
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
                continue; // It only predicts, and nobody takes it.
            }
            if (block.isPresent()) {
                blocks.set(block.getAsInt(), blocks.get(block.getAsInt()) + tensor.getValue());
            } else if (!ENDS.contains(tensor.getKey())) {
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
                new Cuts(shape.blockCount(), shape.grain()));
    }

    /**
     * How many sequences a shard can tell apart. Each takes {@value #STATES} running states in a
     * hybrid model, two of them to go back to; there is room for those where blocks without
     * attention need no KV.
     *
     * @param kvCells positions that its KV cache holds
     * @throws GgufException if the manifest would not pass {@link ManifestValidator}
     */
    public static int sequences(ModelManifest manifest, int kvCells) throws GgufException {
        ModelShape shape = ModelShape.of(manifest.metadata(), manifest.shortId());
        if (shape.stateBytes() == 0) {
            return Integer.MAX_VALUE;
        }
        long room = kvCells * Collections.max(shape.kvBytesPerPosition());
        return Math.clamp(room / (STATES * shape.stateBytes()), 1, Integer.MAX_VALUE);
    }

    /** Query heads of every block; 0 where they differ or are not said. */
    public static int attentionHeads(ModelManifest manifest) {
        return attentionHeads(manifest.metadata(), manifest.architecture());
    }

    private static int attentionHeads(Metadata metadata, String architecture) {
        long heads = metadata.whole(architecture + ".attention.head_count").orElse(0);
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
     * Memory that a shard takes.
     *
     * @param kvCells positions that its KV cache holds
     */
    public long memoryBytes(Span span, int kvCells) {
        return memoryBytes(span, kvCells, ShardBuffers.MAX_ROWS);
    }

    /** The same where batches have at most so many rows. */
    public long memoryBytes(Span span, int kvCells, int rows) {
        boolean tail = span.isTail(blockBytes.size());
        return shardBytes(span)
                + kvBytesPerPosition(span) * kvCells
                + buffers.bytes(tail, kvCells, rows);
    }

    /** Bytes one position takes in the F16 KV cache of a stage. */
    public long kvBytesPerPosition(Span span) {
        return sum(kvBytesPerPosition, span);
    }

    private static long sum(List<Long> values, Span span) {
        return values.subList(span.first(), span.end()).stream().mapToLong(Long::longValue).sum();
    }
}
