package coop.sahkar.coordinator.state;

import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.Span;
import java.util.List;

/**
 * The sizes of a model's parts. A head also holds the embedding, and a tail the output matrix and
 * norm. With tied embeddings, a shard that is both head and tail holds the matrix once.
 *
 * @param blockBytes the weight bytes of each layer
 * @param embeddingBytes the extra bytes of a head
 * @param outputBytes the extra bytes of a tail
 * @param tied whether the output matrix is the embedding matrix
 * @param sharedBytes the bytes that every shard needs (RoPE factors, norms)
 * @param kvBytesPerPositionPerBlock the KV cache bytes per position and layer
 * @param buffers a shard's memory apart from weights and KV cache
 */
public record ModelFootprint(
        List<Long> blockBytes,
        long embeddingBytes,
        long outputBytes,
        boolean tied,
        long sharedBytes,
        long kvBytesPerPositionPerBlock,
        ShardBuffers buffers) {
    public ModelFootprint {
        blockBytes = List.copyOf(blockBytes);
    }

    public int blockCount() {
        return blockBytes.size();
    }

    /** Weight bytes of the shard of {@code span}. */
    public long weightBytes(Span span) {
        long sum = sharedBytes + blockBytesOf(span);
        boolean head = span.isHead();
        boolean tail = span.isTail(blockCount());
        sum += head ? embeddingBytes : 0;
        sum += tail && !(head && tied) ? outputBytes : 0;
        return sum;
    }

    /**
     * Returns the weight bytes read to decode one token. The embedding is ignored, since only one
     * row is read.
     */
    public long decodeBytes(Span span) {
        return blockBytesOf(span) + (span.isTail(blockCount()) ? outputBytes : 0);
    }

    /** KV bytes of {@code positions} positions in {@code span}. */
    public long kvBytes(Span span, long positions) {
        return positions * span.length() * kvBytesPerPositionPerBlock;
    }

    /** Returns the total memory of the shard of {@code span} with this KV cache size. */
    public long memoryBytes(Span span, int kvCells) {
        return weightBytes(span)
                + kvBytes(span, kvCells)
                + buffers.bytes(span.isTail(blockCount()), kvCells);
    }

    private long blockBytesOf(Span span) {
        long sum = 0;
        for (long bytes : blockBytes.subList(span.first(), span.end())) {
            sum += bytes;
        }
        return sum;
    }
}
