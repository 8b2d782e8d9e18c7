package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.cost.Pipeline;
import coop.sahkar.coordinator.cost.Turn;
import coop.sahkar.coordinator.placement.PlanModel.Absence;
import coop.sahkar.coordinator.placement.StageCosts.Purpose;
import coop.sahkar.proto.Capability;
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
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Gives each model its primary chain: the one that a single chat uses. All other shards are spares.
 * A chain is replaced by one with a longer context, up to the wanted one, or with the requested
 * number of stages, or by a clearly cheaper one; {@link ChainFinder} searches for all of them.
 */
final class PrimaryChains {

    /** A model that computes a token in less time is not moved for speed. */
    private static final double MIN_TUNED_NANOS = 3e6;

    private final PlanInput input;
    private final List<WorkerAllocation> workers;
    private final ActiveShards active;
    private final boolean hasModelFilters;

    /** The workers that can load a model, by what a model demands of them. */
    private final Map<List<Object>, Candidates> capable = new LinkedHashMap<>();

    /**
     * Whether a model without a chain waits for a worker, and needs the free memory if that stays
     * away.
     */
    private boolean memoryIsReserved;

    PrimaryChains(PlanInput input, ActiveShards active, List<WorkerAllocation> workers) {
        this.input = input;
        this.workers = workers;
        this.active = active;
        this.hasModelFilters =
                workers.stream().anyMatch(worker -> !worker.spec().traits().models().allowsAll());
    }

    /** Chooses the primary chain among a model's shards, if possible one that serves images. */
    void choose(ModelAllocation model) {
        Chain best =
                hasProjector(model)
                        ? bestAssigned(model, SearchRules.of(model).withImages())
                        : null;
        if (best == null) {
            best = bestAssigned(model, SearchRules.of(model));
        }
        if (best != null) {
            adopt(model, best);
        }
    }

    private static boolean hasProjector(ModelAllocation model) {
        return model.spec().footprint().profile().projector().isPresent();
    }

    /** A model whose chain serves images moves only to another that does. */
    private static SearchRules rules(ModelAllocation model) {
        boolean servesImages =
                hasProjector(model)
                        && !model.primary().isEmpty()
                        && model.primary().stream()
                                .allMatch(s -> s.worker().supportsImages(s.span()));
        return servesImages ? SearchRules.of(model).withImages() : SearchRules.of(model);
    }

    private @Nullable Chain bestAssigned(ModelAllocation model, SearchRules rules) {
        List<PlannedShard> usable = new ArrayList<>(model.shards());
        usable.removeIf(
                shard -> rules.needsImages() && !shard.worker().supportsImages(shard.span()));
        usable.removeIf(shard ->
                shard.memoryBytes()
                        > model.memoryLimits.getOrDefault(shard.worker().id(), Long.MAX_VALUE));
        List<Integer> sizes =
                usable.stream().map(PlannedShard::kvCells).distinct().sorted().toList();
        return bestOfSizes(
                model,
                sizes.reversed(),
                cells -> {
                    List<Chain.Stage> shards =
                            stages(usable.stream().filter(one -> one.kvCells() >= cells).toList());
                    return new StoredChains(costs(model, cells, Purpose.IMPROVE, rules), shards)
                            .complete(model.spec().minStages());
                });
    }

    /**
     * Gives a model its first primary chain, or one with the context or the stages that it lacks.
     */
    void place(ModelAllocation model) {
        if (model.primary().isEmpty()) {
            placeFirst(model);
        } else {
            improve(model, false);
        }

        if (model.primary().isEmpty() || model.kvCells() < contextCells(model)) {
            model.missingBytes =
                    ShortfallMessages.missingBytes(
                            model, capable(model, rules(model)).all(), contextCells(model));
        }
    }

    /** Moves a model for speed, once every model has its memory and any earlier move is over. */
    void tune(ModelAllocation model) {
        if (!model.primary().isEmpty()
                && !isMoving(model)
                && model.spec().absence() == Absence.NONE
                && referenceNanos(model) >= MIN_TUNED_NANOS) {
            improve(model, true);
        }
    }

    /**
     * True if the primary chain is being loaded, or is an urgent repair. A served model's chain
     * that is only planned can still be exchanged for a faster one, which saves a second move.
     */
    private boolean isMoving(ModelAllocation model) {
        return model.primary().stream()
                .filter(shard -> !shard.isServing())
                .anyMatch(shard -> shard.active() != null || active.needsRepair(model.spec()));
    }

