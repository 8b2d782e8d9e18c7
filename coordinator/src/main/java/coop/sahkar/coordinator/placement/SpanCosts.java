package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.state.ModelFootprint;
import coop.sahkar.proto.Span;

/** Estimates the memory and compute time of a model's spans, from precomputed prefix sums. */
final class SpanCosts {
    /** The fixed cost per layer, whatever its size: graph, attention and callbacks. */
    private static final long BLOCK_OVERHEAD_NANOS = 50_000;

    /**
     * The cost of an output matrix byte relative to a layer byte. The matrix is read only for
     * sampled tokens, not for prompt tokens, which take about half of the layers' time. As one
     * large matrix it is also read in about three quarters of the time (measured on one thread: 1.9
     * layers' time for 2.6 layers' bytes on a 160M model, and 1.2 to 1.4 for 1.5 on a 1.1B model).
     */
    private static final double OUTPUT_WEIGHT = 0.5 * 0.75;

    private final ModelFootprint footprint;
    private final long draftBytes;
    private final long[] prefixBytes;

    /** Creates the costs of a model without a draft model. */
    SpanCosts(ModelFootprint footprint) {
        this(footprint, 0);
    }

    /**
     * Creates the costs of a model.
     *
     * @param draftBytes the memory reserved for a draft model at each head
     */
    SpanCosts(ModelFootprint footprint, long draftBytes) {
        this.footprint = footprint;
        this.draftBytes = draftBytes;
        this.prefixBytes = new long[footprint.blockCount() + 1];
        for (int i = 0; i < footprint.blockCount(); i++) {
            prefixBytes[i + 1] = prefixBytes[i] + footprint.blockBytes().get(i);
        }
    }

    private long blockBytes(Span span) {
        return prefixBytes[span.end()] - prefixBytes[span.first()];
    }

    /** Returns the size of a shard's weights, which is what a worker must download. */
    long weightBytes(Span span) {
        boolean head = span.isHead();
        boolean tail = span.isTail(footprint.blockCount());
        return footprint.sharedBytes()
                + blockBytes(span)
                + (head ? footprint.embeddingBytes() : 0)
                + (tail && !(head && footprint.tied()) ? footprint.outputBytes() : 0);
    }

    /** Returns a shard's total memory, including the draft model for a head. */
    long memoryBytes(Span span, int kvCells) {
        boolean tail = span.isTail(footprint.blockCount());
        return weightBytes(span)
                + footprint.kvBytes(span, kvCells)
                + bufferBytes(tail, kvCells)
                + (span.isHead() ? draftBytes : 0);
    }

    /** Returns the memory of a shard's buffers: everything but weights and KV cache. */
    long bufferBytes(boolean tail, int kvCells) {
        return footprint.buffers().bytes(tail, kvCells);
    }

    /**
     * Returns a span's time per token on an otherwise idle worker, averaged over prefill and
     * decode. The embedding lookup reads one row and is ignored.
     */
    long tokenNanos(Span span, WorkerAllocation worker) {
        boolean tail = span.isTail(footprint.blockCount());
        double bytesRead = blockBytes(span) + (tail ? OUTPUT_WEIGHT * footprint.outputBytes() : 0);
        return span.length() * BLOCK_OVERHEAD_NANOS + worker.readNanos(bytesRead);
    }
}
