package coop.sahkar.coordinator.placement;

import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Optional;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Adds replicas of the spans of covered models. An idle worker gets a span that is a single point
 * of failure, or else the lowest-capacity span it can hold. A span with one holder gets a second
 * one if there is free memory or another span has three, so that losing a worker needs no download.
 * Workers that are too small for those spans form chains with other split points. A replica moves
 * from a span with much capacity only to one that has been short of it for longer than the download
 * takes.
 */
final class ReplicaPlanner {
    /**
     * A replica moves only if its span has at least this many times the capacity of the target
     * span.
     */
    private static final double MIN_CAPACITY_RATIO = 2;

    /** The span that loses a replica must stay this far ahead, or the replica would move back. */
    private static final double MIN_REMAINING_RATIO = 1.1;

    /** Demand is known only within this factor, so a span with less capacity may be saturated. */
    private static final double SHORT_CAPACITY = WorkloadMeter.DEMAND_STEP;

    /** One move per plan is allowed for this many workers. */
    private static final int WORKERS_PER_MOVE = 50;

    private static final int MAX_TRIES = 32;

    /** Under constant churn, a longer spare chain would rarely be complete. */
    private static final int MAX_DETOUR_STAGES = 2;

    /** Under constant churn, free memory holds up to this many replicas of each span. */
    private static final int CHURN_REPLICAS = 4;

    /** New split points cost all those downloads, so moves get this long to end a shortage. */
    private static final int NEW_SPLIT_MINUTES = 64;

    /** The rounds in which a model may get a spare chain with new split points. */
    private static final int MAX_ROUNDS = 4;

    private static final Comparator<WorkerAllocation> MOST_FREE_FIRST =
            Comparator.comparingLong((WorkerAllocation worker) -> -worker.freeBytes())
                    .thenComparingInt(WorkerAllocation::index);

    private final List<ModelAllocation> models;
    private final List<WorkerAllocation> workers;
    private final PrimaryChains chains;
    private final boolean constantChurn;
    private SpanCapacities capacities;

    ReplicaPlanner(
            List<ModelAllocation> models,
            List<WorkerAllocation> workers,
            PrimaryChains chains,
            boolean constantChurn) {
        this.constantChurn = constantChurn;
        this.chains = chains;
        this.models = models;
        this.workers = workers;
        this.capacities = new SpanCapacities(models);
    }

    void addReplicas() {
        for (int round = 0; round < MAX_ROUNDS; round++) {
            List<SpanCapacities.Entry> critical = criticalSpans();
            assignIdleWorkers(worker -> take(critical, firstFitting(worker, critical, true)));
            sortByFewestCandidates(critical);
            assignIdleWorkers(worker -> take(critical, firstFitting(worker, critical, false)));
            addSecondReplica();
            criticalSpans().forEach(span -> takeReplica(span, _ -> true));
            if (!addChains(this::addSpareChain)) {
                break;
            }
        }
        List<SpanCapacities.Entry> unsteady = new ArrayList<>(unsteadySpans());
        assignIdleWorkers(worker ->
                worker.isSteady() ? take(unsteady, firstFitting(worker, unsteady, false)) : null);
        unsteady.forEach(span -> takeReplica(span, WorkerAllocation::isSteady));
        int round = 0;
        do {
            assignIdleWorkers(worker ->
                    worker.hasStoredShards()
                            ? firstFitting(worker, capacities.lowestFirst(), true)
                            : null);
            assignIdleWorkers(worker ->
                    worker.isSteady() || awaitsItsChain(worker) ? null : wholeModelFor(worker));
            assignIdleWorkers(worker ->
                    awaitsItsChain(worker)
                            ? shortageFor(worker, SHORT_CAPACITY)
                            : firstFitting(worker, capacities.lowestFirst(), false));
        } while (++round < MAX_ROUNDS && addChains(this::addChainForDemand));
        if (constantChurn) {
            addReserves();
        }
        rebalance();
    }

    /** Keeps a large worker from taking a span that a small one could hold, if another needs it. */
    private void sortByFewestCandidates(List<SpanCapacities.Entry> spans) {
        Map<SpanCapacities.Entry, Long> candidates = new LinkedHashMap<>();
        for (SpanCapacities.Entry entry : spans) {
            ModelAllocation model = capacities.model(entry);
            candidates.put(
                    entry,
                    workers.stream()
                            .filter(WorkerAllocation::isIdle)
                            .filter(worker ->
                                    model.canAssign(worker, entry.span(), model.kvCells()))
                            .limit(spans.size())
                            .count());
        }
        spans.sort(Comparator.comparing(candidates::get));
    }