    /** Uses a shard that has recently failed only if there is no other chain. */
    private void placeFirst(ModelAllocation model) {
        SearchRules rules = SearchRules.of(model);
        Chain chain = cover(model, rules);
        if (chain == null && workers.stream().anyMatch(one -> !one.spec().failed().isEmpty())) {
            rules = rules.ignoringFailures();
            chain = cover(model, rules);
        }
        if (chain != null && change(model, chain).isAllowed(false)) {
            adopt(model, chain);
        }
        while (chain == null && rules.absence() != Absence.NONE) {
            Absence ended = rules.absence();
            rules = rules.afterWait();
            chain = cover(model, rules);
            model.awaited = chain == null ? Absence.NONE : ended;
        }
        memoryIsReserved |= model.awaited != Absence.NONE;
    }

    /** Moves a model with a projector to workers that serve images, unless that would stop it. */
    void placeForImages(ModelAllocation model) {
        if (hasProjector(model) && !model.primary().isEmpty() && !rules(model).needsImages()) {
            Chain chain = cover(model, SearchRules.of(model).withImages());
            if (chain != null && change(model, chain).isAllowed(false)) {
                adopt(model, chain);
            }
        }
    }

    private ChainChange change(ModelAllocation model, Chain chain) {
        return new ChainChange(active, model, chain);
    }

    private StageCosts costs(ModelAllocation model, int cells, Purpose purpose, SearchRules rules) {
        return new StageCosts(
                model, cells, input.distances(), referenceNanos(model), purpose, rules);
    }

    /** Finds spare shards for these layers, on workers that have no shard of the model. */
    Optional<Chain> findSpare(ModelAllocation model, Span range) {
        SearchRules rules = SearchRules.of(model);
        List<WorkerAllocation> others =
                capable(model, rules).all().stream()
                        .filter(worker -> worker.shardOf(model) == null)
                        .toList();
        StageCosts costs = costs(model, model.kvCells(), Purpose.SPARE, rules);
        return new ChainFinder(
                        costs,
                        range,
                        others,
                        range.length() == model.blockCount() ? minStages(model, rules) : 1)
                .find();
    }

    /** Finds a first chain, with fewer stages than requested if there is no other. */
    private @Nullable Chain cover(ModelAllocation model, SearchRules rules) {
        int minCells =
                rules.absence() == Absence.BRIEF
                        ? Math.min(model.kvCells(), contextCells(model))
                        : 0;
        List<WorkerAllocation> all = capable(model, rules).all();
        List<WorkerAllocation> shortlist = capable(model, rules).shortlist(model);
        Chain chain =
                shortlist.size() == all.size()
                        ? null
                        : search(
                                model,
                                rules,
                                shortlist,
                                minStages(model, rules),
                                Math.max(minCells, contextCells(model)),
                                _ -> Purpose.SERVE);
        for (int stages = minStages(model, rules); chain == null && stages > 0; stages--) {
            chain = search(model, rules, all, stages, minCells, _ -> Purpose.SERVE);
        }
        return chain;
    }

    private void improve(ModelAllocation model, boolean tune) {
        if (!model.shards().stream().allMatch(shard -> shard.worker().isReporting())) {
            return; // Its GPUs and its disk are unknown until it reports.
        }
        SearchRules rules = rules(model);
        int context = Math.min(model.kvCells(), contextCells(model));
        boolean tooFewStages = model.primary().size() < minStages(model, rules);
        boolean served = model.spec().hasRoute(active.serving(model.spec()));
        boolean forSpeed = tune || (!served && !input.untuned().contains(model.id()));
        if ((served && memoryIsReserved)
                || (context == contextCells(model) && !tooFewStages && !forSpeed)) {
            return;
        }
        Purpose purpose = served ? Purpose.IMPROVE : Purpose.SERVE;
        Chain found =
                search(
                        model,
                        rules,
                        capable(model, rules).shortlist(model),
                        minStages(model, rules),
                        forSpeed || tooFewStages ? context : context + 1,
                        cells ->
                                tooFewStages
                                                || (served
                                                        && Math.min(cells, contextCells(model))
                                                                > context)
                                        ? Purpose.GROW
                                        : purpose);
        if (found == null) {
            return;
        }
        ChainChange change = change(model, found);
        boolean needed = tooFewStages || Math.min(found.kvCells(), contextCells(model)) > context;
        StageCosts costs = costs(model, model.kvCells(), purpose, rules);
        double gain = needed ? 0 : change.gainOver(costs.chain(stages(model.primary())), costs);
        boolean repays = gain > 0 && input.leaving().isEmpty() && change.isRepaidBy(gain, costs);
        if ((needed || gain > 0) && change.isAllowed(repays)) {
            model.movesForSpeed = served && repays;
            adopt(model, found);
        }
    }

