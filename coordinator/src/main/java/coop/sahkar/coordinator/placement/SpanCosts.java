package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.cost.Pipeline;
import coop.sahkar.coordinator.cost.StageEstimator;
import coop.sahkar.coordinator.cost.StageTime;
import coop.sahkar.coordinator.cost.Turn;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.ModelFootprint;
import java.util.List;

/** The memory and the times of one model's spans on the pool's workers. */
final class SpanCosts {

    /** 200 Mbit/s, a home's downlink. */
    static final double DOWNLINK_BYTES_PER_SECOND = 25_000_000;

    /** Prompt rows need no output matrix, and take about half of a busy stage's time. */
    private static final double DECODE_TIME_SHARE = 0.5;

    private final PlanModel model;
    private final ModelFootprint footprint;
    private final List<KvMode> modes;
    private final StageEstimator estimator;

    /** Creates the costs for the KV modes that the pool's workers use by default. */
    SpanCosts(PlanModel model, List<KvMode> modes) {
        this.model = model;
        this.footprint = model.footprint();
        this.modes = modes;
        this.estimator = new StageEstimator(footprint, model.experts());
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
            bytes = Math.max(bytes, footprint.memoryBytes(span, kvCells, mode));
        }
        return bytes + model.draftBytes(span);
    }

    /** Returns the memory that a shard takes on this worker, including a head's draft model. */
    long memoryBytes(Span span, int kvCells, WorkerAllocation worker) {
        return worker.spec().memoryFor(footprint, span, kvCells) + model.draftBytes(span);
    }

    /** Returns the model's typical turn; until that is known, a token at half the context. */
    Turn turn(int kvCells) {
        Turn typical = model.workload().turn();
        return typical != null
                ? typical
                : Turn.tokenAt(Math.min(kvCells, model.sessionPositions()) / 2);
    }

    /** Returns a span's times in the typical turn, on an otherwise idle worker. */
    StageTime time(Span span, int kvCells, WorkerAllocation worker) {
        return time(span, kvCells, worker, 0, turn(kvCells));
    }

    /** Returns a span's times beside {@code otherBytes} of other models' shards. */
    StageTime time(Span span, int kvCells, WorkerAllocation worker, long otherBytes, Turn turn) {
        StageTime estimate = estimator.time(span, kvCells, worker.hardware(), otherBytes, turn);
        return worker.spec().correction(model.id()).apply(estimate);
    }

    /** Returns a span's mean time over prompt rows and tokens, which limits throughput. */
    double busyNanos(Span span, StageTime time) {
        return time.tokenAttention() + time.token() * work(span, DECODE_TIME_SHARE) / work(span, 1);
    }

    /** Returns a span's share of the model's work. */
    double workShare(Span span) {
        return work(span, DECODE_TIME_SHARE) / work(model.layers(), DECODE_TIME_SHARE);
    }

    private double work(Span span, double decodeShare) {
        long output = span.isTail(footprint.blockCount()) ? footprint.outputBytes() : 0;
        double layers = footprint.blockBytes().sum(span) * model.experts().activeShare();
        return Math.max(1, layers + decodeShare * StageEstimator.OUTPUT_WEIGHT * output);
    }

    /** Returns the time that a token takes from one stage to the next, given the link's latency. */
    double hopNanos(long latencyMicros) {
        return Pipeline.hopNanos(latencyMicros, footprint.buffers().width(), model.isDrafted());
    }
}
