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
 */
public record Plan(
        SortedMap<String, List<AssignedShard>> assignments,
        SortedMap<String, String> shortfalls,
        SortedMap<String, List<HeldShard>> prefetches) {
    public Plan {
        assignments = Collections.unmodifiableSortedMap(new TreeMap<>(assignments));
        shortfalls = Collections.unmodifiableSortedMap(new TreeMap<>(shortfalls));
        prefetches = Collections.unmodifiableSortedMap(new TreeMap<>(prefetches));
    }

    /** Creates a plan without prefetches. */
    public Plan(
            SortedMap<String, List<AssignedShard>> assignments,
            SortedMap<String, String> shortfalls) {
        this(assignments, shortfalls, new TreeMap<>());
    }
}
