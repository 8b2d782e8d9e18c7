package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.placement.ModelAllocation.Transition;
import coop.sahkar.coordinator.placement.StageCosts.Purpose;
import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Gives each model its primary chain: the one that a single chat uses. All other shards are spares.
 * A chain is replaced by one with a longer context, up to the wanted one, or with the requested
 * number of stages, or by a clearly cheaper one; {@link ChainFinder} searches for all of them.
 */
final class ChainPlanner {
    /** A chain replaces another only if it costs less by this share of a token's time. */
    private static final double MIN_GAIN = 0.03;

    private static final double MIN_GAIN_NANOS = 2e6;

    /** Hops that are faster by less than this, on average, may be so only through jitter. */
    private static final double HOP_JITTER_NANOS = 8e6;

    /** A model that computes a token in less time is not moved for speed. */
    private static final double MIN_TUNED_NANOS = 3e6;

    private final PlanInput input;
    private final List<WorkerAllocation> workers;
    private final Prefetches prefetches;

    /** The workers that can load a model, by what a model demands of them. */
    private final Map<List<Object>, Candidates> capable = new LinkedHashMap<>();

    /** What a search is for. */
    enum Mode {
        /** A plan that also moves the model for speed. */
        TUNE,
        /** A plan that moves it only for its context or its stages. */
        KEEP,
        /** The chain that the model has in the end, after all downloads and waits. */
        FORESEE
    }

    ChainPlanner(PlanInput input, List<WorkerAllocation> workers, Prefetches prefetches) {
        this.input = input;
        this.workers = workers;
        this.prefetches = prefetches;
    }

    /** Chooses the primary chain among the shards that a model already has. */
    void choosePrimary(ModelAllocation model) {
        if (!model.isCovered()) {
            return;
        }
        double reference = referenceNanos(model);
        List<Integer> sizes =
                model.shards().stream()
                        .map(PlannedShard::kvCells)
                        .distinct()
                        .sorted(Comparator.reverseOrder())
                        .toList();
        Chain best =
                bestOfSizes(
                        model,
                        sizes,
                        reference,
                        cells -> {
                            StageCosts costs =
                                    new StageCosts(
                                            model,
                                            cells,
                                            input.distances(),
                                            reference,
                                            Purpose.IMPROVE);
                            List<Chain.Stage> shards =
                                    stages(
                                            model.shards().stream()
                                                    .filter(shard -> shard.kvCells() >= cells)
                                                    .toList());
                            List<Chain.Stage> chain =
                                    new StoredChains(costs, shards)
                                            .complete(model.spec().minStages());
                            return chain.isEmpty()
                                    ? Optional.empty()
                                    : Optional.of(costs.chain(chain));
                        });
        if (best != null) {
            adopt(model, best, new UndoLog());
        }
    }

    /** Replaces a model's primary chain by a better one, or gives it its first. */
    void place(ModelAllocation model, Mode mode) {
        if (mode == Mode.FORESEE) {
            model.setAbsence(PlanModel.Absence.NONE);
        }
        Chain chain = model.primary().isEmpty() ? cover(model) : improve(model, mode == Mode.TUNE);
        if (chain != null) {
            switchTo(model, chain, mode);
        } else if (model.primary().isEmpty() && model.absence() != PlanModel.Absence.NONE) {
            PlanModel.Absence absence = model.absence();
            model.setAbsence(PlanModel.Absence.NONE);
            model.setTransition(cover(model) == null ? Transition.HANDOVER : Transition.POSTPONED);
            model.setAbsence(absence);
        }
        if (model.primary().isEmpty() && model.isCovered() && !input.supportsMultiStage()) {
            extraShards(model).forEach(model::remove);
        }
        boolean isShort = model.primary().isEmpty() || model.kvCells() < contextCells(model);
        if (isShort && model.transition() != Transition.POSTPONED) {
            model.setMissingBytes(
                    ShortfallMessages.missingBytes(
                            model, capable(model).all(), contextCells(model)));
        }
    }