    private static SpanCapacities.@Nullable Entry take(
            List<SpanCapacities.Entry> entries, SpanCapacities.@Nullable Entry entry) {
        entries.remove(entry);
        return entry;
    }

    /** Applies a step to every model, and returns true if it added shards to any. */
    private boolean addChains(Predicate<ModelAllocation> step) {
        boolean added = false;
        for (ModelAllocation model : models) {
            added |= step.test(model);
        }
        capacities = added ? new SpanCapacities(models) : capacities;
        return added;
    }

    private boolean addChainForDemand(ModelAllocation model) {
        boolean isShort =
                model.spec().demand() > 1
                        && (!constantChurn
                                || model.spec().workload().saturatedMinutes() >= NEW_SPLIT_MINUTES)
                        && capacities.lowestFirst().stream()
                                .takeWhile(entry -> entry.capacity() < 1)
                                .anyMatch(entry -> capacities.model(entry) == model);
        Optional<Chain> spare =
                isShort ? chains.findSpare(model, model.spec().layers()) : Optional.empty();
        Predicate<Chain.Stage> repays =
                stage -> outlastsDownload(model, stage.span(), stage.worker());
        return assignChain(
                model,
                spare.filter(chain -> chain.stages().stream().allMatch(repays)),
                new UndoLog());
    }

    /** Under constant churn, an idle worker's stored shard is likely to be of use again. */
    private boolean awaitsItsChain(WorkerAllocation worker) {
        return constantChurn
                && models.stream().anyMatch(model -> !worker.storedSpans(model.id()).isEmpty());
    }

    /**
     * Fills free memory, first from disks, so that one absence does not leave a span without a
     * spare.
     */
    private void addReserves() {
        List<SpanCapacities.Entry> scarce = new ArrayList<>(capacities.lowestFirst());
        scarce.removeIf(entry -> replicas(entry) >= CHURN_REPLICAS);
        for (boolean stored : List.of(true, false)) {
            for (WorkerAllocation worker : workers) {
                scarce.sort(Comparator.comparingInt(this::replicas));
                SpanCapacities.Entry entry =
                        firstFitting(
                                worker,
                                scarce.stream()
                                        .filter(one ->
                                                replicas(one) < CHURN_REPLICAS
                                                        && (stored
                                                                || worker.storedSpans(
                                                                                capacities
                                                                                        .model(one)
                                                                                        .id())
                                                                        .isEmpty()))
                                        .toList(),
                                stored);
                if (entry != null) {
                    assign(worker, entry);
                }
            }
        }
    }

    private int replicas(SpanCapacities.Entry entry) {
        return capacities.model(entry).replicaCount(entry.span());
    }

    /** Gives each idle worker, the steady and fast ones first, the span that is chosen for it. */
    private void assignIdleWorkers(
            Function<WorkerAllocation, SpanCapacities.@Nullable Entry> choice) {
        List<WorkerAllocation> idle =
                workers.stream()
                        .filter(WorkerAllocation::isIdle)
                        .sorted(
                                Comparator.comparing(
                                                (WorkerAllocation worker) -> !worker.isSteady())
                                        .thenComparingLong(worker -> -worker.bytesPerSecond()))
                        .toList();
        for (WorkerAllocation worker : idle) {
            SpanCapacities.Entry entry = choice.apply(worker);
            if (entry != null) {
                assign(worker, entry);
            }
        }
    }

    /** Adds spares with other split points for single points of failure. Returns true if it did. */
    private boolean addSpareChain(ModelAllocation model) {
        Span whole = new Span(0, model.blockCount());
        List<Span> critical =
                model.spans().stream()
                        .filter(span -> StandbyPlanner.isCritical(model, span))
                        .toList();
        if (critical.isEmpty()) {
            return false;
        }
        UndoLog changes = new UndoLog();
        if (critical.stream().allMatch(span -> assignSpare(model, span, changes))) {
            return true;
        }
        changes.undo();
        // Replicas of the other spans may hold the workers that a complete second chain needs.
        model.shards().stream().filter(PlannedShard::isSpare).toList().forEach(changes::evict);
        if (assignSpare(model, whole, changes)) {
            return true;
        }
        changes.undo();
        return critical.stream()
                .sorted(Comparator.comparingInt(Span::length))
                .anyMatch(span -> assignSpare(model, span, changes));
    }

    private boolean assignSpare(ModelAllocation model, Span range, UndoLog changes) {
        return assignChain(
                model,
                chains.findSpare(model, range)
                        .filter(chain ->
                                !constantChurn || chain.stages().size() <= MAX_DETOUR_STAGES),
                changes);
    }

