package coop.sahkar.coordinator.placement;

import com.google.common.collect.Iterables;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.routing.Coverage;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;

/** The mutable state of one model during planning: which workers are assigned which spans. */
final class ModelAllocation {

    /** By worker id, the most memory that a new shard of the primary chain may take. */
    final Map<String, Long> memoryLimits = new TreeMap<>();

    // What the search for its chain has found; see Target.
    PlanModel.Absence awaited = PlanModel.Absence.NONE;
    boolean movesForSpeed;
    long missingBytes;

    private final PlanModel spec;
    private final SpanCosts costs;
    private final int desiredCells;

    /** The layers whose weights a present worker has, loaded or on disk. */
    private final BitSet stored = new BitSet();

    private final List<PlannedShard> shards = new ArrayList<>();
    private final SortedMap<Span, Integer> replicaCounts = new TreeMap<>();
    private List<PlannedShard> primary = List.of();
    private int primaryCells;

    private ModelAllocation(PlanModel spec, List<KvMode> modes, int kvPositions) {
        this.spec = spec;

        this.costs = new SpanCosts(spec, modes);
        this.desiredCells = spec.desiredPositions(kvPositions);
    }

    /** Returns the input's models without shards, by id and in order. */
    static Map<String, ModelAllocation> of(PlanInput input) {
        List<KvMode> modes = input.kvModes();
        Map<String, ModelAllocation> models = new LinkedHashMap<>();
        for (PlanModel model : input.models()) {
            models.put(model.id(), new ModelAllocation(model, modes, input.kvPositions()));
        }
        for (PlanWorker worker : Iterables.concat(input.workers(), input.leaving())) {
            for (HeldShard file : worker.files().toList()) {
                ModelAllocation model = models.get(file.modelId());
                if (model != null && file.span().end() <= model.blockCount()) {
                    model.stored.set(file.span().first(), file.span().end());
                }
            }
        }
        return models;
    }

    String id() {
        return spec.id();
    }

    PlanModel spec() {
        return spec;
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

    /**
     * Removes the shards that lie on no complete chain. Serving ones outlast a brief absence,
     * unless the model needs their memory for a spare.
     */
    void removeOrphans() {
        boolean waits = spec.absence() == PlanModel.Absence.BRIEF && isRedundant();
        orphans().stream().filter(shard -> !(waits && shard.isServing())).forEach(this::remove);
    }

    /** Gives workers that have returned the stored shards that complete other workers' chains. */
    void reconnectOrphans(List<WorkerAllocation> workers) {
        if (orphans().isEmpty() || !isRedundant()) {
            return;
        }
        int cells = orphans().stream().mapToInt(PlannedShard::kvCells).min().orElseThrow();
        for (WorkerAllocation worker : Iterables.filter(workers, one -> one.assigned().isEmpty())) {
            for (Span span : worker.storedSpans(id())) {
                if (replicaCount(span) == 0
                        && spec.cuts().allow(span)
                        && canAssign(worker, span, cells)) {
                    int before = orphans().size();
                    PlannedShard shard = assign(worker, span, cells);
                    if (orphans().size() >= before) {
                        remove(shard);
                    }
                }
            }
        }
    }

    private boolean isRedundant() {
        return isCovered() && criticalWorkers() == 0;
    }

    private List<PlannedShard> orphans() {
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
    Optional<Target.ShortContext> shortContext() {
        return primary.isEmpty() || missingBytes == 0
                ? Optional.empty()
                : Optional.of(new Target.ShortContext(primaryCells, missingBytes));
    }

    /** Returns the size of an active shard's KV cache without its {@link ExtraCache}. */
    int plannedCells(AssignedShard shard) {
        return Math.min(shard.kvCells(), desiredCells);
    }

    long criticalWorkers() {
        return Chains.criticalWorkers(blockCount(), PlannedShard.replicas(shards));
    }

    /** True if the span's weights are available from a source or a worker. */
    boolean isObtainable(Span span) {
        return spec.hasSource() || stored.nextClearBit(span.first()) >= span.end();
    }

    /** Returns the layers whose weights are not available anywhere. */
    List<Span> unobtainableSpans() {
        List<Span> layers = stored.stream().mapToObj(layer -> new Span(layer, layer + 1)).toList();
        return spec.hasSource() ? List.of() : Coverage.missing(blockCount(), layers);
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
                && (worker.assigned(this, span, kvCells) != null
                        ? worker.mayKeep(this, span)
                        : worker.accepts(this, span) && worker.isWorthDownloading(this, span));
    }

    /** True if the span can be assigned in addition to the worker's other shards of this model. */
    boolean canAssignAdditional(WorkerAllocation worker, Span span, int kvCells) {
        return worker.shards().stream()
                        .noneMatch(other -> other.model() == this && other.span().overlaps(span))
                && fitsAsSpare(worker, span, kvCells);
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
