package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** The mutable state of one worker during planning: its assigned shards and remaining memory. */
final class WorkerAllocation {
    /** The throughput assumed for a worker that has not measured its own. */
    private static final long DEFAULT_BYTES_PER_SECOND = 4_000_000_000L;

    /** Speeds are quantized to this many steps per doubling. */
    private static final int STEPS_PER_DOUBLING = 8;

    /** The share of GPU memory available for weights; the KV cache needs the rest. */
    private static final double GPU_WEIGHTS_SHARE = 0.8;

    /** A canonical order, so that equivalent plans compare equal. */
    static final Comparator<AssignedShard> SHARD_ORDER =
            Comparator.comparing(AssignedShard::modelId).thenComparing(AssignedShard::span);

    private final PlanWorker worker;
    private final int index;
    private final long bytesPerSecond;
    private final double gpuWeightBytes;
    private final long gpuBytesPerSecond;
    private final List<PlannedShard> shards = new ArrayList<>(2);
    private long freeBytes;

    /**
     * Creates a worker with no shards.
     *
     * @param index the worker's position among all workers, sorted by id
     */
    WorkerAllocation(PlanWorker worker, int index) {
        this.worker = worker;
        this.index = index;
        this.freeBytes = memoryBytes();
        this.bytesPerSecond = quantizeSpeed(worker.bytesPerSecond());
        this.gpuWeightBytes = GPU_WEIGHTS_SHARE * worker.gpus().bytes();
        this.gpuBytesPerSecond = quantizeSpeed(worker.gpus().bytesPerSecond());
    }

    /** Quantizes a measured speed, so that measurement noise does not change the plan. */
    private static long quantizeSpeed(long measured) {
        long speed = measured > 0 ? measured : DEFAULT_BYTES_PER_SECOND;
        double doublings = Math.log((double) speed) / Math.log(2);
        double steps = Math.round(doublings * STEPS_PER_DOUBLING);
        return Math.max(1, Math.round(Math.pow(2, steps / STEPS_PER_DOUBLING)));
    }

    String id() {
        return worker.id();
    }

    int index() {
        return index;
    }

    /** True unless the worker is known to support only one stage per route. */
    boolean supportsMultiStage() {
        return mayHave(Capability.SEVERAL_STAGES);
    }

    boolean hasGpu() {
        return worker.gpus().bytes() > 0;
    }

    KvMode usualKvMode() {
        return KvMode.usualFor(worker.traits()::has);
    }

    /** False if it is known to count a table that stays on disk as memory. */
    boolean hasLazyTables() {
        return mayHave(Capability.LAZY_TABLES);
    }

    /** Returns the host and GPU memory it contributes. */
    long memoryBytes() {
        return worker.memoryBytes() + worker.gpus().bytes();
    }

    /** Memory left for shards: none at the shard limit, and negative beyond it. */
    long freeBytes() {
        int freeSlots = Limits.MAX_ASSIGNED_SHARDS - shards.size();
        return freeSlots > 0 ? freeBytes : Math.min(freeBytes, freeSlots);
    }

    boolean atShardLimit() {
        return shards.size() >= Limits.MAX_ASSIGNED_SHARDS;
    }

    /**
     * Returns its throughput in weight bytes per second: that of its GPUs if it has any, assuming
     * the weights fit there.
     */
    long bytesPerSecond() {
        return gpuWeightBytes > 0 ? gpuBytesPerSecond : bytesPerSecond;
    }

    /** Returns the time to read this many weight bytes, filling GPU memory first. */
    long readNanos(double weightBytes) {
        double onGpu = Math.min(weightBytes, gpuWeightBytes);
        double seconds = (weightBytes - onGpu) / bytesPerSecond;
        return (long) ((seconds + onGpu / gpuBytesPerSecond) * 1e9);
    }

    List<PlannedShard> shards() {
        return shards;
    }

    /** Returns its shards as placement entries, in canonical order. */
    List<AssignedShard> assignedShards() {
        List<AssignedShard> assigned = new ArrayList<>(shards.size());
        for (PlannedShard shard : shards) {
            assigned.add(shard.toAssignedShard());
        }
        assigned.sort(SHARD_ORDER);
        return assigned;
    }

    boolean isIdle() {
        return shards.isEmpty();
    }