    private static boolean assignChain(
            ModelAllocation model, Optional<Chain> spare, UndoLog changes) {
        spare.ifPresent(chain ->
                chain.stages()
                        .forEach(stage ->
                                changes.assign(
                                        model, stage.worker(), stage.span(), chain.kvCells())));
        return spare.isPresent();
    }

    /** Returns the spans whose only holder is a single point of failure, lowest capacity first. */
    private List<SpanCapacities.Entry> criticalSpans() {
        return new ArrayList<>(
                capacities.lowestFirst().stream()
                        .filter(entry ->
                                StandbyPlanner.isCritical(capacities.model(entry), entry.span()))
                        .toList());
    }

    /** Returns the first span that the worker can take; if {@code stored}, without a download. */
    private SpanCapacities.@Nullable Entry firstFitting(
            WorkerAllocation worker, Collection<SpanCapacities.Entry> entries, boolean stored) {
        for (SpanCapacities.Entry entry : entries) {
            ModelAllocation model = capacities.model(entry);
            if ((!stored || worker.missingBytes(model, entry.span()) == 0)
                    && model.canAssign(worker, entry.span(), model.kvCells())) {
                return entry;
            }
        }
        return null;
    }

    /** The departure of a worker with a whole model costs no other worker its caches. */
    private SpanCapacities.@Nullable Entry wholeModelFor(WorkerAllocation worker) {
        return firstFitting(
                worker,
                capacities.lowestFirst().stream()
                        .filter(entry ->
                                entry.span().length() == capacities.model(entry).blockCount())
                        .toList(),
                false);
    }

    /**
     * Returns the lowest-capacity span that the worker can take, and whose shortage repays that.
     */
    private SpanCapacities.@Nullable Entry shortageFor(
            WorkerAllocation worker, double maxCapacity) {
        for (SpanCapacities.Entry entry : capacities.lowestFirst()) {
            if (entry.capacity() >= maxCapacity) {
                return null;
            }
            ModelAllocation model = capacities.model(entry);
            if (outlastsDownload(model, entry.span(), worker)
                    && entry.capacity() <= MIN_CAPACITY_RATIO * capacities.lowest(model)
                    && model.canAssign(worker, entry.span(), model.kvCells())) {
                return entry;
            }
        }
        return null;
    }

    private void assign(WorkerAllocation worker, SpanCapacities.Entry entry) {
        ModelAllocation model = capacities.model(entry);
        capacities.onAdded(model.assign(worker, entry.span(), model.kvCells()));
    }

    private void addSecondReplica() {
        NavigableSet<WorkerAllocation> byFreeMemory = new TreeSet<>(MOST_FREE_FIRST);
        for (ModelAllocation model : models) {
            for (Span span : List.copyOf(model.spans())) {
                if (StandbyPlanner.isCritical(model, span)) {
                    if (byFreeMemory.isEmpty()) {
                        byFreeMemory.addAll(workers);
                    }
                    WorkerAllocation holder = firstAccepting(byFreeMemory, model, span);
                    if (holder != null) {
                        byFreeMemory.remove(holder);
                        capacities.onAdded(model.assign(holder, span, model.kvCells()));
                        byFreeMemory.add(holder);
                    }
                }
            }
        }
    }

    /** Returns the spans of split primary chains that only unsteady workers hold. */
    private List<SpanCapacities.Entry> unsteadySpans() {
        return capacities.lowestFirst().stream()
                .filter(entry -> {
                    List<PlannedShard> chain = capacities.model(entry).primary();
                    return chain.size() > 1
                            && chain.stream()
                                    .anyMatch(stage ->
                                            stage.span().equals(entry.span())
                                                    && !stage.worker().isSteady())
                            && holders(entry, WorkerAllocation::isSteady) == 0;
                })
                .toList();
    }

    private long holders(SpanCapacities.Entry entry, Predicate<WorkerAllocation> kind) {
        return capacities.model(entry).shards().stream()
                .filter(shard -> shard.span().equals(entry.span()) && kind.test(shard.worker()))
                .count();
    }

    /**
     * Takes a worker of this kind, with no other shard, from a span that has three or more of them.
     * One that has the layers comes first, and then a steady one.
     */
    private void takeReplica(SpanCapacities.Entry wanted, Predicate<WorkerAllocation> kind) {
        List<PlannedShard> spares =
                capacities.highest(MAX_TRIES).stream()
                        .filter(donor -> holders(donor, kind) > 2)
                        .flatMap(donor -> movableReplicas(donor).stream())
                        .filter(shard -> kind.test(shard.worker()))
                        .sorted(
                                Comparator.comparingLong((PlannedShard shard) ->
                                                shard.worker()
                                                        .missingBytes(
                                                                capacities.model(wanted),
                                                                wanted.span()))
                                        .thenComparing(shard -> !shard.worker().isSteady()))
                        .toList();
        for (PlannedShard shard : spares) {
            if (tryReassign(shard, wanted)) {
                return;
            }
        }
    }

