package coop.sahkar.coordinator.routing;

import coop.sahkar.proto.Problem;

/** A route, or why there is none. */
public sealed interface RouteResult {
    /** There is one. */
    record Found(SignedRoute route) implements RouteResult {}

    /**
     * There is none now, or the request cannot have one.
     *
     * @param prospect what may be hoped for
     */
    record NoRoute(Problem problem, RouteOutlook prospect) implements RouteResult {
        public NoRoute(Problem problem) {
            this(problem, RouteOutlook.NONE);
        }
    }
}
