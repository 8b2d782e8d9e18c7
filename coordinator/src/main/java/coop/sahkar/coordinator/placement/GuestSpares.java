package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.state.AssignedShard;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * Gives guests' workers spares of the models that members hold. No route of the members depends on
 * them, so they change in one step; an unassigned shard still finishes its responses.
 */
final class GuestSpares {

    /** What the spares were planned for. Downloads and loads do not change it. */
    private List<Object> plannedFor = List.of();

    private SortedMap<String, List<AssignedShard>> assignments = new TreeMap<>();

    /**
     * Returns the guests' shards, by worker id.
     *
     * @param input all workers, and the models to which the members give memory
     */
    SortedMap<String, List<AssignedShard>> plan(
            PlanInput input, Target members, Set<String> guests) {
        ActiveShards active = new ActiveShards(input);
        List<String> ready =
                input.models().stream()
                        .filter(model ->
                                !members.primary(model.id()).isEmpty()
                                        && active.serving(model)
                                                .containsAll(members.primary(model.id())))
                        .map(PlanModel::id)
                        .toList();
        List<Object> key =
                List.of(
                        members.assignments(),
                        ready,
                        input.models(),
                        input.kvPositions(),
                        Set.copyOf(guests),
                        input.workers().stream()
                                .map(worker -> worker.serving(List.of()).withOnDisk(List.of()))
                                .toList());
        if (!key.equals(plannedFor)) {
            plannedFor = key;
            assignments = place(input, members, guests, ready);
        }
        return assignments;
    }

    /** Makes the next plan start from the active placement, which another leader may change. */
    void invalidate() {
        plannedFor = List.of();
    }

    /**
     * Adds spares to the models that are {@code ready}: their primary chain serves. The others keep
     * their shards on guests, which may be their only route.
     */
    private static SortedMap<String, List<AssignedShard>> place(
            PlanInput input, Target members, Set<String> guestIds, List<String> ready) {
        ActiveShards active = new ActiveShards(input);
        Map<String, ModelAllocation> models = ModelAllocation.of(input);
        List<WorkerAllocation> guests = new ArrayList<>();
        int index = 0;
        for (PlanWorker spec : input.workers()) {
            boolean guest = guestIds.contains(spec.id());
            List<AssignedShard> shards =
                    new ArrayList<>(
                            guest ? active.assigned(spec.id()) : members.shardsOf(spec.id()));
            WorkerAllocation worker = Layout.seed(input, models, spec, index++, shards);
            if (guest) {
                guests.add(worker);
            }
        }
        List<ModelAllocation> served =
                models.values().stream().filter(model -> ready.contains(model.id())).toList();
        served.forEach(model -> adoptPrimary(model, members.primary(model.id()), guestIds));
        List<WorkerAllocation> available =
                guests.stream()
                        .filter(worker ->
                                worker.isReporting() && !worker.spec().traits().stopsSoon())
                        .toList();
        new ReplicaPlanner(
                        served.stream().filter(ModelAllocation::isCovered).toList(),
                        available,
                        new PrimaryChains(input, active, available),
                        input.hasConstantChurn())
                .addReplicas();
        SortedMap<String, List<AssignedShard>> all = new TreeMap<>();
        for (WorkerAllocation worker : guests) {
            new ExtraCache(input, active).distribute(worker);
            if (!worker.isIdle()) {
                all.put(
                        worker.id(),
                        worker.shards().stream().map(shard -> shard.replica().shard()).toList());
            }
        }
        return all;
    }

    /**
     * A guest's cache has the primary chain's size, so that it never changes the model's context.
     */
    private static void adoptPrimary(
            ModelAllocation model, List<Replica> chain, Set<String> guestIds) {
        model.setPrimary(
                chain.stream()
                        .flatMap(stage ->
                                model.shards().stream()
                                        .filter(shard ->
                                                shard.worker().id().equals(stage.workerId())
                                                        && shard.span().equals(stage.span())))
                        .toList());
        model.shards().stream()
                .filter(shard ->
                        guestIds.contains(shard.worker().id())
                                && shard.kvCells() != model.kvCells())
                .toList()
                .forEach(model::remove);
        model.removeOrphans();
    }
}
