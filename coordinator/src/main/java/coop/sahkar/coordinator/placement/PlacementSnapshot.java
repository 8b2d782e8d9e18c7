package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.function.ToLongFunction;

/**
 * Everything that placement depends on, as a coordinator sees it at one instant.
 *
 * @param state the replicated state
 * @param presence the status of every worker, by id
 * @param modelsWithoutSource the ids of models whose published sources are down, so that only
 *     workers have their weights
 * @param isLeader whether this coordinator may propose
 * @param nowMillis the monotonic time, on the same clock as {@code presence}
 * @param distances the latencies between workers
 * @param unixMillis the time on the clock of the replicated state
 * @param modelsInOutage the ids of models that have lost a worker to what may be a short outage
 * @param resumesAtMillis by worker id, the announced Unix time at which its pause ends; 0 for none
 */
public record PlacementSnapshot(
        PoolState state,
        SortedMap<String, WorkerPresence> presence,
        SortedSet<String> modelsWithoutSource,
        boolean isLeader,
        long nowMillis,
        Distances distances,
        long unixMillis,
        SortedSet<String> modelsInOutage,
        ToLongFunction<String> resumesAtMillis) {
    /** True while workers may still be reconnecting to a coordinator that has just started. */
    boolean awaitsWorkers() {
        return presence.values().stream()
                .anyMatch(one -> one.state() == WorkerPresence.State.AWAITED);
    }

    boolean mayUnload(String modelId) {
        ModelRecord model = state.models().get(modelId);
        return model == null || !state.staysLoaded(model, unixMillis);
    }
}
