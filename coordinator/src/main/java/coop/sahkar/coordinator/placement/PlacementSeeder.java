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

/** Takes over the placement in force, as far as its workers are here and can still hold it. */
final class PlacementSeeder {
    private final PlanInput view;
    private final WorkerRoster roster;
    private final Map<String, ModelAllocation> models;

    /**
     * @param models by id, in the order of their ids
     */
    PlacementSeeder(PlanInput view, WorkerRoster roster, Map<String, ModelAllocation> models) {
        this.view = view;
        this.roster = roster;
        this.models = models;
    }

    /** Gives everybody what they have. */
    void keep() {
        hear(view, models);
        SortedMapCursor<List<AssignedShard>> current =
                new SortedMapCursor<>(view.current().assignments());
        for (WorkerAllocation load : roster.all()) {
            List<AssignedShard> had = current.of(load.id());
            if (had != null) {
                keep(load, had, true);
                keep(load, had, false);
            }
        }
        roster.leaving().forEach(this::leaves);
        models.values().forEach(ModelAllocation::stands);
        models.values().forEach(this::oneEach);
        models.values().forEach(PlacementSeeder::withoutSmaller);
    }

    /** Tells the models what workers serve of them, and what lies on their disks. */
    static void hear(PlanInput view, Map<String, ModelAllocation> models) {
        view.workers().forEach(worker -> hear(worker, models));
        view.leaving().forEach(worker -> hear(worker, models));
    }

    private static void hear(PlanWorker worker, Map<String, ModelAllocation> models) {
        for (AssignedShard served : worker.serving()) {
            ModelAllocation model = models.get(served.modelId());
            if (model != null) {
                model.servedSomewhere(served.span());
            }
        }
        for (HeldShard held : worker.held()) {
            ModelAllocation model = models.get(held.modelId());
            if (model != null) {
                model.heldSomewhere(held.span());
            }
        }
    }

    /** What one that leaves was told to give up it does not take back. */
    private void leaves(WorkerAllocation load) {
        for (AssignedShard shard : view.current().of(load.id())) {
            ModelAllocation model = models.get(shard.modelId());
            if (model != null && load.serves(shard.modelId(), shard.span())) {
                model.leaves(new PlannedShard(load, model, shard.span(), shard.kvCells()));
            }
        }
    }

    /**
     * What a worker serves it can load, whatever failed there before. One that is away has what it
     * had; what it lends on graphics cards it says only when it is back.
     */
    private void keep(WorkerAllocation load, List<AssignedShard> had, boolean serving) {
        for (AssignedShard shard : had) {
            ModelAllocation model = models.get(shard.modelId());
            boolean counts = model != null && load.serves(shard.modelId(), shard.span()) == serving;
            if (model != null
                    && counts
                    && model.model().cuts().allow(shard.span())
                    && (serving || load.takes(model, shard.span()))
                    && (!load.heard()
                            || model.costs().bytes(shard.span(), shard.kvCells())
                                    <= load.freeBytes())) {
                model.give(load, shard.span(), shard.kvCells());
            }
        }
    }

    /**
     * In the middle of a change a worker has two spans of a model, the old and the new. The better
     * cut is the one that the change leads to; it was found better before, and is again. Of a part
     * and a spare beside it, either may be the better one to count on; the other is given again if
     * it is needed.
     */
    private void oneEach(ModelAllocation model) {
        SortedMap<Integer, List<PlannedShard>> several = new TreeMap<>();
        for (PlannedShard shard : model.shards()) {
            if (shard.load().shards().size() == 1) {
                continue;
            }
            several.computeIfAbsent(shard.load().index(), _ -> new ArrayList<>()).add(shard);
        }
        several.values().removeIf(shards -> shards.size() == 1);
        if (several.isEmpty()) {
            return;
        }
        List<List<Span>> chains = Chains.all(model.blocks(), model.spans());
        List<PlannedShard> best = List.of();
        double bestWorth = -1;
        for (List<Span> chain : chains.isEmpty() ? List.of(List.<Span>of()) : chains) {
            List<PlannedShard> dropped = new ArrayList<>();
            for (List<PlannedShard> shards : several.values()) {
                PlannedShard kept = kept(shards, chain);
                shards.stream().filter(shard -> shard != kept).forEach(dropped::add);
            }
            dropped.forEach(model::take);
            double worth = worth(model);
            if (worth > bestWorth) {
                best = List.copyOf(dropped);
                bestWorth = worth;
            }
            dropped.forEach(model::put);
        }
        best.forEach(model::take);
        several.values().forEach(shards -> exchange(model, shards));
    }

    /**
     * Copies that have room for fewer positions than a chain of others are given again at the end.
     */
    private static void withoutSmaller(ModelAllocation model) {
        int cells = model.kvCells();
        if (model.covered()) {
            for (PlannedShard shard : List.copyOf(model.shards())) {
                if (shard.kvCells() < cells) {
                    model.take(shard);
                }
            }
        }
    }

    /** Counts on another of a worker's shards, if more passes then. */
    private static void exchange(ModelAllocation model, List<PlannedShard> shards) {
        for (PlannedShard other : shards) {
            double worth = worth(model);
            List<PlannedShard> kept = shards.stream().filter(model.shards()::contains).toList();
            kept.forEach(model::take);
            model.put(other);
            if (worth(model) <= worth) {
                model.take(other);
                kept.forEach(model::put);
            }
        }
    }

    private static PlannedShard kept(List<PlannedShard> shards, List<Span> chain) {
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
     * More where more stages that are asked for are there, then where more passes and longer
     * sessions have room; without a chain less than with any, and the less the more is missing.
     */
    private static double worth(ModelAllocation model) {
        int stages = model.stages();
        if (stages == 0) {
            int missing = 0;
            for (Span gap : Coverage.missing(model.blocks(), List.copyOf(model.spans()))) {
                missing += gap.length();
            }
            return 1 - (double) missing / model.blocks();
        }
        boolean asked = stages >= Math.max(1, model.model().minStages());
        return (asked ? 1e12 : 1) * (1 + passes(model)) * model.kvCells();
    }

    private static double passes(ModelAllocation model) {
        List<Integer> places = new ArrayList<>();
        TreeSet<Integer> cuts = new TreeSet<>();
        for (Span span : model.spans()) {
            cuts.add(span.first());
            cuts.add(span.end());
        }
        places.addAll(cuts);
        double[][] rates = new double[places.size()][places.size()];
        for (PlannedShard shard : model.shards()) {
            int first = places.indexOf(shard.span().first());
            int end = places.indexOf(shard.span().end());
            rates[first][end] += 1e9 / shard.nanos();
        }
        return MaxFlow.most(rates);
    }
}
