package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.routing.Coverage;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Supplier;

/** The mutable state of one model during planning: which workers are assigned which spans. */
final class ModelAllocation {
    private static final int UNKNOWN = -1;

    private final PlanModel spec;
    private final SpanCosts costs;
    private final boolean[] served;

    /** By layer, whether a live worker has its weights, loaded or on disk. */
    private final boolean[] stored;

    private final List<PlannedShard> shards = new ArrayList<>();
    private List<PlannedShard> initialShards = List.of();
    private final List<PlannedShard> leavingShards = new ArrayList<>();
    private final SortedMap<Span, Integer> replicaCounts = new TreeMap<>();

    /** The cached result of {@code kvCells()}; {@link #UNKNOWN} if it must be recomputed. */
    private int kvCells = UNKNOWN;

    private boolean requiresImageSupport;
    private boolean requiresFastCache;

    ModelAllocation(PlanModel spec, List<KvMode> modes) {
        this.spec = spec;
        this.costs = new SpanCosts(spec.footprint(), spec.draftBytes(), modes);
        this.served = new boolean[blockCount()];
        this.stored = new boolean[blockCount()];
    }

    String id() {
        return spec.id();
    }

    PlanModel spec() {
        return spec;
    }

    /** Restricts the model to workers that can serve requests with images. */
    void requireImageSupport() {
        requiresImageSupport = true;
    }

    boolean requiresImageSupport() {
        return requiresImageSupport;
    }

    /** True if the model has a projector and a chain, but no chain for requests with images. */
    boolean lacksImageChain() {
        if (!spec.footprint().profile().projector().isPresent() || !isCovered()) {
            return false;
        }
        TreeSet<Span> capable = new TreeSet<>();
        shards.stream()
                .filter(shard -> shard.worker().supportsImages(shard.span()))
                .forEach(shard -> capable.add(shard.span()));
        return Chains.minStages(blockCount(), capable) == 0;
    }

    SpanCosts costs() {
        return costs;
    }

    int blockCount() {
        return spec.footprint().blockCount();
    }

    List<PlannedShard> shards() {
        return shards;
    }

    /** Records the current shards as the baseline: the active placement on live workers. */
    void markInitial() {
        initialShards = List.copyOf(shards);
    }

    /** Returns the shards that were assigned when planning began. */
    List<PlannedShard> initialShards() {
        return initialShards;
    }

    /** True if shards were only added since planning began. */
    boolean keepsInitialShards() {
        return shards.size() >= initialShards.size()
                && shards.subList(0, initialShards.size()).equals(initialShards);
    }

    /** Records a shard that a leaving worker still serves. */
    void addLeaving(PlannedShard shard) {
        leavingShards.add(shard);
    }

    /** Returns the shards served by leaving workers, which may keep them for a while. */
    List<PlannedShard> leavingShards() {
        return leavingShards;
    }

    /** Lets leaving workers drop their shards immediately. */
    void releaseLeaving() {
        leavingShards.clear();
    }

    /** True if the worker was assigned exactly this shard when planning began. */
    boolean wasAssigned(WorkerAllocation worker, Span span, int kvCells) {
        return initialShards.stream()
                .anyMatch(shard ->
                        shard.worker() == worker
                                && shard.span().equals(span)
                                && shard.kvCells() == kvCells);
    }

    /** Records that a worker serves these layers, so that others can download them from it. */
    void markServed(Span span) {
        Arrays.fill(served, span.first(), Math.min(span.end(), blockCount()), true);
        markStored(span);
    }

    /**
     * Records that these layers are on a worker's disk, so that it can load them and others can
     * download them.
     */
    void markStored(Span span) {
        Arrays.fill(
                stored,
                Math.min(span.first(), blockCount()),
                Math.min(span.end(), blockCount()),
                true);
    }

    /** True if the span's weights are available from a source or a worker. */
    boolean isObtainable(Span span) {
        return spec.hasSource() || allSet(stored, span);
    }

    /** True if the shard's weights remain available after its worker unloads it. */
    boolean staysObtainable(PlannedShard shard) {
        return spec.hasSource() || shard.worker().hasOnDisk(id(), shard.span());
    }

    /** True if every layer of the span is currently served. */
    boolean isServed(Span span) {
        return allSet(served, span);
    }

    private static boolean allSet(boolean[] blocks, Span span) {
        for (int block = span.first(); block < span.end(); block++) {
            if (!blocks[block]) {
                return false;
            }
        }
        return true;
    }

    /** Returns the layers whose weights are not available anywhere. */
    List<Span> unobtainableSpans() {
        List<Span> available = new ArrayList<>();
        for (int block = 0; block < blockCount(); block++) {
            if (spec.hasSource() || stored[block]) {
                available.add(new Span(block, block + 1));
            }
        }
        return Coverage.missing(blockCount(), available);
    }

