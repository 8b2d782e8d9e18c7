package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.IntStream;

/** Workers that carry out every plan, with disks that keep every shard. */
final class PlannedPool {
    private static final int MAX_PLANS = 16;

    private final Map<String, Set<HeldShard>> disks = new TreeMap<>();
    private final Distances distances;

    List<PlanModel> models;
    int kvPositions = 16_384;
    Placement placement = Placement.EMPTY;
    Plan plan = new Plan(Target.NONE, Step.NONE);

    /** The placements that the last {@link #settle} went through. */
    final List<Placement> steps = new ArrayList<>();

    /** The layer bytes that it downloaded. */
    long fetchedBytes;

    /** Whether a served model had to wait for one of those downloads. */
    boolean stoppedForDownload;

    PlannedPool(Distances distances, PlanModel... models) {
        this.distances = distances;
        this.models = List.of(models);
    }

    PlanInput input(List<PlanWorker> workers) {
        List<PlanWorker> reporting =
                workers.stream()
                        .map(worker ->
                                worker.serving(placement.of(worker.id()))
                                        .withOnDisk(List.copyOf(disk(worker.id()))))
                        .toList();
        return new PlanInput(reporting, List.of(), models, placement, kvPositions, 256)
                .withDistances(distances);
    }

    /** Plans until nothing changes. */
    PlannedPool settle(List<PlanWorker> workers) {
        steps.clear();
        fetchedBytes = 0;
        stoppedForDownload = false;
        for (int step = 0; step < MAX_PLANS; step++) {
            PlanInput before = input(workers);
            plan = Plan.next(before);
            if (plan.assignments().equals(placement.assignments()) && plan.prefetches().isEmpty()) {
                return this;
            }
            Placement previous = placement;
            placement =
                    new Placement(
                            previous.generation() + 1, previous.generation(), plan.assignments());
            if (!placement.assignments().equals(previous.assignments())) {
                steps.add(placement);
            }
            PlanInput fromDisks =
                    before.withWorkers(
                            workers.stream()
                                    .map(worker ->
                                            worker.serving(
                                                    placement.of(worker.id()).stream()
                                                            .filter(shard ->
                                                                    missingBytes(
                                                                                    worker.id(),
                                                                                    shard.modelId(),
                                                                                    shard.span())
                                                                            == 0)
                                                            .toList()))
                                    .toList());
            stoppedForDownload |=
                    models.stream()
                            .anyMatch(model ->
                                    hasChain(before, model) && !hasChain(fromDisks, model));
            workers.forEach(worker ->
                    placement
                            .of(worker.id())
                            .forEach(shard ->
                                    store(
                                            worker.id(),
                                            new HeldShard(shard.modelId(), shard.span()))));
            plan.prefetches().forEach((id, shards) -> shards.forEach(shard -> store(id, shard)));
        }
        throw new AssertionError("the placement does not converge: " + steps);
    }

    private static boolean hasChain(PlanInput input, PlanModel model) {
        List<Span> spans =
                input.workers().stream()
                        .flatMap(worker -> worker.serving().stream())
                        .filter(shard -> shard.modelId().equals(model.id()))
                        .map(AssignedShard::span)
                        .toList();
        return Chains.minStages(model.cuts().blockCount(), spans) > 0;
    }

    private Set<HeldShard> disk(String workerId) {
        return disks.computeIfAbsent(workerId, _ -> new LinkedHashSet<>());
    }

    private void store(String workerId, HeldShard shard) {
        fetchedBytes += missingBytes(workerId, shard.modelId(), shard.span());
        disk(workerId).add(shard);
    }

    private long missingBytes(String workerId, String modelId, Span span) {
        PlanModel model =
                models.stream().filter(m -> m.id().equals(modelId)).findFirst().orElseThrow();
        return IntStream.range(span.first(), span.end())
                .filter(layer ->
                        disk(workerId).stream()
                                .noneMatch(held ->
                                        held.modelId().equals(modelId)
                                                && held.span()
                                                        .overlaps(new Span(layer, layer + 1))))
                .mapToLong(model.footprint().blockBytes()::get)
                .sum();
    }

    /** Returns the first model's context on these workers; 0 if they do not serve it. */
    int context(List<PlanWorker> workers) {
        PlanModel model = models.getFirst();
        Map<Span, Integer> cells = new TreeMap<>();
        workers.forEach(worker ->
                placement.of(worker.id()).stream()
                        .filter(shard -> shard.modelId().equals(model.id()))
                        .forEach(shard -> cells.merge(shard.span(), shard.kvCells(), Math::max)));
        return Math.min(
                model.sessionPositions(), Chains.maxKvCells(model.cuts().blockCount(), cells));
    }
}
