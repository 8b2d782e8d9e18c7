package coop.sahkar.coordinator.placement;

import coop.sahkar.proto.Span;
import java.util.List;

/**
 * A worker for each of some contiguous spans; usually one complete copy of a model.
 *
 * @param stages in layer order
 * @param kvCells the size of each KV cache, in positions
 * @param cost its score by {@link StageCosts}
 */
record Chain(List<Stage> stages, int kvCells, double cost) {
    /** One worker's part. */
    record Stage(WorkerAllocation worker, Span span) {}
}
