package coop.sahkar.coordinator.placement;

import com.google.common.collect.Iterables;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.routing.Coverage;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;

/** The active placement as the workers report it: what serves, and what fits beside it. */
final class ActiveShards {

    /** Whether a shard can start without a wait for its download; the best comes first. */
    enum Readiness {
        READY,
        /** It can be prefetched beside the assigned shards. */
        PENDING,
        /** The disk has no room until an assigned shard is gone. */
        NO_ROOM
    }

    private final Placement placement;
    private final Map<String, PlanModel> models = new LinkedHashMap<>();
    private final Map<String, PlanWorker> workers = new LinkedHashMap<>();
    private final Set<String> leaving = new TreeSet<>();
    private final Map<String, List<Replica>> serving = new LinkedHashMap<>();

    ActiveShards(PlanInput input) {
        placement = input.current();
        input.published().forEach(model -> models.put(model.id(), model));
        input.models().forEach(model -> models.put(model.id(), model));
        input.leaving().forEach(worker -> leaving.add(worker.id()));
        for (PlanWorker worker : Iterables.concat(input.leaving(), input.workers())) {
            workers.put(worker.id(), worker);
            List<AssignedShard> shards = loaded(worker);
            if (!isOvercommitted(worker, shards)) {
                shards.forEach(shard ->
                        serving.computeIfAbsent(shard.modelId(), _ -> new ArrayList<>())
                                .add(new Replica(worker, shard)));
            }
        }
    }

    private List<AssignedShard> loaded(PlanWorker worker) {
        List<AssignedShard> shards = assigned(worker.id());
        shards.removeIf(shard -> !worker.serves(shard));
        return shards;
    }

    /** True if a worker has to unload shards because it lends less now. Nothing relies on it. */
    boolean isOvercommitted(PlanWorker worker) {
        return isOvercommitted(worker, loaded(worker));
    }

    private boolean isOvercommitted(PlanWorker worker, List<AssignedShard> loaded) {
        return worker.reporting() && !fitsMemory(worker, loaded);
    }

    /** Returns the present workers, the leaving ones first. */
    Collection<PlanWorker> workers() {
        return workers.values();
    }

    PlanWorker worker(Replica replica) {
        return Objects.requireNonNull(workers.get(replica.workerId()));
    }

    boolean isLeaving(String workerId) {
        return leaving.contains(workerId);
    }

    boolean isStaying(String workerId) {
        return workers.containsKey(workerId) && !isLeaving(workerId);
    }

    /** Returns a new list of a worker's shards, without those of withdrawn models. */
    List<AssignedShard> assigned(String workerId) {
        List<AssignedShard> shards = new ArrayList<>(placement.of(workerId));
        shards.removeIf(shard ->
                !models.containsKey(shard.modelId()) || !model(shard).cuts().allow(shard.span()));
        return shards;
    }

    private PlanModel model(AssignedShard shard) {
        return Objects.requireNonNull(models.get(shard.modelId()));
    }

    /** Returns a model's assigned shards that serve, also on leaving workers. */
    List<Replica> serving(PlanModel model) {
        return serving.getOrDefault(model.id(), List.of());
    }

    List<Replica> staying(List<Replica> replicas) {
        return replicas.stream().filter(replica -> isStaying(replica.workerId())).toList();
    }

    List<Replica> reported(List<Replica> replicas) {
        return replicas.stream().filter(replica -> worker(replica).reporting()).toList();
    }

    boolean areReported(List<Replica> replicas) {
        return reported(replicas).size() == replicas.size();
    }

    /** True if the model is served without the leaving workers. */
    boolean isServed(PlanModel model) {
        return model.hasRoute(staying(serving(model)));
    }

    /** Returns the ids of those of the models that are {@linkplain #isServed served}. */
    Set<String> servedIds(List<PlanModel> candidates) {
        Set<String> ids = new TreeSet<>();
        candidates.stream().filter(this::isServed).forEach(model -> ids.add(model.id()));
        return ids;
    }