    /** Returns its first shard of a model, or null. */
    @Nullable PlannedShard shardOf(ModelAllocation model) {
        for (PlannedShard shard : shards) {
            if (shard.model() == model) {
                return shard;
            }
        }
        return null;
    }

    int shardCount(ModelAllocation model) {
        int shardCount = 0;
        for (PlannedShard shard : shards) {
            shardCount += shard.model() == model ? 1 : 0;
        }
        return shardCount;
    }

    /** True if its llama.cpp and its release of Sahkar are new enough for the model. */
    boolean canLoad(PlanModel model) {
        boolean encoder = model.footprint().profile().encoder();
        if (encoder || model.oldestRelease().atLeast(LlamaRelease.V0_9)) {
            // A new leader knows a worker's shards before it knows its traits.
            return (encoder
                            ? worker.traits().has(Capability.ENCODERS)
                            : worker.traits().architectures().contains(model.architecture())
                                    && worker.release().atLeast(model.oldestRelease()))
                    || worker.serving().stream()
                            .anyMatch(shard -> shard.modelId().equals(model.id()));
        }
        return worker.release().atLeast(model.oldestRelease());
    }

    /**
     * True if it can load the model, has not recently failed on the span or a part of it, and has
     * the disk space.
     */
    boolean accepts(ModelAllocation model, Span span) {
        for (AssignedShard failed : worker.failed()) {
            boolean within =
                    span.first() <= failed.span().first() && failed.span().end() <= span.end();
            if (within && failed.modelId().equals(model.id())) {
                return false;
            }
        }
        return canLoad(model.spec())
                && hasDiskSpace(model, span)
                && (!model.requiresImageSupport() || supportsImages(span));
    }

    /** True unless it is known to be unable to serve the span for requests with images. */
    boolean supportsImages(Span span) {
        return span.isHead() ? encodesImages() : computesImageRows();
    }

    boolean computesImageRows() {
        return mayHave(Capability.IMAGE_ROWS);
    }

    boolean encodesImages() {
        return computesImageRows() && mayHave(Capability.IMAGE_ENCODER);
    }

    private boolean mayHave(Capability capability) {
        return !worker.reporting() || worker.traits().has(capability);
    }

    private boolean hasDiskSpace(ModelAllocation model, Span span) {
        return hasOnDisk(model.id(), span)
                || model.costs().weightBytes(span) <= freeDiskBytes(model.costs().lazyBytes(span));
    }

    /**
     * Returns the disk space left after its shards; {@code Long.MAX_VALUE} if disk is not the
     * constraint.
     */
    long freeDiskBytes() {
        return freeDiskBytes(0);
    }

    /** Loaded weights are on disk too, so a disk that holds memory and tables is no constraint. */
    private long freeDiskBytes(long newLazyBytes) {
        long disk = worker.diskBytes();
        long used = 0;
        long lazy = newLazyBytes;
        for (PlannedShard shard : shards) {
            used += shard.model().costs().weightBytes(shard.span());
            lazy += shard.model().costs().lazyBytes(shard.span());
        }
        return disk == 0 || disk >= memoryBytes() + lazy
                ? Long.MAX_VALUE
                : Math.max(0, disk - used);
    }

    /** Returns the spans of a model that are on its disk. */
    List<Span> spansOnDisk(String modelId) {
        return worker.onDisk().stream()
                .filter(held -> held.modelId().equals(modelId))
                .map(HeldShard::span)
                .toList();
    }

    boolean hasOnDisk(String modelId, Span span) {
        return worker.onDisk().contains(new HeldShard(modelId, span));
    }

    /** True if it reports serving the span, with any KV cache size. */
    boolean serves(String modelId, Span span) {
        for (AssignedShard shard : worker.serving()) {
            if (shard.modelId().equals(modelId) && shard.span().equals(span)) {
                return true;
            }
        }
        return false;
    }

    /** True if it reports serving this shard, so that no reload is needed. */
    boolean serves(PlannedShard wanted) {
        return worker.serves(wanted.toAssignedShard());
    }

    /** True if its serving state comes from its own reports rather than being assumed. */
    boolean isReporting() {
        return worker.reporting();
    }

    void add(PlannedShard shard) {
        shards.add(shard);
        freeBytes -= shard.memoryBytes();
    }

    void remove(PlannedShard shard) {
        if (shards.remove(shard)) {
            freeBytes += shard.memoryBytes();
        }
    }
}