    /** True if the span can be assigned to a worker as its only shard of this model. */
    boolean canAssign(WorkerAllocation worker, Span span, int kvCells) {
        return worker.shardOf(this) == null
                && costs.memoryBytes(span, kvCells, worker) <= worker.freeBytes()
                && worker.accepts(this, span)
                && isObtainable(span)
                && permitsCache(worker, span, kvCells);
    }

    /** An 8-bit KV cache on a CPU is permitted only while the model has no chain without one. */
    boolean permitsCache(WorkerAllocation worker, Span span, int kvCells) {
        if (!costs.quantizesOnCpu(span, kvCells, worker)) {
            return true;
        }
        TreeSet<Span> fast = new TreeSet<>();
        shards.stream()
                .filter(shard ->
                        !costs.quantizesOnCpu(shard.span(), shard.kvCells(), shard.worker()))
                .forEach(shard -> fast.add(shard.span()));
        return !requiresFastCache && Chains.minStages(blockCount(), fast) == 0;
    }

    /** Runs a search in which no 8-bit KV cache on a CPU is permitted. */
    <T> T withFastCache(Supplier<T> search) {
        requiresFastCache = true;
        try {
            return search.get();
        } finally {
            requiresFastCache = false;
        }
    }

    /**
     * True if the span can be assigned in addition to the worker's other shards of this model. If a
     * worker can appear only once in a route, those shards must have replicas elsewhere.
     */
    boolean canAssignAdditional(
            WorkerAllocation worker, Span span, int kvCells, boolean multiStage) {
        for (PlannedShard existing : worker.shards()) {
            boolean disjoint =
                    existing.span().end() <= span.first() || span.end() <= existing.span().first();
            if (existing.model() == this
                    && !(disjoint && (multiStage || replicaCount(existing.span()) > 1))) {
                return false;
            }
        }
        return costs.memoryBytes(span, kvCells, worker) <= worker.freeBytes()
                && worker.accepts(this, span)
                && isObtainable(span);
    }

    PlannedShard assign(WorkerAllocation worker, Span span, int kvCells) {
        PlannedShard shard = new PlannedShard(worker, this, span, kvCells);
        add(shard);
        return shard;
    }

    void add(PlannedShard shard) {
        boolean isReplica = replicaCounts.containsKey(shard.span()) && shard.kvCells() <= kvCells;
        kvCells = isReplica ? kvCells : UNKNOWN;
        shards.add(shard);
        replicaCounts.merge(shard.span(), 1, Integer::sum);
        shard.worker().add(shard);
    }

    void remove(PlannedShard shard) {
        shards.remove(shard);
        kvCells = shard.kvCells() < kvCells ? kvCells : UNKNOWN;
        replicaCounts.computeIfPresent(shard.span(), (_, count) -> count == 1 ? null : count - 1);
        shard.worker().remove(shard);
    }

    /** Removes and returns all shards; {@link #add} restores one. */
    List<PlannedShard> clear() {
        List<PlannedShard> all = List.copyOf(shards);
        all.forEach(this::remove);
        return all;
    }

    /** True if the assigned spans form a complete chain. */
    boolean isCovered() {
        return stages() > 0;
    }

    /** Returns the number of stages of the shortest chain; 0 if there is none. */
    int stages() {
        return Chains.minStages(blockCount(), replicaCounts.keySet());
    }

    /** Returns the distinct assigned spans, in order. */
    Set<Span> spans() {
        return replicaCounts.keySet();
    }

    /** Returns the number of workers assigned exactly this span. */
    int replicaCount(Span span) {
        return replicaCounts.getOrDefault(span, 0);
    }

    /**
     * Returns the KV positions available to sessions: the smallest cache of the chain with the
     * largest caches, or 0 without shards. Replicas may have fewer.
     */
    int kvCells() {
        if (kvCells == UNKNOWN) {
            kvCells = computeKvCells();
        }
        return kvCells;
    }

    private int computeKvCells() {
        SortedMap<Span, Integer> cellsBySpan = new TreeMap<>();
        shards.forEach(shard -> cellsBySpan.merge(shard.span(), shard.kvCells(), Math::max));
        int chainCells = Chains.maxKvCells(blockCount(), cellsBySpan);
        return chainCells > 0
                ? chainCells
                : cellsBySpan.values().stream().min(Integer::compare).orElse(0);
    }

    /** True if an on-demand model is about to be loaded without a download. */
    boolean startsFromDisk() {
        return spec.onDemand()
                && !isServed(new Span(0, blockCount()))
                && Chains.minStages(
                                blockCount(),
                                shards.stream()
                                        .filter(shard ->
                                                shard.worker().hasOnDisk(id(), shard.span()))
                                        .map(PlannedShard::span)
                                        .toList())
                        > 0;
    }
}
