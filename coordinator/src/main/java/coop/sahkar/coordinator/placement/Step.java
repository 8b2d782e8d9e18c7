package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.state.AssignedShard;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;

/**
 * The next safe change towards a {@link Target}; see {@link StepBuilder}.
 *
 * @param assignments the placement to propose, unless it is the active one
 * @param prefetches by worker id, the shards to download now and to load in a later step
 * @param moves by id, each model that is off its target
 * @param draining the ids of the models that accept no new requests
 */
public record Step(
        SortedMap<String, List<AssignedShard>> assignments,
        SortedMap<String, List<HeldShard>> prefetches,
        Map<String, Move> moves,
        Set<String> draining) {

    static final Step NONE =
            new Step(
                    Collections.emptySortedMap(), Collections.emptySortedMap(), Map.of(), Set.of());

    /** Returns the next step in a pool without requests. */
    public static Step towards(Target target, PlanInput input) {
        return new StepBuilder(target, input, Activity.IDLE).build();
    }
}
