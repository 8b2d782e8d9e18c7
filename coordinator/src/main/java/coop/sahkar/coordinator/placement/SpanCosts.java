package coop.sahkar.coordinator.placement;

import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.ModelFootprint;
import java.util.List;

/** Estimates the memory and compute time of a model's spans. */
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
    private final List<KvMode> modes;

    /** Creates the costs of a model without a draft model, on workers without flash attention. */
    SpanCosts(ModelFootprint footprint) {
        this(footprint, 0, List.of(KvMode.LEGACY));
    }

    /**
     * Creates the costs of a model.
     *
     * @param draftBytes the memory reserved for a draft model at each head
     * @param modes the modes that the pool's workers use by default; not empty
     */
    SpanCosts(ModelFootprint footprint, long draftBytes, List<KvMode> modes) {
        this.footprint = footprint;
        this.draftBytes = draftBytes;
        this.modes = modes;
    }

    /** Returns the size of a shard's weights, which is what a worker must download. */
    long weightBytes(Span span) {
        return footprint.weightBytes(span);
    }

    /** Returns the part of a shard's weights that llama.cpp reads from disk. */
    long lazyBytes(Span span) {
        return footprint.lazyBytes(span);
    }

    /** Returns a shard's memory in the pool's costliest mode, including a head's draft model. */
    long memoryBytes(Span span, int kvCells) {
        long bytes = 0;
        for (KvMode mode : modes) {
            bytes = Math.max(bytes, memoryBytes(span, kvCells, mode));
        }
        return bytes;
    }

    /** Returns the memory that a shard takes on this worker, including a head's draft model. */
    long memoryBytes(Span span, int kvCells, WorkerAllocation worker) {
        KvMode mode = footprint.modeFor(span, kvCells, worker.memoryBytes(), worker.usualKvMode());
        return memoryBytes(span, kvCells, mode) + (worker.hasLazyTables() ? 0 : lazyBytes(span));
    }

    /** True if the shard would have an 8-bit KV cache on a CPU, where attention is then slow. */
    boolean quantizesOnCpu(Span span, int kvCells, WorkerAllocation worker) {
        KvMode usual = worker.usualKvMode();
        return !worker.hasGpu()
                && footprint.modeFor(span, kvCells, worker.memoryBytes(), usual) != usual;
    }

    private long memoryBytes(Span span, int kvCells, KvMode mode) {
        return footprint.memoryBytes(span, kvCells, mode) + (span.isHead() ? draftBytes : 0);
    }

    /**
     * Returns a span's time per token on an otherwise idle worker, averaged over prefill and
     * decode. The embedding lookup reads one row and is ignored.
     */
    long tokenNanos(Span span, WorkerAllocation worker) {
        boolean tail = span.isTail(footprint.blockCount());
        double bytesRead =
                footprint.blockBytes().sum(span)
                        + (tail ? OUTPUT_WEIGHT * footprint.outputBytes() : 0);
        return span.length() * BLOCK_OVERHEAD_NANOS + worker.readNanos(bytesRead);
    }
}
