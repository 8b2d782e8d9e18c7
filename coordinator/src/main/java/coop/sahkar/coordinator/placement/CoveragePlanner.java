package coop.sahkar.coordinator.placement;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Covers all layers of one model with as little change as possible. In order of preference: keeps
 * an existing chain, gives the missing spans to workers with free memory, evicts replicas to make
 * space for them, or builds a new chain. Each step uses the largest KV cache that policy asks for
 * and memory allows.
 */
final class CoveragePlanner {
    /** An existing chain is rebuilt if its KV cache can grow by this factor. */
    private static final int REBUILD_KV_FACTOR = 4;

    private final PlanInput view;
    private final List<WorkerAllocation> workers;

    /** Re-sorted in place on each use, which is fast because it stays nearly sorted. */
    private final List<WorkerAllocation> byFreeMemory;

    /** The number of workers that can load a model, by its architecture and llama.cpp release. */
    private final Map<String, Integer> capableWorkers = new TreeMap<>();

    CoveragePlanner(PlanInput view, List<WorkerAllocation> workers) {
        this.view = view;
        this.workers = workers;
        this.byFreeMemory = new ArrayList<>(workers);
    }

    /** Returns true if the model is now covered; otherwise its shards are unchanged. */
    boolean cover(ModelAllocation model) {
        return model.isCovered()
                || fillGaps(model)
                || loadFromDisk(model)
                || buildChain(model)
                || replaceReplicas(model);
    }

    /** Requests wait for an on-demand model, so a layout that needs no download comes first. */
    private boolean loadFromDisk(ModelAllocation model) {
        if (!model.spec().onDemand() || !model.shards().isEmpty()) {
            return false;
        }
        DiskChainFinder finder = new DiskChainFinder(model, workers, minStagesFor(model));
        int minCells =
                Math.max(view.minKvPositions(), model.spec().usefulPositions(view.kvPositions()));
        for (boolean evict : List.of(false, true)) {
            for (int cells = desiredCells(model); cells >= minCells; cells /= 2) {
                if (finder.assign(cells, evict)) {
                    return true;
                }
            }
        }
        return false;
    }

    /** Builds a new chain, with any number of stages, by evicting replicas of other models. */
    private boolean replaceReplicas(ModelAllocation model) {
        List<PlannedShard> old = model.clear();
        for (int cells = desiredCells(model); cells >= view.minKvPositions(); cells /= 2) {
            if (new GapFiller(model, workers, cells, true).fill()) {
                return true;
            }
        }
        old.forEach(model::add);
        return false;
    }

    /** Adds the missing spans to the existing shards. Fails if the model has no shards. */
    private boolean fillGaps(ModelAllocation model) {
        for (int cells = model.kvCells(); cells >= view.minKvPositions(); cells /= 2) {
            if (new GapFiller(model, workers, cells, false).fill()
                    || new GapFiller(model, workers, cells, true).fill()) {
                return true;
            }
        }
        return false;
    }

    /**
     * Replaces the model's shards with a new chain. For an unplaced model, KV caches are sized so
     * that replicas also have capacity for sessions, but not below the policy's size or the longest
     * session.
     */
    private boolean buildChain(ModelAllocation model) {
        List<PlannedShard> old = model.clear();
        int enough =
                old.isEmpty()
                        ? Math.min(model.spec().sessionPositions(), view.kvPositions())
                        : Integer.MAX_VALUE;
        Candidates candidates = new Candidates(model);
        Chain best = null;
        int bestCellsAfterLoss = -1;
        for (int cells = desiredCells(model); cells >= view.minKvPositions(); cells /= 2) {
            Chain chain = candidates.findChain(cells).orElse(null);
            if (chain != null && (best == null || cells >= enough)) {
                int afterLoss =
                        cells / 2 < enough && best == null ? 0 : cellsAfterLoss(model, chain);
                best = afterLoss > bestCellsAfterLoss ? chain : best;
                bestCellsAfterLoss = Math.max(afterLoss, bestCellsAfterLoss);
            }
            if (best != null && (bestCellsAfterLoss >= enough || cells / 2 < enough)) {
                break;
            }
        }
        if (best == null) {
            old.forEach(model::add);
            return false;
        }
        best.assignTo(model);
        return true;
    }

