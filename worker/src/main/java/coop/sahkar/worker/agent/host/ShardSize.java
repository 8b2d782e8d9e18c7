package coop.sahkar.worker.agent.host;

import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.ModelFootprint;
import java.util.Optional;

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
        return within(measured, kvMode);
    }

    /** Names the settings that {@link #safer} changes. */
    String settings() {
        String cache = kvMode == KvMode.Q8 ? "an 8-bit cache" : "an F16 cache";
        return cache
                + (kvMode == KvMode.LEGACY ? " without flash attention" : "")
                + (footprint.hasMtp(span) ? " and multi-token prediction" : "");
    }

    /**
     * Returns the settings to try after a crash: first without an 8-bit cache and multi-token
     * prediction, then without flash attention.
     */
    Optional<ShardSize> safer() {
        if (kvMode == KvMode.Q8 || footprint.hasMtp(span)) {
            return Optional.of(within(footprint.withoutMtp(), KvMode.F16));
        }
        return kvMode == KvMode.F16
                ? Optional.of(within(footprint, KvMode.LEGACY))
                : Optional.empty();
    }

    private ShardSize within(ModelFootprint model, KvMode mode) {
        ShardSize size = new ShardSize(model, span, kvCells, mode);
        while (size.memoryBytes() > memoryBytes()
                && size.kvCells - KV_CELL_STEP >= MIN_KV_CELLS
                && model.profile().kvBytesPerPosition().max() > 0) {
            size = new ShardSize(model, span, size.kvCells - KV_CELL_STEP, mode);
        }
        return size;
    }
}
