package coop.sahkar.coordinator.placement;

import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Make-before-break transition for one model: a served model keeps a serving chain throughout a
 * placement change. If old and new shards fit in memory together, the number of single points of
 * failure does not grow meanwhile either. An outgoing shard stays until its replacement serves; a
 * new shard that does not fit next to it waits until then.
 *
 * <p>An incomplete model has no chain to break but could lose the last copy of a layer. So a shard
 * with layers that no other worker serves stays until another does, if it fits next to the new
 * assignment. If the download then fails, a returning worker finds the other shards as it left
 * them.
 */
final class Handover {
    /** A limit on critical workers that allows any number, as long as a chain exists. */
    private static final int ANY_CHAIN = Integer.MAX_VALUE - 1;

    private final ModelAllocation model;
    private final List<PlannedShard> initial;
    private final List<PlannedShard> target;
    private final List<PlannedShard> outgoing = new ArrayList<>();
    private final List<PlannedShard> retained = new ArrayList<>();

    /** True if the shards serving now form a chain. */
    private final boolean hasChain;

    /** True if they form a chain without the leaving workers. */
    private final boolean hasChainWithoutLeavers;

    /** The maximum number of single points of failure during the transition. */
    private int maxCriticalWorkers = ANY_CHAIN;

    /** Creates the transition for a model whose current shards are the target placement. */
    Handover(ModelAllocation model) {
        this.model = model;
        // Leaving workers come first, so that of two removable shards theirs is removed.
        this.initial = new ArrayList<>(model.leavingShards());
        initial.addAll(model.initialShards());
        this.target = List.copyOf(model.shards());
        // Prefer not to drop a shard by relying on workers that are only assumed to be serving.
        this.hasChain = classify(true) || classify(false);
        List<PlannedShard> all = new ArrayList<>(retained);
        all.addAll(outgoing);
        this.hasChainWithoutLeavers = hasChain && formsChain(withoutLeavers(all));
        if (hasChain && !outgoing.isEmpty()) {
            int initial = Redundancy.criticalWorkers(model.blockCount(), all);
            int after = Redundancy.criticalWorkers(model.blockCount(), target);
            maxCriticalWorkers = Math.min(ANY_CHAIN, Math.max(initial, after));
            List<PlannedShard> needed = stillNeeded(outgoing, retained);
            if (!withFittingTargets(needed).containsAll(target) || blocksReload(needed)) {
                maxCriticalWorkers = ANY_CHAIN;
            }
        }
    }

    /** True if these outgoing shards hold memory that another model's reload needs. */
    private static boolean blocksReload(List<PlannedShard> needed) {
        return needed.stream()
                .flatMap(shard -> shard.worker().shards().stream())
                .anyMatch(other ->
                        other.model().transition() == ModelAllocation.Transition.RELOAD
                                && !other.isSpare()
                                && !fits(other, needed));
    }

    /**
     * Sorts the serving shards into retained and outgoing. Returns true if together they form a
     * chain.
     */
    private boolean classify(boolean reportedOnly) {
        outgoing.clear();
        retained.clear();
        for (PlannedShard shard : initial) {
            if (shard.isServing() && (shard.worker().isReporting() || !reportedOnly)) {
                (isInTarget(shard) ? retained : outgoing).add(shard);
            }
        }
        List<PlannedShard> all = new ArrayList<>(retained);
        all.addAll(outgoing);
        return formsChain(all);
    }

    private static boolean isInTarget(PlannedShard shard) {
        for (PlannedShard assigned : shard.worker().shards()) {
            if (assigned.model() == shard.model() && assigned.sameAs(shard)) {
                return true;
            }
        }
        return false;
    }

    /** True if the shards that serve now form a chain, with those of leaving workers. */
    boolean hasChain() {
        return hasChain;
    }

    /** Returns the outgoing shards that keep the model served until the target does. */
    List<PlannedShard> bridge() {
        return hasChain ? stillNeeded(outgoing, retained) : List.of();
    }

    /** True if the target is reached once every assigned shard starts serving. */
    boolean canComplete() {
        List<PlannedShard> needed = stillNeeded(outgoing, retained);
        while (!needed.isEmpty()) {
            List<PlannedShard> reached = new ArrayList<>(withFittingTargets(needed));
            reached.removeAll(needed);
            List<PlannedShard> remaining = stillNeeded(needed, reached);
            if (remaining.size() == needed.size()) {
                return false;
            }
            needed = remaining;
        }
        return true;
    }

    /**
     * Sets the model's shards to the next step: those that must stay, plus the target shards that
     * fit next to them.
     */
    void applyNextStep() {
        List<PlannedShard> needed = stillNeeded(outgoing, retained);
        if (!hasChain) {
            List<PlannedShard> kept = new ArrayList<>();
            for (PlannedShard shard : needed) {
                if (hasMemoryFor(shard, kept)
                        || !(model.staysObtainable(shard) || isReassigned(shard))) {
                    kept.add(shard);
                }
            }
            needed = kept;
        }
        if (!needed.isEmpty()) {
            List<PlannedShard> nextStep = withFittingTargets(needed);
            model.clear();
            nextStep.forEach(model::add);
        }
    }