    /** Finds spare shards for these layers, on workers that have no shard of the model. */
    Optional<Chain> findSpare(ModelAllocation model, Span range) {
        List<WorkerAllocation> others =
                capable(model).all().stream()
                        .filter(worker -> worker.shardOf(model) == null)
                        .toList();
        StageCosts costs =
                new StageCosts(
                        model,
                        model.kvCells(),
                        input.distances(),
                        referenceNanos(model),
                        Purpose.SPARE);
        return new ChainFinder(
                        costs,
                        range,
                        others,
                        range.length() == model.blockCount() ? minStages(model) : 1)
                .find();
    }

    /** Finds a first chain, with fewer stages than requested if there is no other. */
    private @Nullable Chain cover(ModelAllocation model) {
        int minCells =
                model.absence() == PlanModel.Absence.BRIEF
                        ? Math.min(model.kvCells(), contextCells(model))
                        : 0;
        List<WorkerAllocation> all = capable(model).all();
        List<WorkerAllocation> shortlist = capable(model).shortlist(model);
        Chain chain =
                shortlist.size() == all.size()
                        ? null
                        : search(
                                model,
                                shortlist,
                                minStages(model),
                                Math.max(minCells, contextCells(model)),
                                _ -> Purpose.SERVE);
        for (int stages = minStages(model); chain == null && stages > 0; stages--) {
            chain = search(model, all, stages, minCells, _ -> Purpose.SERVE);
        }
        return chain;
    }

    private @Nullable Chain improve(ModelAllocation model, boolean tune) {
        if (!model.shards().stream().allMatch(shard -> shard.worker().isReporting())) {
            return null; // Its GPUs and its disk are unknown until it reports.
        }
        int context = Math.min(model.kvCells(), contextCells(model));
        boolean tooFewStages = model.primary().size() < minStages(model);
        boolean served = model.servedCells() > 0 || new Handover(model).hasChain();
        boolean forSpeed =
                !served
                        || (tune
                                && model.absence() == PlanModel.Absence.NONE
                                && computeNanos(model) >= MIN_TUNED_NANOS);
        if (context == contextCells(model) && !tooFewStages && !forSpeed) {
            return null;
        }
        Purpose purpose = served ? Purpose.IMPROVE : Purpose.SERVE;
        Chain found =
                search(
                        model,
                        capable(model).shortlist(model),
                        minStages(model),
                        forSpeed || tooFewStages ? context : context + 1,
                        cells ->
                                tooFewStages
                                                || (served
                                                        && Math.min(cells, contextCells(model))
                                                                > context)
                                        ? Purpose.GROW
                                        : purpose);
        if (found == null
                || tooFewStages
                || Math.min(found.kvCells(), contextCells(model)) > context) {
            return found;
        }
        double reference = referenceNanos(model);
        StageCosts costs =
                new StageCosts(model, model.kvCells(), input.distances(), reference, purpose);
        Chain present = costs.chain(stages(model.primary()));
        int hops = present.stages().size();
        double hopGain = costs.hopNanos(present.stages()) - costs.hopNanos(found.stages());
        boolean jitter =
                found.stages().size() >= hops && hopGain > 0 && hopGain < hops * HOP_JITTER_NANOS;
        Chain certain =
                new Chain(found.stages(), found.kvCells(), found.cost() + (jitter ? hopGain : 0));
        return isClearlyCheaper(certain, present, reference) ? found : null;
    }

    private @Nullable Chain search(
            ModelAllocation model,
            List<WorkerAllocation> candidates,
            int minStages,
            int minCells,
            IntFunction<Purpose> purpose) {
        double reference = referenceNanos(model);
        List<Integer> sizes =
                model.spec().cacheSizes(input.kvPositions(), input.minKvPositions()).stream()
                        .filter(cells -> cells >= minCells)
                        .toList();
        return bestOfSizes(
                model,
                sizes,
                reference,
                cells ->
                        new ChainFinder(
                                        new StageCosts(
                                                model,
                                                cells,
                                                input.distances(),
                                                reference,
                                                purpose.apply(cells)),
                                        new Span(0, model.blockCount()),
                                        candidates,
                                        minStages)
                                .find());
    }

