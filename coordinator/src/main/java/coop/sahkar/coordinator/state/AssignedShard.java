package coop.sahkar.coordinator.state;

import coop.sahkar.proto.Span;

/**
 * A shard that a worker is assigned to serve.
 *
 * @param modelId {@code name@digest}
 * @param span the layer range
 * @param kvCells the KV cache size in positions
 */
public record AssignedShard(String modelId, Span span, int kvCells) {
    public AssignedShard withKvCells(int cells) {
        return cells == kvCells ? this : new AssignedShard(modelId, span, cells);
    }
}
