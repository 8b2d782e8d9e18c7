package coop.sahkar.coordinator.placement;

import coop.sahkar.proto.Span;
import java.util.List;
import java.util.stream.IntStream;

/**
 * One complete copy of a model: the worker for each span, in layer order.
 *
 * @param workers the worker of each stage
 * @param spans contiguous spans that cover the model
 * @param kvCells the size of each KV cache, in positions
 */
record Chain(List<WorkerAllocation> workers, List<Span> spans, int kvCells) {

    /** Returns the slowest stage's time per token. */
    long slowestNanos(ModelAllocation model) {
        long slowest = 0;
        for (int i = 0; i < workers.size(); i++) {
            long nanos = model.costs().tokenNanos(spans.get(i), workers.get(i));
            slowest = Math.max(slowest, nanos);
        }
        return slowest;
    }

    void assignTo(ModelAllocation model) {
        for (int i = 0; i < workers.size(); i++) {
            model.assign(workers.get(i), spans.get(i), kvCells);
        }
    }

    boolean quantizesOnCpu(ModelAllocation model) {
        return IntStream.range(0, spans.size())
                .anyMatch(i -> model.costs().quantizesOnCpu(spans.get(i), kvCells, workers.get(i)));
    }
}
