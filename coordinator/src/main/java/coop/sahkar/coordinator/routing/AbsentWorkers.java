package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.liveness.LeaseTable.Absence;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.state.PoolState;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Decides whether a request without a route waits for a worker to return from an outage.
 *
 * <p>A worker that fell silent is probably suspended or offline, and still has its KV cache, so
 * every request waits for it. One whose connection was closed has probably crashed, and only long
 * requests wait for its restart: they come from agents, whose retries last seconds. No request
 * waits for a worker that announced its departure, or was removed. Thread-safe.
 */
final class AbsentWorkers {
    /** How long after its last report a worker is waited for. */
    static final long MAX_OUTAGE_MILLIS = 10 * 60_000;

    /** The time that a worker has after its return to be checked and placed again. */
    static final long RETURN_MILLIS = 15_000;

    /** The length from which a request also waits for a crashed worker. */
    static final int LONG_REQUEST_TOKENS = 4_096;

    private record Key(String modelId, String workerId) {}

    private record Observation(Absence absence, long atMillis) {}

    private final Liveness liveness;

    /** At most one entry for each worker and model. */
    private final Map<Key, Observation> observations = new HashMap<>();

    AbsentWorkers(Liveness liveness) {
        this.liveness = liveness;
    }

    /**
     * True if the request should wait.
     *
     * @param servedBy the accounts whose workers may serve it; empty for all
     * @param tokens its expected length
     */
    synchronized boolean shouldWait(
            PoolState state, String modelId, List<String> servedBy, int tokens) {
        long now = liveness.clockMillis();
        observations.values().removeIf(seen -> now - seen.atMillis() >= RETURN_MILLIS);
        for (Absence absence :
                liveness.leases().absences(modelId, state.policy().leaseMillis(), now)) {
            observations.put(new Key(modelId, absence.workerId()), new Observation(absence, now));
        }
        AllowedWorkers allowed = new AllowedWorkers(state, servedBy);
        return observations.entrySet().stream()
                .filter(entry -> entry.getKey().modelId().equals(modelId))
                .map(entry -> entry.getValue().absence())
                .filter(absence -> now - absence.lastHeardMillis() < MAX_OUTAGE_MILLIS)
                .filter(absence -> absence.silent() || tokens >= LONG_REQUEST_TOKENS)
                .map(Absence::workerId)
                .anyMatch(id -> state.workers().containsKey(id) && allowed.contains(id));
    }
}
