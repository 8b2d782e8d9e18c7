package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.liveness.LeaseTable.Absence;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import java.util.HashMap;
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

    /** The time that a worker has after its return to be checked and placed again. */
    static final long RETURN_MILLIS = 15_000;

    /** The length from which a request also waits for a crashed worker. */
    static final int LONG_REQUEST_TOKENS = 4_096;

    private record Observation(Absence absence, long atMillis) {}

    private final Liveness liveness;

    /** By worker id. */
    private final Map<String, Observation> observations = new HashMap<>();

    AbsentWorkers(Liveness liveness) {
        this.liveness = liveness;
    }

    /**
     * True if the request should wait.
     *
     * @param tokens its expected length
     */
    synchronized boolean shouldWait(AllowedWorkers allowed, int tokens) {
        String modelId = allowed.model().id();
        long now = liveness.clockMillis();
        observations.values().removeIf(seen -> now - seen.atMillis() >= RETURN_MILLIS);
        for (Absence absence : liveness.absences(Liveness.MAX_OUTAGE_MILLIS)) {
            observations.put(absence.workerId(), new Observation(absence, now));
        }

        if (liveness.holders(modelId).values().stream()
                .anyMatch(worker ->
                        isConnecting(worker, now) && allowed.contains(worker.workerId()))) {
            return true;
        }
        return observations.values().stream()
                .map(Observation::absence)
                .filter(absence -> absence.modelIds().contains(modelId))
                .filter(absence -> liveness.isRecent(absence, Liveness.MAX_OUTAGE_MILLIS))
                .filter(absence -> absence.silent() || tokens >= LONG_REQUEST_TOKENS)
                .map(Absence::workerId)
                .anyMatch(allowed::contains);
    }

    /**
     * True while a worker that has just attached is probed, or opens its relay. After a restart of
     * the coordinator, that is every worker, and none has a known absence.
     */
    private boolean isConnecting(WorkerPresence worker, long nowMillis) {
        return !worker.isReachable()
                && liveness.leases().attachedAfter(worker.workerId(), nowMillis - RETURN_MILLIS);
    }
}
