package coop.sahkar.coordinator.routing;

import coop.sahkar.proto.Capability;
import coop.sahkar.proto.Ticket;

/** Selects routes and signs tickets for them. Thread-safe; never blocks. */
public interface RouteSelector {
    /** Selects the best route available now and reserves KV capacity for the session along it. */
    RouteResult select(RouteQuery request);

    /** Releases the capacity reserved for a route that is no longer used. */
    void release(Ticket ticket);

    /** True if a worker left the pool or its lease expired. */
    boolean isGone(String workerId);

    /** True if a worker has announced a capability. */
    boolean supports(String workerId, Capability capability);
}
