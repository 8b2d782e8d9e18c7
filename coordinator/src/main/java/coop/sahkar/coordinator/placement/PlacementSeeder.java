package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.routing.Coverage;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * Seeds a plan with the active placement, for the workers that are present and can still hold their
 * shards.
 */
final class PlacementSeeder {
    private final PlanInput input;
    private final WorkerRoster roster;
    private final Map<String, ModelAllocation> models;

    /**
     * Creates a seeder for one plan.
     *
     * @param models by id, sorted by id
     */
    PlacementSeeder(PlanInput input, WorkerRoster roster, Map<String, ModelAllocation> models) {
        this.input = input;
        this.roster = roster;
        this.models = models;
    }

    /** Assigns every worker the shards it already has. */
    void seed() {
        markAvailability(input, models);
        SortedMapCursor<List<AssignedShard>> current =
                new SortedMapCursor<>(input.current().assignments());
        for (WorkerAllocation worker : roster.all()) {
            List<AssignedShard> assigned = current.seek(worker.id());
            if (assigned != null) {
                seed(worker, assigned, true);
                seed(worker, assigned, false);
            }
        }
        roster.leaving().forEach(this::seedLeaving);
        models.values().forEach(ModelAllocation::markInitial);
        models.values().forEach(PlacementSeeder::dropTextOnlyShards);
        models.values().forEach(this::keepOneShardPerWorker);
        models.values().forEach(PlacementSeeder::dropSmallerCaches);
    }

    /** Records in each model which layers workers serve or have on disk. */
    static void markAvailability(PlanInput input, Map<String, ModelAllocation> models) {
        input.workers().forEach(worker -> markAvailability(worker, models));
        input.leaving().forEach(worker -> markAvailability(worker, models));
    }

    private static void markAvailability(PlanWorker worker, Map<String, ModelAllocation> models) {
        for (AssignedShard served : worker.serving()) {
            ModelAllocation model = models.get(served.modelId());
            if (model != null) {
                model.markServed(served.span());
            }
        }
        for (HeldShard held : worker.onDisk()) {
            ModelAllocation model = models.get(held.modelId());
            if (model != null) {
                model.markStored(held.span());
            }
        }
    }

    /**
     * Records what a leaving worker still serves. Shards it was already told to drop are not
     * restored.
     */
    private void seedLeaving(WorkerAllocation worker) {
        for (AssignedShard shard : input.current().of(worker.id())) {
            ModelAllocation model = models.get(shard.modelId());
            if (model != null && worker.serves(shard.modelId(), shard.span())) {
                model.addLeaving(new PlannedShard(worker, model, shard.span(), shard.kvCells()));
            }
        }
    }

    /**
     * Restores a worker's serving or not yet serving shards. A serving shard is kept despite
     * earlier failures. A disconnected worker keeps its shards without a memory check, because its
     * GPU memory is unknown until it reports again.
     */
    private void seed(WorkerAllocation worker, List<AssignedShard> assigned, boolean serving) {
        for (AssignedShard shard : assigned) {
            ModelAllocation model = models.get(shard.modelId());
            boolean matchesPass =
                    model != null && worker.serves(shard.modelId(), shard.span()) == serving;
            if (model != null
                    && matchesPass
                    && model.spec().cuts().allow(shard.span())
                    && (serving || worker.accepts(model, shard.span()))
                    && (!worker.isReporting()
                            || model.costs().memoryBytes(shard.span(), shard.kvCells(), worker)
                                    <= worker.freeBytes())) {
                model.assign(worker, shard.span(), shard.kvCells());
            }
        }
    }

