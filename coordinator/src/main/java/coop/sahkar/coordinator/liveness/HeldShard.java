package coop.sahkar.coordinator.liveness;

import coop.sahkar.proto.Span;

/**
 * A shard that is complete on a worker's disk, served or not. The worker can load it and peers can
 * download it from there.
 *
 * @param modelId {@code name@digest}
 * @param span the layer range
 */
public record HeldShard(String modelId, Span span) {}
