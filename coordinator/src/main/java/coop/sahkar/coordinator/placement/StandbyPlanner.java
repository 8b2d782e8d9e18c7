package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;

/**
 * Adds standby replicas for spans with a single holder when no worker outside the model has memory
 * for a full-size replica. A worker then takes a second span next to its own, or a span with a
 * smaller KV cache.
 *
 * <p>It uses leftover memory: nothing else relies on a standby shard, and it yields to any other
 * shard.
 */
final class StandbyPlanner {
    /** The maximum number of standby shards per model. */
    private static final int MAX_PER_MODEL = 16;

    private final ModelAllocation model;
    private final List<WorkerAllocation> workers;
    private final int minCells;

    private final boolean allowNew;

    /**
     * Until all workers have reported, it only keeps standbys: new ones might be undone at once.
     */
    StandbyPlanner(ModelAllocation model, List<WorkerAllocation> workers, PlanInput input) {
        this.model = model;
        this.workers = workers;
        this.minCells = input.minKvPositions();

        this.allowNew = input.allReporting();
    }

    /**
     * Returns the KV positions that remain for sessions after losing any one worker, once standbys
     * are added; 0 if a single point of failure remains. The added shards stay assigned. Workers
     * with memory for a full-size replica get one first, as {@link ReplicaPlanner} will do, and
     * smaller ones use the rest.
     */
    static int cellsAfterLoss(
            ModelAllocation model, List<WorkerAllocation> workers, PlanInput input) {
        StandbyPlanner planner = new StandbyPlanner(model, workers, input);
        planner.assignStandbys(model.kvCells());
        planner.add();
        return cellsAfterLoss(model);
    }

    /** Adds standby replicas with the largest KV cache that lets every span have one. */
    void add() {
        List<PlannedShard> best = List.of();
        for (int cells = model.kvCells(); cells >= minCells && hasCriticalSpan(); cells /= 2) {
            List<PlannedShard> assigned = assignStandbys(cells);
            if (!hasCriticalSpan()) {
                return;
            }
            best = assigned.size() > best.size() ? assigned : best;
            assigned.reversed().forEach(model::remove);
        }
        best.forEach(model::add);
    }

    private static int cellsAfterLoss(ModelAllocation model) {
        int remaining = model.kvCells();
        for (Span span : model.spans()) {
            List<Integer> cells =
                    model.shards().stream()
                            .filter(shard -> shard.span().equals(span))
                            .map(PlannedShard::kvCells)
                            .sorted(Comparator.reverseOrder())
                            .toList();
            remaining = isCritical(model, span) ? 0 : remaining;
            remaining = cells.size() > 1 ? Math.min(remaining, cells.get(1)) : remaining;
        }
        return remaining;
    }

    private boolean hasCriticalSpan() {
        return model.spans().stream().anyMatch(span -> isCritical(model, span));
    }

    private List<PlannedShard> assignStandbys(int cells) {
        List<PlannedShard> assigned = new ArrayList<>();
        for (Span span : List.copyOf(model.spans())) {
            boolean needed = isCritical(model, span);
            if (needed && assigned.size() < MAX_PER_MODEL) {
                List<PlannedShard> parts = keepParts(span, cells);
                assigned.addAll(parts);
                needed = parts.isEmpty();
            }
            while (assigned.size() < MAX_PER_MODEL && needed) {
                Optional<WorkerAllocation> standby = pickWorker(span, cells);
                standby.ifPresent(worker -> assigned.add(model.assign(worker, span, cells)));
                needed = standby.isPresent() && model.replicaCount(span) < 2;
            }
        }
        return assigned;
    }

    /**
     * Keeps the consecutive shards with which one worker already serves a span, as after a change
     * of split points. Returns them; empty if no worker does.
     */
    private List<PlannedShard> keepParts(Span span, int minPartCells) {
        for (WorkerAllocation worker : workers) {
            List<PlannedShard> parts = new ArrayList<>();
            int end = span.first();
            for (AssignedShard shard : worker.assigned()) {
                Span part = shard.span();
                int cells = model.plannedCells(shard);
                if (shard.modelId().equals(model.id())
                        && part.first() == end
                        && part.end() <= span.end()
                        && !part.equals(span)
                        && cells >= minPartCells
                        && worker.spec().serves(shard)
                        && model.canAssignAdditional(worker, part, cells)) {
                    parts.add(model.assign(worker, part, cells));
                    end = part.end();
                }
            }
            if (end == span.end()) {
                return parts;
            }
            parts.forEach(model::remove);
        }
        return List.of();
    }

    /** True if the span has one holder and that worker is a single point of failure. */
    static boolean isCritical(ModelAllocation model, Span span) {
        if (model.replicaCount(span) != 1) {
            return false;
        }
        for (PlannedShard shard : model.shards()) {
            if (shard.span().equals(span)) {
                Set<Span> remaining = new TreeSet<>(model.spans());
                shard.worker().shards().stream()
                        .filter(lost ->
                                lost.model() == model && model.replicaCount(lost.span()) == 1)
                        .forEach(lost -> remaining.remove(lost.span()));
                return Chains.minStages(model.blockCount(), remaining) == 0;
            }
        }
        return false;
    }

    /**
     * Prefers a worker that neither is nor becomes a head, then one that already has the shard,
     * then the smallest download, then the fewest shards of the model, then the most free memory.
     */
    private Optional<WorkerAllocation> pickWorker(Span span, int cells) {
        return workers.stream()
                .filter(worker -> isEligible(worker, span, cells))
                .min(
                        Comparator.comparing((WorkerAllocation worker) ->
                                        span.isHead() || holdsHead(worker, model))
                                .thenComparing(worker ->
                                        worker.assignedAtLeast(model, span, cells) == null)
                                .thenComparingLong(worker -> worker.missingBytes(model, span))
                                .thenComparingInt(worker -> worker.shardCount(model))
                                .thenComparingLong(worker -> -worker.freeBytes())
                                .thenComparingInt(WorkerAllocation::index));
    }

    private boolean isEligible(WorkerAllocation worker, Span span, int cells) {
        return (allowNew || worker.assignedAtLeast(model, span, cells) != null)
                && model.canAssignAdditional(worker, span, cells);
    }

    private static boolean holdsHead(WorkerAllocation worker, ModelAllocation model) {
        return worker.shards().stream()
                .anyMatch(shard -> shard.model() == model && shard.span().isHead());
    }
}