    /**
     * Returns the chain with the largest KV cache. Cells beyond the wanted context only add
     * sessions, so they are given up for a clearly cheaper chain, and in a first placement for
     * spares.
     */
    private @Nullable Chain bestOfSizes(
            ModelAllocation model,
            List<Integer> sizes,
            double referenceNanos,
            IntFunction<Optional<Chain>> finder) {
        Chain best = null;
        for (int cells : sizes) {
            if (best != null && cells < contextCells(model)) {
                break;
            }
            Chain chain = finder.apply(cells).orElse(null);
            if (best == null
                    || (chain != null
                            && (isClearlyCheaper(chain, best, referenceNanos)
                                    || (!isClearlyCheaper(best, chain, referenceNanos)
                                            && hasBetterSpares(model, chain, best))))) {
                best = chain;
            }
        }
        return best;
    }

    private static boolean isClearlyCheaper(Chain chain, Chain other, double referenceNanos) {
        return other.cost() - chain.cost() > Math.max(MIN_GAIN_NANOS, MIN_GAIN * referenceNanos);
    }

    private boolean hasBetterSpares(ModelAllocation model, Chain chain, Chain other) {
        if (!model.shards().isEmpty()) {
            return false;
        }
        int cells = cellsAfterLoss(model, other);
        return cells < contextCells(model) && cellsAfterLoss(model, chain) > cells;
    }

    /** Returns the KV positions that would remain after losing any one worker of a first chain. */
    private int cellsAfterLoss(ModelAllocation model, Chain chain) {
        chain.stages()
                .forEach(stage -> model.assign(stage.worker(), stage.span(), chain.kvCells()));
        int cells = StandbyPlanner.cellsAfterLoss(model, workers, input);
        model.clear();
        return cells;
    }

    /**
     * Adopts a chain. If memory does not hold it beside the one that serves, its shards are first
     * downloaded, so that the model stops only for a load.
     */
    private void switchTo(ModelAllocation model, Chain chain, Mode mode) {
        List<PlannedShard> previous = model.primary();
        UndoLog changes = new UndoLog();
        adopt(model, chain, changes);
        Handover handover = new Handover(model);
        boolean grows = model.servedCells() < Math.min(chain.kvCells(), contextCells(model));
        if (mode == Mode.FORESEE
                || !handover.hasChain()
                || handover.canComplete()
                || (!grows && previous.isEmpty())) {
            return;
        }
        boolean losesWorker = model.servedCells() == 0;
        Prefetches.Readiness readiness = prefetches.check(model.primary());
        boolean allowed =
                losesWorker
                        || switch (readiness) {
                            case READY, PENDING ->
                                    grows
                                            || (input.leaving().isEmpty()
                                                    && previous.size() >= minStages(model));
                            case NO_ROOM -> grows && model.spec().hasSource();
                            case UNSUPPORTED -> false;
                        };
        if (allowed && !prefetches.add(model.primary()) && model.mayReload()) {
            model.setTransition(losesWorker ? Transition.HANDOVER : Transition.RELOAD);
            return;
        }
        changes.undo();
        model.setPrimary(previous);
        model.setTransition(allowed ? Transition.POSTPONED : Transition.HANDOVER);
    }

    /** Makes a chain the primary one, and removes the shards that are in its way or of no use. */
    private void adopt(ModelAllocation model, Chain chain, UndoLog changes) {
        List<PlannedShard> primary = new ArrayList<>();
        for (Chain.Stage stage : chain.stages()) {
            primary.add(
                    model.shards().stream()
                            .filter(shard ->
                                    shard.worker() == stage.worker()
                                            && shard.span().equals(stage.span())
                                            && shard.kvCells() >= chain.kvCells())
                            .findFirst()
                            .orElseGet(() -> assign(model, stage, chain.kvCells(), changes)));
        }
        model.setPrimary(primary);
        Set<Span> spans = primary.stream().map(PlannedShard::span).collect(Collectors.toSet());
        boolean shortcut = model.stages() < Math.min(primary.size(), model.spec().minStages());
        model.shards().stream()
                .filter(shard ->
                        shard.kvCells() < model.kvCells()
                                || (shortcut && !spans.contains(shard.span())))
                .toList()
                .forEach(changes::evict);
        extraShards(model).forEach(changes::evict);
        model.orphans().forEach(changes::evict);
    }

