package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.state.AssignedShard;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * Where shards should be in the end. Soft state; {@link Step} leads there.
 *
 * @param assignments the shards of each worker that has any, by worker id
 * @param residents the models that get memory, by id, in the order of their priority
 * @param upcoming the chains of models that get memory once they are on the workers' disks
 * @param shortfalls by id, why a model cannot be placed, even on request
 * @param shortContexts by id, the models that lack memory for their wanted context
 */
public record Target(
        SortedMap<String, List<AssignedShard>> assignments,
        Map<String, Resident> residents,
        List<Replica> upcoming,
        SortedMap<String, String> shortfalls,
        SortedMap<String, ShortContext> shortContexts) {

    static final Target NONE =
            new Target(
                    Collections.emptySortedMap(),
                    Map.of(),
                    List.of(),
                    Collections.emptySortedMap(),
                    Collections.emptySortedMap());

    /**
     * A model that gets memory.
     *
     * @param primary the chain that a single chat uses; all its other shards are spares
     * @param forSpeed whether that chain replaces a slower one, and repays the caches that are lost
     * @param awaited the absence that alone keeps it from having a chain
     */
    record Resident(List<Replica> primary, boolean forSpeed, PlanModel.Absence awaited) {
        static final Resident NONE = new Resident(List.of(), false, PlanModel.Absence.NONE);
    }

    /**
     * A context below the wanted one.
     *
     * @param tokens the context that the model has, or gets when it is loaded
     * @param missingBytes about the memory that the wanted context needs in addition
     */
    public record ShortContext(int tokens, long missingBytes) {}

    /**
     * Returns the target. Pure.
     *
     * @param previous a target that is not reached yet; a chain that both have keeps its reason
     */
    static Target of(PlanInput input, LoadOrder order, Target previous) {
        ResidentModels choice = new ResidentModels(input, order);
        List<Replica> upcoming = new ArrayList<>();
        Layout layout = Layouts.best(input.withModels(choice.choose(upcoming)));
        Map<String, Resident> residents = new LinkedHashMap<>();
        SortedMap<String, String> shortfalls = layout.shortfalls();
        SortedMap<String, ShortContext> contexts = new TreeMap<>();
        for (ModelAllocation model : layout.models()) {
            // A model whose only route uses a worker twice has no spares.
            boolean shared = model.primary().isEmpty() && model.isCovered();
            List<Replica> primary =
                    PlannedShard.replicas(shared ? model.shards() : model.primary());
            Resident before = previous.resident(model.id());
            boolean forSpeed =
                    model.movesForSpeed || (before.forSpeed && before.primary.equals(primary));
            residents.put(model.id(), new Resident(primary, forSpeed, model.awaited));
            model.shortContext().ifPresent(context -> contexts.put(model.id(), context));
        }
        choice.addProspects(residents.keySet(), shortfalls, contexts);
        return new Target(layout.assignments(), residents, upcoming, shortfalls, contexts);
    }

    Resident resident(String modelId) {
        return residents.getOrDefault(modelId, Resident.NONE);
    }

    /** Returns the chain that a single chat with a model uses; empty if it has none. */
    public List<Replica> primary(String modelId) {
        return resident(modelId).primary();
    }

    List<AssignedShard> shardsOf(String workerId) {
        return assignments.getOrDefault(workerId, List.of());
    }
}
