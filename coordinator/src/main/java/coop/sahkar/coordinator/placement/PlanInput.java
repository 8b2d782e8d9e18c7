package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Placement;
import java.util.List;
import java.util.SortedMap;

/**
 * Everything a plan depends on.
 *
 * @param workers those that are here, by id
 * @param leaving those that are about to leave: they are given nothing, and what they serve stays
 *     there only until others serve it
 * @param models in the order in which they have a claim on memory
 * @param current the placement in force
 * @param kvPositions positions every shard's KV cache should hold
 * @param minKvPositions fewest positions worth placing a model for
 */
public record PlanInput(
        List<PlanWorker> workers,
        List<PlanWorker> leaving,
        List<PlanModel> models,
        Placement current,
        int kvPositions,
        int minKvPositions) {
    public PlanInput {
        workers = List.copyOf(workers);
        leaving = List.copyOf(leaving);
        models = List.copyOf(models);
    }

    /** A pool that nobody is about to leave. */
    public PlanInput(
            List<PlanWorker> workers,
            List<PlanModel> models,
            Placement current,
            int kvPositions,
            int minKvPositions) {
        this(workers, List.of(), models, current, kvPositions, minKvPositions);
    }

    /** Whether a worker may be several stages of any route, as far as is known. */
    boolean severalStages() {
        return workers.stream().filter(PlanWorker::heard).allMatch(PlanWorker::severalStages);
    }

    /** Whether all workers have said what they can. */
    boolean allHeard() {
        return workers.stream().allMatch(PlanWorker::heard);
    }

    /** The same pool once it has done what was planned for it. */
    PlanInput after(Plan plan) {
        SortedMap<String, List<AssignedShard>> planned = plan.assignments();
        List<PlanWorker> serving =
                workers.stream()
                        .map(worker -> worker.serving(planned.getOrDefault(worker.id(), List.of())))
                        .toList();
        Placement placement = new Placement(current.generation() + 1, 0, planned);
        return new PlanInput(serving, leaving, models, placement, kvPositions, minKvPositions);
    }

    /** Whether draft models want memory beside heads. */
    boolean drafts() {
        return models.stream().anyMatch(model -> model.draftBytes() > 0);
    }

    /** The same, without draft models. */
    PlanInput withoutDrafts() {
        List<PlanModel> alone = models.stream().map(PlanModel::alone).toList();
        return new PlanInput(workers, leaving, alone, current, kvPositions, minKvPositions);
    }

    /** The same, with no worker's failures held against it. */
    PlanInput forgiving() {
        List<PlanWorker> forgiven = workers.stream().map(PlanWorker::forgiven).toList();
        return new PlanInput(forgiven, leaving, models, current, kvPositions, minKvPositions);
    }
}
