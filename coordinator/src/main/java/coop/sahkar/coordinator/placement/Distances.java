package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.LatencyTable;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.routing.MeasuredLinkCosts;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerRecord;
import java.util.Map;
import java.util.function.UnaryOperator;

/** The network latency between workers, by which the planner orders the stages of a new chain. */
@FunctionalInterface
public interface Distances {
    /** Nothing is known, so every order is as good as any other. */
    Distances NONE = (_, _) -> 0;

    /** Returns the measured or estimated one-way latency; 0 within a machine. */
    long micros(String fromWorker, String toWorker);

    /**
     * Returns the workers' measurements. Pings within a machine measure only its load, so they
     * count as 0.
     */
    static Distances measured(
            LatencyTable latencies,
            PoolState state,
            Map<String, WorkerPresence> presence,
            long nowMillis) {
        UnaryOperator<String> endpoint =
                id -> {
                    WorkerRecord worker = state.workers().get(id);
                    WorkerPresence status = presence.get(id);
                    return worker == null || status == null
                            ? id
                            : status.endpointOr(worker.endpoint());
                };
        return (from, to) ->
                MeasuredLinkCosts.isSameMachine(endpoint.apply(from), endpoint.apply(to))
                        ? 0
                        : latencies.steadyMicros(from, to, nowMillis);
    }
}
