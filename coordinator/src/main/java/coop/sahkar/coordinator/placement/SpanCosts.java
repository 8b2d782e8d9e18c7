package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.state.Experts;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.proto.memory.WindowProfile;
import java.util.List;

/**
 * The cost model: the memory and the time of a model's spans, and of the hops between them.
 *
 * <p>Decoding is bound by memory bandwidth, so a span's time is that of reading its dense weights,
 * its active experts and its KV cache. Like the worker, the model fills a GPU with dense weights
 * and caches first, and with experts last.
 */
final class SpanCosts {
    /** The fixed cost per layer, whatever its size: graph, attention and callbacks. */
    private static final long BLOCK_OVERHEAD_NANOS = 50_000;

    /**
     * The output matrix is read in three quarters of the time of as many layer bytes (measured on
     * one thread, with a 160M and a 1.1B model).
     */
    private static final double OUTPUT_WEIGHT = 0.75;

    /** Prompt rows need no output matrix, and take about half of a busy stage's time. */
    private static final double DECODE_TIME_SHARE = 0.5;

    /**
     * On a CPU, attention is bound by arithmetic, and takes this many times a read of the cache.
     */
    private static final double CPU_ATTENTION_FACTOR = 2;

    /**
     * llama.cpp's tiled CPU attention needs F16: an 8-bit cache makes it this many times slower.
     */
    private static final double CPU_Q8_FACTOR = 4;

    /**
     * A prompt row costs this many times less than a decoded token; CPU attention gains nothing.
     */
    private static final double CPU_PREFILL_SPEEDUP = 4;

    private static final double GPU_PREFILL_SPEEDUP = 25;

    /** Serialization and the wait for a batch. */
    private static final long HOP_NANOS = 500_000;

    /** A link with less latency counts as local, so that scheduling noise moves no shard. */
    private static final long LOCAL_MICROS = 5_000;

    /** 20 Mbit/s, a home's uplink, assumed for every link that is not local. */
    private static final double UPLINK_BYTES_PER_SECOND = 2_500_000;

    /** 200 Mbit/s, a home's downlink. */
    static final double DOWNLINK_BYTES_PER_SECOND = 25_000_000;

    /** Hidden states travel as Q8_0. */
    private static final double BYTES_PER_VALUE = 34.0 / 32;

    private final ModelFootprint footprint;
    private final long draftBytes;
    private final List<KvMode> modes;
    private final Experts experts;
    private final int sessionPositions;

    /** Creates the costs of a model without a draft model, on workers without flash attention. */
    SpanCosts(ModelFootprint footprint) {
        this(footprint, 0, List.of(KvMode.LEGACY), Experts.NONE, Integer.MAX_VALUE);
    }

    /**
     * Creates the costs of a model.
     *
     * @param modes the modes that the pool's workers use by default; not empty
     */
    SpanCosts(PlanModel model, List<KvMode> modes) {
        this(
                model.footprint(),
                model.draftBytes(),
                modes,
                model.experts(),
                model.sessionPositions());
    }

    private SpanCosts(
            ModelFootprint footprint,
            long draftBytes,
            List<KvMode> modes,
            Experts experts,
            int sessionPositions) {
        this.footprint = footprint;
        this.draftBytes = draftBytes;
        this.modes = modes;
        this.experts = experts;
        this.sessionPositions = sessionPositions;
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
        return memoryBytes(span, kvCells, mode(span, kvCells, worker))
                + (worker.hasLazyTables() ? 0 : lazyBytes(span));
    }

    private KvMode mode(Span span, int kvCells, WorkerAllocation worker) {
        return footprint.modeFor(span, kvCells, worker.memoryBytes(), worker.usualKvMode());
    }

    private long memoryBytes(Span span, int kvCells, KvMode mode) {
        return footprint.memoryBytes(span, kvCells, mode) + (span.isHead() ? draftBytes : 0);
    }

    /** The nanoseconds that one token spends in a span, by what it reads where. */
    record TokenTime(
            double fixed, double gpu, double cpuWeights, double cpuAttention, double output) {
        /** The time of a decoded token. */
        double decode() {
            return fixed + gpu + cpuWeights + cpuAttention + output;
        }

        /** The mean over prompt rows and decoded tokens, which limits throughput. */
        double busy() {
            return decode() - (1 - DECODE_TIME_SHARE) * output;
        }

        /** The time of a prompt row. */
        double prefill() {
            return gpu / GPU_PREFILL_SPEEDUP + cpuWeights / CPU_PREFILL_SPEEDUP + cpuAttention;
        }
    }

