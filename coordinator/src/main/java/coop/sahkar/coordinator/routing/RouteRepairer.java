package coop.sahkar.coordinator.routing;

/** Selects the next route of a running session. Thread-safe; never blocks. */
@FunctionalInterface
public interface RouteRepairer {
    /**
     * Selects a route that keeps every healthy stage of the current one, since those hold the
     * session's KV cache, and replaces the others.
     */
    RouteResult repair(RepairQuery request);
}
