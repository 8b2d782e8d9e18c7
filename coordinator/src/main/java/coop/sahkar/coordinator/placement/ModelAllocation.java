package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.routing.Coverage;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;

/** The mutable state of one model during planning: which workers are assigned which spans. */
final class ModelAllocation {

    /** How the model gets from its active shards to its next chain. */
    enum Transition {
        /** The old shards serve until the new ones do. */
        HANDOVER,
        /** The shards stay as they are, and wait for downloads, an absent worker or memory. */
        POSTPONED,
        /** The new shards replace the old ones at once, because memory does not hold both. */
        RELOAD
    }

    private final PlanModel spec;
    private final SpanCosts costs;
    private final PlanConstraints constraints;
    private final boolean[] served;

    /** By layer, whether a live worker has its weights, loaded or on disk. */
    private final boolean[] stored;

    private final List<PlannedShard> shards = new ArrayList<>();
    private List<PlannedShard> initialShards = List.of();
    private Map<Integer, List<PlannedShard>> initialShardsByWorker = Map.of();
    private final List<PlannedShard> leavingShards = new ArrayList<>();
    private final SortedMap<Span, Integer> replicaCounts = new TreeMap<>();

    private int primaryCells;

    private PlanModel.Absence absence;
    private long missingBytes;
    private List<PlannedShard> primary = List.of();
    private Transition transition = Transition.HANDOVER;

    ModelAllocation(PlanModel spec, List<KvMode> modes) {
        this(spec, modes, PlanConstraints.NONE);
    }

    ModelAllocation(PlanModel spec, List<KvMode> modes, PlanConstraints constraints) {
        this.spec = spec;
        this.constraints = constraints;
        this.absence = spec.absence();
        this.costs = new SpanCosts(spec, modes);
        this.served = new boolean[blockCount()];
        this.stored = new boolean[blockCount()];
    }

    String id() {
        return spec.id();
    }

    PlanModel spec() {
        return spec;
    }

    boolean requiresImageSupport() {
        return constraints.imageModels().contains(id());
    }

    boolean mayReload() {
        return !constraints.blockedReloads().contains(id());
    }

    long memoryLimit(WorkerAllocation worker) {
        return constraints.memoryLimit(id(), worker.id());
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

    /** Returns the chain that a single chat uses, in layer order; empty if there is none. */
    List<PlannedShard> primary() {
        return primary;
    }

    void setPrimary(List<PlannedShard> chain) {
        primary = List.copyOf(chain);
        primaryCells = chain.stream().mapToInt(PlannedShard::kvCells).min().orElse(0);
    }

    Transition transition() {
        return transition;
    }

    void setTransition(Transition next) {
        transition = next;
    }

    /** Returns the largest KV cache of a chain that serves now, without leaving workers; or 0. */
    int servedCells() {
        SortedMap<Span, Integer> cells = new TreeMap<>();
        initialShards.stream()
                .filter(PlannedShard::isServing)
                .forEach(shard -> cells.merge(shard.span(), shard.kvCells(), Math::max));
        return Chains.maxKvCells(blockCount(), cells);
    }

    PlanModel.Absence absence() {
        return absence;
    }

    void setAbsence(PlanModel.Absence assumed) {
        absence = assumed;
    }

    /** Returns the memory that its wanted context lacks; 0 if it has that, or is getting it. */
    long missingBytes() {
        return missingBytes;
    }

    void setMissingBytes(long bytes) {
        missingBytes = bytes;
    }

    /** Returns the shards that lie on no complete chain. */
    List<PlannedShard> orphans() {
        boolean[] fromHead = new boolean[blockCount() + 1];
        boolean[] toTail = new boolean[blockCount() + 1];
        fromHead[0] = true;
        toTail[blockCount()] = true;
        List<Span> spans = List.copyOf(spans());
        spans.forEach(span -> fromHead[span.end()] |= fromHead[span.first()]);
        spans.reversed().forEach(span -> toTail[span.first()] |= toTail[span.end()]);
        return shards.stream()
                .filter(shard -> !fromHead[shard.span().first()] || !toTail[shard.span().end()])
                .toList();
    }

    /** Empty unless it has a chain that lacks memory for the wanted context. */
    Optional<Plan.ShortContext> shortContext() {
        return primary.isEmpty() || missingBytes == 0
                ? Optional.empty()
                : Optional.of(new Plan.ShortContext(primaryCells, missingBytes));
    }

    /** Records the current shards as the baseline: the active placement on live workers. */
    void markInitial() {
        initialShards = List.copyOf(shards);
        initialShardsByWorker =
                shards.stream().collect(Collectors.groupingBy(shard -> shard.worker().index()));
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
        return initialShardsByWorker.getOrDefault(worker.index(), List.of()).stream()
                .anyMatch(shard -> shard.span().equals(span) && shard.kvCells() == kvCells);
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

    /**
     * True if the span can be assigned to a worker as a spare, and its only shard of this model.
     */
    boolean canAssign(WorkerAllocation worker, Span span, int kvCells) {
        return worker.shardOf(this) == null && fitsAsSpare(worker, span, kvCells);
    }

    private boolean fitsAsSpare(WorkerAllocation worker, Span span, int kvCells) {
        return costs.memoryBytes(span, kvCells, worker) <= worker.freeBytes()
                && isObtainable(span)
                && (wasAssigned(worker, span, kvCells)
                        ? worker.mayKeep(this, span)
                        : worker.accepts(this, span) && worker.hasSpareDisk(this, span));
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
        return fitsAsSpare(worker, span, kvCells);
    }

    PlannedShard assign(WorkerAllocation worker, Span span, int kvCells) {
        PlannedShard shard = new PlannedShard(worker, this, span, kvCells);
        add(shard);
        return shard;
    }

    void add(PlannedShard shard) {

        shards.add(shard);
        replicaCounts.merge(shard.span(), 1, Integer::sum);
        shard.worker().add(shard);
    }

    void remove(PlannedShard shard) {
        shards.remove(shard);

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
     * Returns the KV positions available to sessions: the smallest cache of the primary chain, or
     * else of the chain with the largest caches; 0 without shards. Standbys may have fewer.
     */
    int kvCells() {
        return primary.isEmpty() ? computeKvCells() : primaryCells;
    }

    private int computeKvCells() {
        SortedMap<Span, Integer> cellsBySpan = new TreeMap<>();
        shards.forEach(shard -> cellsBySpan.merge(shard.span(), shard.kvCells(), Math::max));
        int chainCells = Chains.maxKvCells(blockCount(), cellsBySpan);
        return chainCells > 0
                ? chainCells
                : cellsBySpan.values().stream().min(Integer::compare).orElse(0);
    }

    /** True if its primary chain needs no download. */
    boolean startsFromDisk() {
        return !primary.isEmpty()
                && primary.stream()
                        .allMatch(shard -> shard.worker().missingBytes(this, shard.span()) == 0);
    }
}