    private @Nullable Chain search(
            ModelAllocation model,
            SearchRules rules,
            List<WorkerAllocation> candidates,
            int minStages,
            int minCells,
            IntFunction<Purpose> purpose) {
        List<Integer> sizes =
                model.spec().cacheSizes(input.kvPositions(), input.minKvPositions()).stream()
                        .filter(cells -> cells >= minCells)
                        .toList();
        return bestOfSizes(
                model,
                sizes,
                cells ->
                        new ChainFinder(
                                        costs(model, cells, purpose.apply(cells), rules),
                                        model.spec().layers(),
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
            ModelAllocation model, List<Integer> sizes, IntFunction<Optional<Chain>> finder) {
        double minGain = ChainChange.minGain(referenceNanos(model));
        Chain best = null;
        for (int cells : sizes) {
            if (best != null && cells < contextCells(model)) {
                break;
            }
            Chain chain = finder.apply(cells).orElse(null);
            if (best == null || chain == null) {
                best = best == null ? chain : best;
                continue;
            }
            double gain = best.cost() - chain.cost();
            if (gain > minGain || (gain >= -minGain && hasBetterSpares(model, chain, best))) {
                best = chain;
            }
        }
        return best;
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
        List.copyOf(model.shards()).forEach(model::remove);
        return cells;
    }

    /** Makes a chain the primary one, and removes the shards that are in its way or of no use. */
    private void adopt(ModelAllocation model, Chain chain) {
        List<PlannedShard> primary = new ArrayList<>();
        for (Chain.Stage stage : chain.stages()) {
            primary.add(
                    model.shards().stream()
                            .filter(shard ->
                                    shard.worker() == stage.worker()
                                            && shard.span().equals(stage.span())
                                            && shard.kvCells() >= chain.kvCells())
                            .findFirst()
                            .orElseGet(() -> assign(model, stage, chain.kvCells())));
        }
        model.setPrimary(primary);
        Set<Span> spans = primary.stream().map(PlannedShard::span).collect(Collectors.toSet());
        boolean shortcut = model.stages() < Math.min(primary.size(), model.spec().minStages());
        model.shards().stream()
                .filter(shard ->
                        shard.kvCells() < model.kvCells()
                                || (shortcut && !spans.contains(shard.span())))
                .toList()
                .forEach(model::remove);
        extraShards(model).forEach(model::remove);
        model.removeOrphans();
    }

    private static PlannedShard assign(ModelAllocation model, Chain.Stage stage, int kvCells) {
        WorkerAllocation worker = stage.worker();
        worker.shards().stream()
                .filter(shard -> shard.model() == model)
                .toList()
                .forEach(model::remove);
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
                spare.model().remove(spare);
            }
        }
        return model.assign(worker, stage.span(), kvCells);
    }

    /**
     * Returns all but one of each worker's shards of a model. {@link StandbyPlanner} adds those
     * that are needed.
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

    Pipeline pipeline(ModelAllocation model, Turn turn) {
        return costs(model, model.kvCells(), Purpose.SERVE, rules(model))
                .pipeline(stages(model.primary()), turn);
    }

    /** Returns roughly the score: of the primary chain, or else of the fastest worker. */
    private double referenceNanos(ModelAllocation model) {
        PlanModel spec = model.spec();
        Turn turn = model.costs().turn(model.kvCells());
        if (model.primary().isEmpty()) {
            double rows = 1 + (double) turn.promptTokens() / turn.responseTokens();
            double bytes =
                    spec.experts().activeShare() * spec.footprint().decodeBytes(spec.layers());
            return rows
                    * Math.max(
                            StageCosts.MIN_REFERENCE_NANOS,
                            1e9 * bytes / capable(model, rules(model)).maxBytesPerSecond());
        }
        return model.primary().stream()
                .map(shard -> model.costs().time(shard.span(), shard.kvCells(), shard.worker()))
                .mapToDouble(time -> time.perToken(turn))
                .sum();
    }

    private int minStages(ModelAllocation model, SearchRules rules) {
        return model.spec().minStages() <= 1
                ? 1
                : Math.clamp(capable(model, rules).all().size(), 1, model.spec().minStages());
    }

    private Candidates capable(ModelAllocation model, SearchRules rules) {
        PlanModel spec = model.spec();
        boolean ownList =
                spec.footprint().profile().encoder()
                        || spec.oldestRelease()
                                .atLeast(LlamaRelease.FIRST_WITH_ANNOUNCED_ARCHITECTURES)
                        || rules.needsImages()
                        || hasModelFilters;
        Predicate<WorkerAllocation> usable =
                worker ->
                        worker.canLoad(spec)
                                && (!rules.needsImages()
                                        || worker.spec().mayHave(Capability.IMAGE_ROWS));
        return capable.computeIfAbsent(
                List.of(ownList ? spec.id() : "", spec.oldestRelease(), rules.needsImages()),
                _ -> new Candidates(workers.stream().filter(usable).toList()));
    }
}
