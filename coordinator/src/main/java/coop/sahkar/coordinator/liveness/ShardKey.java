package coop.sahkar.coordinator.liveness;

import coop.sahkar.proto.Span;

/**
 * Identifies a shard within one worker.
 *
 * @param modelId {@code name@digest}
 * @param span the layer range
 */
public record ShardKey(String modelId, Span span) {}
