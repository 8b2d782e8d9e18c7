package coop.sahkar.coordinator.cost;

import coop.sahkar.coordinator.state.Experts;
import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.proto.memory.WindowProfile;

/**
 * Estimates the times of a model's spans from a worker's {@link Hardware}.
 *
 * <p>Decoding is bound by memory bandwidth, so a span's time is that of reading its dense weights,
 * its active experts and its KV cache. Like the worker, the estimate fills a GPU with dense weights
 * and caches first, and with experts last.
 */
public record StageEstimator(ModelFootprint footprint, Experts experts) {

    /** The output matrix takes this share of the time of as many layer bytes (160M and 1.1B). */
    public static final double OUTPUT_WEIGHT = 0.75;

    /** The fixed cost per layer, whatever its size: graph, attention and callbacks. */
    private static final double BLOCK_OVERHEAD_NANOS = 50_000;

    /** On a CPU, attention is bound by arithmetic, and takes this many reads of the cache. */
    private static final double CPU_ATTENTION_FACTOR = 2;

    /**
     * An 8-bit cache slows a token's attention on a CPU by this factor, and a prompt's too little
     * to count.
     */
    private static final double CPU_Q8_FACTOR = 1.5;

    /** A prompt row costs this many times less than a token; CPU attention gains nothing. */
    private static final double CPU_PREFILL_SPEEDUP = 4;

    private static final double GPU_PREFILL_SPEEDUP = 25;
    private static final int GPU_BATCH_ROWS = 512;

    /**
     * Returns a span's times. The embedding lookup reads one row and is ignored.
     *
     * @param otherBytes the memory of other models' shards, which compete for the worker's GPU
     */
    public StageTime time(Span span, int kvCells, Hardware worker, long otherBytes, Turn turn) {
        KvMode mode = footprint.modeFor(span, kvCells, worker.lentBytes(), worker.usualMode());
        double expertBytes = footprint.blockBytes().sum(span) * experts.weightShare();
        double denseBytes = footprint.blockBytes().sum(span) - expertBytes;
        double outputBytes = span.isTail(footprint.blockCount()) ? footprint.outputBytes() : 0;
        double denseOnGpu = 0;
        double expertsOnGpu = 0;
        if (worker.gpuBytes() > 0) {
            double first = denseBytes + outputBytes + footprint.cacheBytes(span, kvCells, mode);
            double all = first + expertBytes;
            double share = worker.gpuBytes() * all / (all + otherBytes);
            double room =
                    Math.max((double) worker.gpuBytes() - otherBytes, share)
                            - footprint.computeBytes(span, kvCells, footprint.batchRows());
            denseOnGpu = Math.clamp(room / Math.max(1, first), 0, 1);
            expertsOnGpu = Math.clamp((room - first) / Math.max(1, expertBytes), 0, 1);
        }
        double gpu = 1e9 / worker.gpuBytesPerSecond();
        double cpu = 1e9 / worker.cpuBytesPerSecond();
        double activeBytes = expertBytes * experts.usedShare();
        double onGpu = gpu * (denseBytes * denseOnGpu + activeBytes * expertsOnGpu);
        double onCpu = cpu * (denseBytes * (1 - denseOnGpu) + activeBytes * (1 - expertsOnGpu));
        double layers = span.length() * BLOCK_OVERHEAD_NANOS + onGpu + onCpu;
        double reads = CPU_ATTENTION_FACTOR * (mode == worker.usualMode() ? 1 : CPU_Q8_FACTOR);
        double gpuByte = gpu * denseOnGpu;
        double cpuByte = cpu * (1 - denseOnGpu);
        return new StageTime(
                layers + OUTPUT_WEIGHT * outputBytes * (gpuByte + cpuByte),
                kvBytes(span, turn.responseDepth()) * (gpuByte + reads * cpuByte),
                layers,
                onGpu / GPU_PREFILL_SPEEDUP + onCpu / CPU_PREFILL_SPEEDUP,
                kvBytes(span, turn.promptDepth())
                        * (gpuByte / GPU_PREFILL_SPEEDUP + CPU_ATTENTION_FACTOR * cpuByte),
                worker.gpuBytes() > 0 ? GPU_BATCH_ROWS : footprint.batchRows());
    }

    /** Returns the times of a CPU that takes this long for a token. */
    public static StageTime ofToken(double nanos) {
        return new StageTime(nanos, 0, 0, nanos / CPU_PREFILL_SPEEDUP, 0, ShardBuffers.MAX_ROWS);
    }

    /** Returns the bytes of F16 cache that a token at this depth attends to. */
    private double kvBytes(Span span, int depth) {
        WindowProfile window = footprint.profile().window();
        int outside = window.positions() == 0 ? 0 : Math.max(0, depth - window.positions());
        return (double) footprint.profile().kvBytesPerPosition().sum(span) * depth
                - (outside == 0 ? 0 : window.bytesPerPosition().sum(span) * outside);
    }
}