    private static PlannedShard assign(
            ModelAllocation model, Chain.Stage stage, int kvCells, UndoLog changes) {
        WorkerAllocation worker = stage.worker();
        worker.shards().stream()
                .filter(shard -> shard.model() == model)
                .toList()
                .forEach(changes::evict);
        List<PlannedShard> spares =
                worker.shards().stream()
                        .filter(PlannedShard::isSpare)
                        .sorted(
                                Comparator.comparingInt(
                                        shard -> -shard.model().replicaCount(shard.span())))
                        .toList();
        for (PlannedShard spare : spares) {
            if (model.costs().memoryBytes(stage.span(), kvCells, worker) > worker.freeBytes()
                    || !worker.mayKeep(model, stage.span())) {
                changes.evict(spare);
            }
        }
        return changes.assign(model, worker, stage.span(), kvCells);
    }

    /**
     * Returns all but one of each worker's shards of a model. The others are outgoing or standbys,
     * which later steps add back if they are needed.
     */
    private static List<PlannedShard> extraShards(ModelAllocation model) {
        Set<Span> primarySpans =
                model.primary().stream().map(PlannedShard::span).collect(Collectors.toSet());
        Set<Integer> seen = new TreeSet<>();
        List<PlannedShard> extra = new ArrayList<>();
        model.shards().stream()
                .filter(shard -> shard.worker().shardCount(model) > 1)
                .sorted(
                        Comparator.comparing(
                                        (PlannedShard shard) -> !model.primary().contains(shard))
                                .thenComparing(shard -> !primarySpans.contains(shard.span())))
                .forEachOrdered(shard -> {
                    if (!seen.add(shard.worker().index())) {
                        extra.add(shard);
                    }
                });
        return extra;
    }

    private static List<Chain.Stage> stages(List<PlannedShard> shards) {
        return shards.stream().map(shard -> new Chain.Stage(shard.worker(), shard.span())).toList();
    }

    private int contextCells(ModelAllocation model) {
        return model.spec().contextPositions(input.kvPositions());
    }

    /** Returns the time of a token's round trip on the primary chain. */
    double tokenNanos(ModelAllocation model) {
        double compute = computeNanos(model);
        return compute
                + new StageCosts(model, model.kvCells(), input.distances(), compute, Purpose.SERVE)
                        .hopNanos(stages(model.primary()));
    }

    private static double computeNanos(ModelAllocation model) {
        return model.primary().stream().mapToDouble(PlannedShard::tokenNanos).sum();
    }

    /** Returns roughly the time of a token: on the primary chain, or else on the fastest worker. */
    private double referenceNanos(ModelAllocation model) {
        if (!model.primary().isEmpty()) {
            return computeNanos(model);
        }
        long speed = capable(model).maxBytesPerSecond();
        return 1e9
                * model.spec().experts().activeShare()
                * model.spec().footprint().decodeBytes(new Span(0, model.blockCount()))
                / speed;
    }

    private int minStages(ModelAllocation model) {
        return model.spec().minStages() <= 1
                ? 1
                : Math.clamp(capable(model).all().size(), 1, model.spec().minStages());
    }

    private Candidates capable(ModelAllocation model) {
        PlanModel spec = model.spec();
        boolean ownList =
                spec.footprint().profile().encoder()
                        || spec.oldestRelease().atLeast(LlamaRelease.V0_9)
                        || model.requiresImageSupport();
        return capable.computeIfAbsent(
                List.of(ownList ? spec.id() : "", spec.oldestRelease()),
                _ ->
                        new Candidates(
                                workers.stream()
                                        .filter(worker ->
                                                worker.canLoad(spec)
                                                        && (!model.requiresImageSupport()
                                                                || worker.computesImageRows()))
                                        .toList()));
    }
}