    private int desiredCells(ModelAllocation model) {
        return model.spec().desiredPositions(view.kvPositions());
    }

    /**
     * Returns the KV positions that would remain for sessions after losing any one worker of the
     * chain.
     */
    private int cellsAfterLoss(ModelAllocation model, Chain chain) {
        chain.assignTo(model);
        int afterLoss = StandbyPlanner.cellsAfterLoss(model, workers, view);
        model.clear();
        return afterLoss;
    }

    /** The workers eligible for a new chain of an unplaced model. Idle ones are tried first. */
    private final class Candidates {
        private final ModelAllocation model;
        private final int minStages;
        private final List<WorkerAllocation> idle;
        private @Nullable List<WorkerAllocation> all;

        Candidates(ModelAllocation model) {
            this.model = model;
            this.minStages = minStagesFor(model);
            this.idle = eligibleWorkers(model, true);
        }

        Optional<Chain> findChain(int cells) {
            Optional<Chain> any = findAnyChain(cells);
            return any.filter(chain -> chain.quantizesOnCpu(model)).isPresent()
                    ? model.withFastCache(() -> findAnyChain(cells)).or(() -> any)
                    : any;
        }

        private Optional<Chain> findAnyChain(int cells) {
            Optional<Chain> chain = Optional.empty();
            if (idle.size() >= minStages) {
                chain = new ChainFinder(model, idle, cells, view.distances()).find(minStages);
            }
            return chain.isPresent()
                    ? chain
                    : new ChainFinder(model, all(), cells, view.distances()).find(minStages);
        }

        private List<WorkerAllocation> all() {
            List<WorkerAllocation> sorted = all == null ? eligibleWorkers(model, false) : all;
            all = sorted;
            return sorted;
        }
    }

    private List<WorkerAllocation> eligibleWorkers(ModelAllocation model, boolean idleOnly) {
        byFreeMemory.sort(WorkerRoster.MOST_FREE_FIRST);
        List<WorkerAllocation> eligible = new ArrayList<>();
        for (WorkerAllocation worker : byFreeMemory) {
            if ((!idleOnly || worker.isIdle())
                    && worker.canLoad(model.spec())
                    && (!model.requiresImageSupport() || worker.computesImageRows())) {
                eligible.add(worker);
            }
        }
        return eligible;
    }

    private int minStagesFor(ModelAllocation model) {
        if (model.spec().minStages() <= 1) {
            return 1;
        }
        int count =
                capableWorkers.computeIfAbsent(
                        model.spec().architecture() + " " + model.spec().oldestRelease(),
                        _ ->
                                (int)
                                        workers.stream()
                                                .filter(worker -> worker.canLoad(model.spec()))
                                                .count());
        return ChainFinder.minStages(model.spec(), count);
    }

    /**
     * Rebuilds a chain that has fewer stages than requested or a far smaller KV cache than
     * possible, but only if the handover needs no downtime.
     */
    void improve(ModelAllocation model) {
        boolean tooFewStages = model.stages() < minStagesFor(model);
        int maxCells = desiredCells(model);
        boolean cacheTooSmall = model.kvCells() < maxCells / REBUILD_KV_FACTOR;
        if ((!tooFewStages && !cacheTooSmall) || model.startsFromDisk()) {
            return;
        }
        int minCells = tooFewStages ? model.kvCells() : model.kvCells() * REBUILD_KV_FACTOR + 1;
        List<PlannedShard> old = model.clear();
        Candidates candidates = new Candidates(model);
        for (int cells = maxCells; cells >= Math.min(maxCells, minCells); cells /= 2) {
            Optional<Chain> chain = candidates.findChain(cells);
            if (chain.isPresent()) {
                chain.get().assignTo(model);
                if (new Handover(model).canComplete()) {
                    return;
                }
                model.clear();
            }
        }
        old.forEach(model::add);
    }
}
