package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.LayerBytes;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/** The mutable state of one worker during planning: its assigned shards and remaining memory. */
final class WorkerAllocation {
    /** The throughput assumed for a worker that has not measured its own. */
    private static final long DEFAULT_BYTES_PER_SECOND = 4_000_000_000L;

    /** Speeds are quantized to this many steps per doubling. */
    private static final int STEPS_PER_DOUBLING = 8;

    /** A canonical order, so that equivalent plans compare equal. */
    static final Comparator<AssignedShard> SHARD_ORDER =
            Comparator.comparing(AssignedShard::modelId).thenComparing(AssignedShard::span);

    private final PlanWorker worker;
    private final int index;
    private final long spareDiskBytes;
    private final long bytesPerSecond;

    private final long gpuBytesPerSecond;
    private final List<PlannedShard> shards = new ArrayList<>(2);
    private final Map<String, SortedSet<Span>> versions = new TreeMap<>();
    private long freeBytes;
    private @Nullable Map<String, SortedSet<Span>> stored;

    /**
     * Creates a worker with no shards.
     *
     * @param index the worker's position among all workers, sorted by id
     */
    WorkerAllocation(PlanWorker worker, int index) {
        this(worker, index, Long.MAX_VALUE);
    }

    /**
     * Creates a worker with a limit on optional downloads; see {@link PlanInput#spareDiskBytes}.
     */
    WorkerAllocation(PlanWorker worker, int index, long spareDiskBytes) {
        this.spareDiskBytes = spareDiskBytes;
        this.worker = worker;
        this.index = index;
        this.freeBytes = memoryBytes();
        this.bytesPerSecond = quantizeSpeed(worker.bytesPerSecond());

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

    long gpuBytes() {
        return worker.gpus().bytes();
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
        return gpuBytes() > 0 ? gpuBytesPerSecond : bytesPerSecond;
    }

    long cpuBytesPerSecond() {
        return bytesPerSecond;
    }

    long gpuBytesPerSecond() {
        return gpuBytesPerSecond;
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
        return mayKeep(model, span) && mayDownload(model, span);
    }

    /**
     * The same for a shard that it is already assigned, whose download waits for no absent worker.
     */
    boolean mayKeep(ModelAllocation model, Span span) {
        return canLoad(model.spec()) && accepts(model, span, shards);
    }

    /** The same for a worker that can load the model, and keeps only the shards {@code beside}. */
    boolean accepts(ModelAllocation model, Span span, List<PlannedShard> beside) {
        for (AssignedShard failed : worker.failed()) {
            boolean within =
                    span.first() <= failed.span().first() && failed.span().end() <= span.end();
            if (within && failed.modelId().equals(model.id())) {
                return false;
            }
        }
        return hasDiskSpace(model, span, beside)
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

    private boolean hasDiskSpace(ModelAllocation model, Span span, List<PlannedShard> beside) {
        return model.costs().weightBytes(span)
                        <= freeDiskBytes(model.costs().lazyBytes(span), beside)
                || hasOnDisk(model.id(), span);
    }

    /** False for a download that should wait for an absent worker to return. */
    boolean mayDownload(ModelAllocation model, Span span) {
        return switch (model.absence()) {
            case NONE -> true;
            case RECENT -> fitsBesideStored(model, span) || missingBytes(model, span) == 0;
            case BRIEF -> missingBytes(model, span) == 0;
        };
    }

    private boolean fitsBesideStored(ModelAllocation model, Span span) {
        long stored = storedSpans(model.id()).stream().mapToLong(model.costs()::weightBytes).sum();
        return stored == 0 || diskHolds(stored + model.costs().weightBytes(span));
    }

    /**
     * True if a shard that only adds speed or redundancy evicts no unloaded model from its disk.
     */
    boolean hasSpareDisk(ModelAllocation model, Span span) {
        return model.costs().weightBytes(span) <= spareDiskBytes
                || storedSpans(model.id()).contains(span);
    }

    boolean supportsPrefetch() {
        return worker.traits().has(Capability.PREFETCH);
    }

    /** True if its disk holds this many bytes of shards. */
    boolean diskHolds(long bytes) {
        return worker.diskBytes() == 0 || bytes <= worker.diskBytes();
    }

    /** Returns the bytes of a span's layers that are in none of its stored shards. */
    long missingBytes(ModelAllocation model, Span span) {
        return missingBytes(model, span, storedSpans(model.id()));
    }

    /** The same, but another version of a layer is expected to share half of its tensors. */
    double expectedDownloadBytes(ModelAllocation model, Span span) {
        return (missingBytes(model, span) + missingBytes(model, span, spansOfAllVersions(model)))
                / 2.0;
    }

    private static long missingBytes(ModelAllocation model, Span span, SortedSet<Span> stored) {
        LayerBytes layers = model.spec().footprint().blockBytes();
        long missing = layers.sum(span);
        int counted = span.first();
        for (Span held : stored) {
            int first = Math.max(counted, held.first());
            int end = Math.min(span.end(), held.end());
            if (first < end) {
                missing -= layers.sum(new Span(first, end));
                counted = end;
            }
        }
        return missing;
    }

    /**
     * Returns the disk space that other models' shards leave; {@code Long.MAX_VALUE} if disk is not
     * the constraint.
     */
    long freeDiskBytes(ModelAllocation model) {
        return freeDiskBytes(
                model.costs().lazyBytes(new Span(0, model.blockCount())),
                shards.stream().filter(shard -> shard.model() != model).toList());
    }

    /** Loaded weights are on disk too, so a disk that holds memory and tables is no constraint. */
    private long freeDiskBytes(long newLazyBytes, List<PlannedShard> beside) {
        long disk = worker.diskBytes();
        long used = 0;
        long lazy = newLazyBytes;
        for (PlannedShard shard : beside) {
            used += shard.model().costs().weightBytes(shard.span());
            lazy += shard.model().costs().lazyBytes(shard.span());
        }
        return disk == 0 || disk >= memoryBytes() + lazy
                ? Long.MAX_VALUE
                : Math.max(0, disk - used);
    }

    /** Returns the spans of a model that it serves or has on disk, in order. */
    SortedSet<Span> storedSpans(String modelId) {
        return stored().getOrDefault(modelId, Collections.emptySortedSet());
    }

    /** The same for all models with this model's name. */
    SortedSet<Span> spansOfAllVersions(ModelAllocation model) {
        return versions.computeIfAbsent(
                model.id(),
                id -> {
                    SortedSet<Span> spans = new TreeSet<>(storedSpans(id));
                    stored().forEach((other, held) -> {
                        if (other.startsWith(model.spec().name() + "@")) {
                            spans.addAll(held);
                        }
                    });
                    return spans;
                });
    }

    private Map<String, SortedSet<Span>> stored() {
        if (stored == null) {
            Map<String, SortedSet<Span>> all = new TreeMap<>();
            worker.onDisk()
                    .forEach(held ->
                            all.computeIfAbsent(held.modelId(), _ -> new TreeSet<>())
                                    .add(held.span()));
            worker.serving()
                    .forEach(shard ->
                            all.computeIfAbsent(shard.modelId(), _ -> new TreeSet<>())
                                    .add(shard.span()));
            stored = all;
        }
        return stored;
    }

    boolean hasStoredShards() {
        return !worker.onDisk().isEmpty();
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

    /** Keeps memory from new shards; a negative amount gives it back. */
    void reserve(long bytes) {
        freeBytes -= bytes;
    }

    void remove(PlannedShard shard) {
        if (shards.remove(shard)) {
            freeBytes += shard.memoryBytes();
        }
    }
}