    /** True unless it is also served without the workers whose hours end soon. */
    boolean needsRepair(PlanModel model) {
        return !model.hasRoute(
                staying(serving(model)).stream()
                        .filter(replica -> !worker(replica).traits().stopsSoon())
                        .toList());
    }

    /** True if these replicas give the model a longer context than it has now. */
    boolean lengthensContext(PlanModel model, List<Replica> replicas) {
        return model.context(replicas) > model.context(staying(serving(model)));
    }

    long memoryBytes(PlanWorker worker, List<AssignedShard> shards) {
        return shards.stream()
                .mapToLong(s -> worker.memoryFor(model(s).footprint(), s.span(), s.kvCells()))
                .sum();
    }

    boolean fitsMemory(PlanWorker worker, List<AssignedShard> shards) {
        return shards.size() <= Limits.MAX_ASSIGNED_SHARDS
                && memoryBytes(worker, shards) <= worker.lentBytes();
    }

    /**
     * True if a shard can load while the others stay. Layers that find the GPU full stay in RAM
     * until their next load, which a primary chain cannot afford.
     */
    boolean fitsBeside(Replica added, List<AssignedShard> others, boolean primary) {
        PlanWorker worker = worker(added);
        List<AssignedShard> all = new ArrayList<>(others);
        all.add(added.shard());
        long gpuBytes = worker.gpus().bytes();
        return others.stream().noneMatch(other -> isSameFile(other, added.shard()))
                && fitsMemory(worker, all)
                && (fitsDisk(worker, all)
                        || all.stream().allMatch(s -> worker.stores(new Replica(worker, s).file())))
                && (!primary || gpuBytes == 0 || memoryBytes(worker, all) <= gpuBytes);
    }

    /** True if the two differ at most in their KV caches, so that a worker loads only one. */
    private static boolean isSameFile(AssignedShard one, AssignedShard other) {
        return one.withKvCells(other.kvCells()).equals(other);
    }

    boolean fitsDisk(PlanWorker worker, List<AssignedShard> shards) {
        return worker.diskHolds(
                shards.stream()
                        .map(shard -> shard.withKvCells(0))
                        .distinct()
                        .mapToLong(shard -> model(shard).footprint().weightBytes(shard.span()))
                        .sum());
    }

    /** Returns the readiness of one of several shards that must be on their disks at once. */
    Readiness readiness(Replica replica, List<Replica> together) {
        PlanWorker worker = worker(replica);
        if (worker.stores(replica.file())) {
            return Readiness.READY;
        }
        List<AssignedShard> files = assigned(worker.id());
        together.stream()
                .filter(other -> other.workerId().equals(worker.id()))
                .forEach(other -> files.add(other.shard()));
        if (fitsDisk(worker, files)) {
            return Readiness.PENDING;
        }
        return hasLayers(replica) ? Readiness.READY : Readiness.NO_ROOM;
    }

    /** Returns those of the shards that can be prefetched, and are not on their disks yet. */
    List<Replica> pending(List<Replica> shards) {
        return shards.stream().filter(one -> readiness(one, shards) == Readiness.PENDING).toList();
    }

    /** True if all of a shard's layers are on its worker's disk, in whichever files. */
    boolean hasLayers(Replica replica) {
        List<Span> stored =
                worker(replica)
                        .files()
                        .filter(file -> file.modelId().equals(replica.modelId()))
                        .map(HeldShard::span)
                        .toList();
        return Coverage.missing(replica.span().end(), stored).stream()
                .noneMatch(replica.span()::overlaps);
    }

    /**
     * True if a model may stop for a shard of its next chain, after any prefetch. It waits for a
     * download only if it is about to lose a worker, or if full disks block a longer context.
     */
    boolean mayStopFor(PlanModel model, Readiness readiness, List<Replica> chain) {
        return readiness.compareTo(Readiness.PENDING) <= 0
                || needsRepair(model)
                || (readiness == Readiness.NO_ROOM
                        && model.hasSource()
                        && lengthensContext(model, chain));
    }
}