    private boolean tryReassign(PlannedShard shard, SpanCapacities.Entry criticalSpan) {
        ModelAllocation target = capacities.model(criticalSpan);
        capacities.beforeRemove(shard);
        shard.model().remove(shard);
        boolean fits = target.canAssign(shard.worker(), criticalSpan.span(), target.kvCells());
        if (fits) {
            assign(shard.worker(), criticalSpan);
        } else {
            shard.model().add(shard);
            capacities.onAdded(shard);
        }
        return fits;
    }

    private List<PlannedShard> movableReplicas(SpanCapacities.Entry entry) {
        return capacities.model(entry).shards().stream()
                .filter(shard -> shard.span().equals(entry.span()))
                .filter(shard -> shard.isSpare() && shard.worker().shards().size() == 1)
                .limit(MAX_TRIES)
                .toList();
    }

    private static @Nullable WorkerAllocation firstAccepting(
            NavigableSet<WorkerAllocation> byFreeMemory, ModelAllocation model, Span span) {
        long bytes = model.costs().memoryBytes(span, model.kvCells());
        int tries = 0;
        for (WorkerAllocation worker : byFreeMemory) {
            if (worker.freeBytes() < bytes || tries++ == MAX_TRIES) {
                return null;
            }
            if (model.canAssign(worker, span, model.kvCells())) {
                return worker;
            }
        }
        return null;
    }

    /** Moves only workers with a single shard, whose whole capacity then goes to the new span. */
    private void rebalance() {
        if (models.stream().noneMatch(this::mayBeShort)) {
            return;
        }
        int moves = Math.max(1, workers.size() / WORKERS_PER_MOVE);
        for (int move = 0; move < moves; move++) {
            if (!moveOne()) {
                return;
            }
        }
    }

    private boolean moveOne() {
        if (capacities.lowestFirst().isEmpty()) {
            return false;
        }
        double minCapacity = capacities.lowestFirst().first().capacity();
        for (SpanCapacities.Entry donor : capacities.highest(MAX_TRIES)) {
            if (minCapacity >= SHORT_CAPACITY
                    || minCapacity * MIN_CAPACITY_RATIO > donor.capacity()) {
                return false;
            }
            // Under constant churn, a span with two replicas would soon need a download itself.
            boolean keepReplicas =
                    constantChurn
                            ? replicas(donor) < CHURN_REPLICAS
                            : minCapacity >= 1 && replicas(donor) < 3;
            for (PlannedShard shard :
                    keepReplicas ? List.<PlannedShard>of() : movableReplicas(donor)) {
                if (shard.model().replicaCount(shard.span()) > 1 && tryMove(donor, shard)) {
                    return true;
                }
            }
        }
        return false;
    }

    /** Under constant churn, plans are too frequent to follow each burst of demand. */
    private boolean mayBeShort(ModelAllocation model) {
        return !constantChurn || model.spec().workload().saturatedMinutes() > 0;
    }

    /** True if a model's shortage has lasted as long as the worker needs to download the span. */
    private boolean outlastsDownload(ModelAllocation model, Span span, WorkerAllocation worker) {
        double lastedMillis =
                WorkloadMeter.DEMAND_DECAY_MILLIS
                        + 60e3 * model.spec().workload().saturatedMinutes();
        return mayBeShort(model) && lastedMillis >= worker.downloadMillis(model, span);
    }

    private boolean tryMove(SpanCapacities.Entry donor, PlannedShard shard) {
        double remainingCapacity = capacities.capacityWithout(donor, shard);
        ModelAllocation model = shard.model();
        capacities.beforeRemove(shard);
        model.remove(shard);
        SpanCapacities.Entry bottleneck =
                shortageFor(
                        shard.worker(),
                        Math.min(SHORT_CAPACITY, remainingCapacity / MIN_REMAINING_RATIO));
        if (bottleneck != null && bottleneck.capacity() * MIN_CAPACITY_RATIO <= donor.capacity()) {
            ModelAllocation other = capacities.model(bottleneck);
            PlannedShard assigned =
                    other.assign(shard.worker(), bottleneck.span(), other.kvCells());
            capacities.onAdded(assigned);
            return true;
        }
        model.add(shard);
        capacities.onAdded(shard);
        return false;
    }
}