    /** Returns a span's time on an otherwise idle worker, in a chat that fills half its context. */
    TokenTime time(Span span, int kvCells, WorkerAllocation worker) {
        return time(span, kvCells, worker, 0, typicalDepth(kvCells));
    }

    /** Returns half the context of a chain with this KV cache. */
    int typicalDepth(int kvCells) {
        return Math.min(kvCells, sessionPositions) / 2;
    }

    /**
     * Returns a span's time per token. The embedding lookup reads one row and is ignored.
     *
     * @param otherBytes the memory of other models' shards, which compete for the worker's GPU
     * @param depth the positions that the token attends to
     */
    TokenTime time(Span span, int kvCells, WorkerAllocation worker, long otherBytes, int depth) {
        KvMode mode = mode(span, kvCells, worker);
        double expertBytes = footprint.blockBytes().sum(span) * experts.weightShare();
        double denseBytes = footprint.blockBytes().sum(span) - expertBytes;
        double outputBytes = span.isTail(footprint.blockCount()) ? footprint.outputBytes() : 0;
        double denseOnGpu = 0;
        double expertsOnGpu = 0;
        if (worker.gpuBytes() > 0) {
            double first = denseBytes + outputBytes + footprint.cacheBytes(span, kvCells, mode);
            double all = first + expertBytes;
            double room =
                    Math.max(
                                    (double) worker.gpuBytes() - otherBytes,
                                    worker.gpuBytes() * all / (all + otherBytes))
                            - footprint.computeBytes(span, kvCells, footprint.batchRows());
            denseOnGpu = Math.clamp(room / Math.max(1, first), 0, 1);
            expertsOnGpu = Math.clamp((room - first) / Math.max(1, expertBytes), 0, 1);
        }
        double gpu = 1e9 / worker.gpuBytesPerSecond();
        double cpu = 1e9 / worker.cpuBytesPerSecond();
        double activeBytes = expertBytes * experts.usedShare();
        double kvBytes = kvBytes(span, depth);
        double attention =
                CPU_ATTENTION_FACTOR * (mode == worker.usualKvMode() ? 1 : CPU_Q8_FACTOR);
        return new TokenTime(
                (double) span.length() * BLOCK_OVERHEAD_NANOS,
                gpu * ((denseBytes + kvBytes) * denseOnGpu + activeBytes * expertsOnGpu),
                cpu * (denseBytes * (1 - denseOnGpu) + activeBytes * (1 - expertsOnGpu)),
                cpu * kvBytes * (1 - denseOnGpu) * attention,
                OUTPUT_WEIGHT * outputBytes * (gpu * denseOnGpu + cpu * (1 - denseOnGpu)));
    }

    /** Returns the bytes of F16 cache that a token at this depth attends to. */
    private double kvBytes(Span span, int depth) {
        WindowProfile window = footprint.profile().window();
        long outsideWindow =
                window.positions() == 0
                        ? 0
                        : window.bytesPerPosition().sum(span)
                                * Math.max(0, depth - window.positions());
        return (double) footprint.profile().kvBytesPerPosition().sum(span) * depth - outsideWindow;
    }

    /** Returns a span's share of the model's work. */
    double workShare(Span span) {
        return work(span) / Math.max(1, work(new Span(0, footprint.blockCount())));
    }

    private double work(Span span) {
        long output = span.isTail(footprint.blockCount()) ? footprint.outputBytes() : 0;
        return footprint.blockBytes().sum(span) * experts.activeShare()
                + DECODE_TIME_SHARE * OUTPUT_WEIGHT * output;
    }

    /** Returns the time that a token takes from one stage to the next, given the link's latency. */
    double hopNanos(long latencyMicros) {
        return HOP_NANOS
                + (latencyMicros < LOCAL_MICROS ? 0 : 1e3 * latencyMicros)
                + uploadNanos(latencyMicros);
    }

    /** Returns the time for which one row occupies a link with this latency. */
    double uploadNanos(long latencyMicros) {
        return latencyMicros < LOCAL_MICROS
                ? 0
                : 1e9 * BYTES_PER_VALUE * footprint.buffers().width() / UPLINK_BYTES_PER_SECOND;
    }
}