    /** True if a shard fits next to its worker's new assignment and the other shards that stay. */
    private static boolean hasMemoryFor(PlannedShard retainedShard, List<PlannedShard> others) {
        long free = retainedShard.worker().freeBytes();
        for (PlannedShard other : others) {
            free -= other.worker() == retainedShard.worker() ? other.memoryBytes() : 0;
        }
        return free >= retainedShard.memoryBytes();
    }

    /** True if the shard's worker is assigned the same layers again. */
    private static boolean isReassigned(PlannedShard shard) {
        return shard.worker().shards().stream()
                .anyMatch(assigned ->
                        assigned.model() == shard.model() && isCoveredBy(shard, List.of(assigned)));
    }

    private List<PlannedShard> withFittingTargets(List<PlannedShard> needed) {
        List<PlannedShard> nextStep = new ArrayList<>(needed);
        for (PlannedShard shard : target) {
            if (initial.stream().anyMatch(shard::sameAs) || fits(shard, needed)) {
                nextStep.add(shard);
            }
        }
        return nextStep;
    }

    private static boolean fits(PlannedShard shard, List<PlannedShard> needed) {
        long free = shard.worker().freeBytes();
        for (PlannedShard retainedShard : needed) {
            if (retainedShard.worker() == shard.worker()) {
                free -= retainedShard.memoryBytes();
                if (retainedShard.model() == shard.model()
                        && retainedShard.span().equals(shard.span())) {
                    return false;
                }
            }
        }
        return free >= 0;
    }

    /**
     * Returns the candidates that must stay because, with only {@code others}, there would be no
     * chain or too many critical workers. For an incomplete model, returns those that hold the only
     * copy of a layer.
     */
    private List<PlannedShard> stillNeeded(
            List<PlannedShard> candidates, List<PlannedShard> others) {
        List<PlannedShard> kept = new ArrayList<>(candidates);
        for (PlannedShard shard : candidates) {
            kept.remove(shard);
            List<PlannedShard> remaining = new ArrayList<>(others);
            remaining.addAll(kept);
            if (!(hasChain ? isRemovable(shard, remaining) : isCoveredBy(shard, remaining))) {
                kept.add(shard);
            }
        }
        return kept;
    }

    /**
     * True if an equally redundant chain remains without the shard. A shard is never dropped in
     * favor of a leaving worker.
     */
    private boolean isRemovable(PlannedShard shard, List<PlannedShard> remaining) {
        boolean onLeavingWorker = model.leavingShards().contains(shard);
        return Redundancy.criticalWorkers(model.blockCount(), remaining) <= maxCriticalWorkers
                && formsChain(remaining)
                && (onLeavingWorker
                        || !hasChainWithoutLeavers
                        || formsChain(withoutLeavers(remaining)));
    }

    private List<PlannedShard> withoutLeavers(List<PlannedShard> shards) {
        return shards.stream().filter(shard -> !model.leavingShards().contains(shard)).toList();
    }

    /** True if every layer of the shard is in one of the others. */
    private static boolean isCoveredBy(PlannedShard shard, List<PlannedShard> others) {
        for (int block = shard.span().first(); block < shard.span().end(); block++) {
            int layer = block;
            if (others.stream()
                    .noneMatch(o -> o.span().first() <= layer && layer < o.span().end())) {
                return false;
            }
        }
        return true;
    }

    private boolean formsChain(List<PlannedShard> shards) {
        Set<Span> spans = new LinkedHashSet<>();
        Set<WorkerAllocation> workers = new LinkedHashSet<>();
        for (PlannedShard shard : shards) {
            spans.add(shard.span());
            workers.add(shard.worker());
        }
        if (Chains.minStages(model.blockCount(), spans) == 0) {
            return false;
        }
        return workers.size() == shards.size()
                || formsMultiStageChain(shards)
                || Chains.all(model.blockCount(), spans).stream()
                        .anyMatch(chain -> hasDistinctWorkers(chain, shards));
    }

    /**
     * Checks for a chain of multi-stage workers only, so that a single-stage worker (such as a new
     * one on an older release) does not invalidate their route.
     */
    private boolean formsMultiStageChain(List<PlannedShard> shards) {
        Set<Span> spans = new LinkedHashSet<>();
        for (PlannedShard shard : shards) {
            if (shard.worker().supportsMultiStage()) {
                spans.add(shard.span());
            }
        }
        return Chains.minStages(model.blockCount(), spans) > 0;
    }

    /** True if every span of the chain can have its own worker (bipartite matching). */
    private static boolean hasDistinctWorkers(List<Span> chain, List<PlannedShard> shards) {
        Map<WorkerAllocation, Span> matching = new LinkedHashMap<>();
        for (Span span : chain) {
            if (!tryMatch(span, shards, matching, new LinkedHashSet<>())) {
                return false;
            }
        }
        return true;
    }

    /** Matches a span to a worker, reassigning earlier matches if necessary. */
    private static boolean tryMatch(
            Span span,
            List<PlannedShard> shards,
            Map<WorkerAllocation, Span> matching,
            Set<WorkerAllocation> tried) {
        for (PlannedShard shard : shards) {
            WorkerAllocation worker = shard.worker();
            if (shard.span().equals(span) && tried.add(worker)) {
                Span other = matching.get(worker);
                if (other == null || tryMatch(other, shards, matching, tried)) {
                    matching.put(worker, span);
                    return true;
                }
            }
        }
        return false;
    }
}
