package coop.sahkar.worker.agent.host;

import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.ModelFootprint;

/**
 * The memory that a shard gets.
 *
 * @param footprint the model's sizes
 * @param kvCells the size of the shard's KV cache
 */
record ShardSize(ModelFootprint footprint, Span span, int kvCells, KvMode kvMode) {
    /** llama.cpp pads a KV cache to a multiple of this. */
    private static final int KV_CELL_STEP = 256;

    /** A shard takes more memory than planned rather than a smaller KV cache than this. */
    static final int MIN_KV_CELLS = 4096;

    long memoryBytes() {
        return footprint.memoryBytes(span, kvCells, kvMode);
    }

    /**
     * Applies the sizes that a load test has measured. The planner has given the worker's other
     * memory to other shards, so the KV cache shrinks until the shard takes no more than planned.
     */
    ShardSize measured(ModelFootprint measured) {
        long plannedBytes = memoryBytes();
        ShardSize size = new ShardSize(measured, span, kvCells, kvMode);
        while (size.memoryBytes() > plannedBytes
                && size.kvCells - KV_CELL_STEP >= MIN_KV_CELLS
                && measured.profile().kvBytesPerPosition().max() > 0) {
            size = new ShardSize(measured, span, size.kvCells - KV_CELL_STEP, kvMode);
        }
        return size;
    }
}
