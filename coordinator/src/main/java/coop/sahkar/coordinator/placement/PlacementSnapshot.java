package coop.sahkar.coordinator.placement;

import com.google.common.collect.Maps;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerStandings;
import java.util.Set;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Supplier;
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

    /**
     * Returns the ids of the guests' workers that are online or have shards, if requests need
     * consent to use them.
     */
    Set<String> guests(Supplier<WorkerStandings> cache) {
        if (!state.accounts().access().guests().needConsent()) {
            return Set.of();
        }
        WorkerStandings standings = cache.get();
        Set<String> ids = new TreeSet<>(state.placement().assignments().keySet());
        ids.addAll(
                Maps.filterValues(presence, one -> one.state() != WorkerPresence.State.GONE)
                        .keySet());
        ids.removeIf(id -> !standings.isStranger(id));
        return ids;
    }

    /** Returns a copy without the reports of these workers. */
    PlacementSnapshot without(Set<String> workerIds) {
        SortedMap<String, WorkerPresence> others = new TreeMap<>(presence);
        others.keySet().removeAll(workerIds);
        return new PlacementSnapshot(
                state,
                others,
                modelsWithoutSource,
                isLeader,
                nowMillis,
                distances,
                unixMillis,
                modelsInOutage,
                resumesAtMillis);
    }

    boolean mayUnload(String modelId) {
        ModelRecord model = state.models().get(modelId);
        return model == null || !state.staysLoaded(model, unixMillis);
    }
}
