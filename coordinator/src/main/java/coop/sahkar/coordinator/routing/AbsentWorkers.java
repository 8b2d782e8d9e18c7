package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.liveness.LeaseTable.Absence;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Decides whether a request without a route waits for a worker to return from an outage.
 *
 * <p>A worker that fell silent is probably suspended or offline, and still has its KV cache, so
 * every request waits for it. So do long requests for one that crashed: they come from agents,
 * whose retries last seconds. For a crashed or stopped worker, all others wait as long as a restart
 * takes. No request waits for a worker that is paused, or was removed. Thread-safe.
 */
final class AbsentWorkers {

    /** The time that a worker has after its return to be checked and placed again. */
    static final long RETURN_MILLIS = 15_000;

    /** The time that a worker has to attach again after a crash or a stop. */
    static final long RESTART_MILLIS = 30_000;

    /** The length from which a request waits longer than that for a crashed worker. */
    static final int LONG_REQUEST_TOKENS = 4_096;

    private record Observation(Absence absence, long atMillis) {}

    private final Liveness liveness;

    /** By worker id. */
    private final Map<String, Observation> observations = new HashMap<>();

    AbsentWorkers(Liveness liveness) {
        this.liveness = liveness;
    }

    /**
     * Returns whether a route can be expected from a worker that returns.
     *
     * @param tokens its expected length
     */
    synchronized RouteOutlook outlook(AllowedWorkers allowed, int tokens) {
        String modelId = allowed.model().id();
        long now = liveness.clockMillis();
        observations.values().removeIf(seen -> now - seen.atMillis() >= RETURN_MILLIS);
        for (Absence absence : liveness.absences(Liveness.MAX_OUTAGE_MILLIS)) {
            observations.put(absence.workerId(), new Observation(absence, now));
        }

        if (liveness.holders(modelId).values().stream()
                .anyMatch(worker ->
                        isConnecting(worker, now) && allowed.contains(worker.workerId()))) {
            return RouteOutlook.LOADING;
        }
        List<Absence> absences =
                observations.values().stream()
                        .map(Observation::absence)
                        .filter(absence ->
                                absence.modelIds().contains(modelId)
                                        && allowed.contains(absence.workerId()))
                        .toList();
        if (absences.stream().anyMatch(absence -> isInOutage(absence, tokens))) {
            return RouteOutlook.LOADING;
        }
        return absences.stream().anyMatch(this::mayBeRestarting)
                ? RouteOutlook.RESTARTING
                : RouteOutlook.NONE;
    }

    private boolean isInOutage(Absence absence, int tokens) {
        return liveness.isRecent(absence, Liveness.MAX_OUTAGE_MILLIS)
                && switch (absence.cause()) {
                    case SILENCE -> true;
                    case CRASH -> tokens >= LONG_REQUEST_TOKENS;
                    case STOP -> false;
                };
    }

    private boolean mayBeRestarting(Absence absence) {
        boolean returned = liveness.leases().isAttached(absence.workerId());
        return liveness.isRecent(absence, RESTART_MILLIS + (returned ? RETURN_MILLIS : 0));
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