    /**
     * Reduces each worker to one shard of the model. During a handover a worker has two, the old
     * and the new; the new split scored better before and does so again. Of a regular shard and a
     * standby, either may be better; the other is assigned again later if needed.
     */
    private void keepOneShardPerWorker(ModelAllocation model) {
        SortedMap<Integer, List<PlannedShard>> multiShard = new TreeMap<>();
        for (PlannedShard shard : model.shards()) {
            if (shard.worker().shards().size() == 1) {
                continue;
            }
            multiShard.computeIfAbsent(shard.worker().index(), _ -> new ArrayList<>()).add(shard);
        }
        multiShard.values().removeIf(shards -> shards.size() == 1);
        if (multiShard.isEmpty()) {
            return;
        }
        List<List<Span>> chains = Chains.all(model.blockCount(), model.spans());
        List<PlannedShard> best = List.of();
        double bestScore = -1;
        for (List<Span> chain : chains.isEmpty() ? List.of(List.<Span>of()) : chains) {
            List<PlannedShard> dropped = new ArrayList<>();
            for (List<PlannedShard> shards : multiShard.values()) {
                PlannedShard kept = shardToKeep(shards, chain);
                shards.stream().filter(shard -> shard != kept).forEach(dropped::add);
            }
            dropped.forEach(model::remove);
            double score = score(model);
            if (score > bestScore) {
                best = List.copyOf(dropped);
                bestScore = score;
            }
            dropped.forEach(model::add);
        }
        best.forEach(model::remove);
        multiShard.values().forEach(shards -> preferBetterShard(model, shards));
    }

    /**
     * Drops replicas whose KV cache is smaller than the best chain's; they are added back at the
     * end of planning.
     */
    private static void dropSmallerCaches(ModelAllocation model) {
        int cells = model.kvCells();
        if (model.isCovered()) {
            for (PlannedShard shard : List.copyOf(model.shards())) {
                if (shard.kvCells() < cells) {
                    model.remove(shard);
                }
            }
        }
    }

    private static void dropTextOnlyShards(ModelAllocation model) {
        if (model.requiresImageSupport()) {
            model.shards().stream()
                    .filter(shard -> !shard.worker().supportsImages(shard.span()))
                    .toList()
                    .forEach(model::remove);
        }
    }

    /** Switches to another of a worker's shards if that improves the score. */
    private static void preferBetterShard(ModelAllocation model, List<PlannedShard> shards) {
        for (PlannedShard other : shards) {
            double score = score(model);
            List<PlannedShard> kept = shards.stream().filter(model.shards()::contains).toList();
            kept.forEach(model::remove);
            model.add(other);
            if (score(model) <= score) {
                model.remove(other);
                kept.forEach(model::add);
            }
        }
    }

    private static PlannedShard shardToKeep(List<PlannedShard> shards, List<Span> chain) {
        PlannedShard kept = null;
        for (PlannedShard shard : shards) {
            boolean better = kept == null || shard.kvCells() > kept.kvCells();
            if (better && chain.contains(shard.span())) {
                kept = shard;
            }
        }
        return kept == null ? shards.getFirst() : kept;
    }

    /**
     * Scores a model's shards: having the requested number of stages counts most, then throughput
     * and KV cache size. An uncovered model scores below any covered one, and lower the more layers
     * are missing.
     */
    private static double score(ModelAllocation model) {
        int stages = model.stages();
        if (stages == 0) {
            int missing = 0;
            for (Span gap : Coverage.missing(model.blockCount(), List.copyOf(model.spans()))) {
                missing += gap.length();
            }
            return 1 - (double) missing / model.blockCount();
        }
        boolean enoughStages = stages >= Math.max(1, model.spec().minStages());
        return (enoughStages ? 1e12 : 1) * (1 + throughput(model)) * model.kvCells();
    }

    private static double throughput(ModelAllocation model) {
        List<Integer> splitPoints = new ArrayList<>();
        TreeSet<Integer> cuts = new TreeSet<>();
        for (Span span : model.spans()) {
            cuts.add(span.first());
            cuts.add(span.end());
        }
        splitPoints.addAll(cuts);
        double[][] rates = new double[splitPoints.size()][splitPoints.size()];
        for (PlannedShard shard : model.shards()) {
            int first = splitPoints.indexOf(shard.span().first());
            int end = splitPoints.indexOf(shard.span().end());
            rates[first][end] += 1e9 / shard.tokenNanos();
        }
        return MaxFlow.compute(rates);
    }
}
