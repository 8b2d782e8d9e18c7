package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.state.AssignedShard;
import java.util.Collections;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * The planner's result.
 *
 * @param assignments the shards of each worker that has any, by worker id
 * @param shortfalls an explanation for each model that cannot be fully placed, by model id
 * @param prefetches by worker id, the shards to download now and to load in a later plan
 * @param shortContexts by model id, for each model that lacks memory for its wanted context
 */
public record Plan(
        SortedMap<String, List<AssignedShard>> assignments,
        SortedMap<String, String> shortfalls,
        SortedMap<String, List<HeldShard>> prefetches,
        SortedMap<String, ShortContext> shortContexts) {
    /**
     * A context below the wanted one.
     *
     * @param tokens the context that the model has, or gets when it is loaded
     * @param missingBytes about the memory that the wanted context needs in addition
     */
    public record ShortContext(int tokens, long missingBytes) {}

    public Plan {
        assignments = Collections.unmodifiableSortedMap(new TreeMap<>(assignments));
        shortfalls = Collections.unmodifiableSortedMap(new TreeMap<>(shortfalls));
        prefetches = Collections.unmodifiableSortedMap(new TreeMap<>(prefetches));
        shortContexts = Collections.unmodifiableSortedMap(new TreeMap<>(shortContexts));
    }

    /** Creates a plan without prefetches or short contexts. */
    public Plan(
            SortedMap<String, List<AssignedShard>> assignments,
            SortedMap<String, String> shortfalls) {
        this(assignments, shortfalls, new TreeMap<>(), new TreeMap<>());
    }

    List<AssignedShard> of(String workerId) {
        return assignments.getOrDefault(workerId, List.of());
    }

    Plan withAssignments(SortedMap<String, List<AssignedShard>> others) {
        return new Plan(others, shortfalls, prefetches, shortContexts);
    }
}
