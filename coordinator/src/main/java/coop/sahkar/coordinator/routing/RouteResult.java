package coop.sahkar.coordinator.routing;

import coop.sahkar.proto.Problem;

/** The result of route selection: a route, or the reason there is none. */
public sealed interface RouteResult {
    /** A route was found. */
    record Found(SignedRoute route) implements RouteResult {}

    /**
     * No route exists now, or the request can never have one.
     *
     * @param outlook whether waiting may help
     */
    record NoRoute(Problem problem, RouteOutlook outlook) implements RouteResult {
        public NoRoute(Problem problem) {
            this(problem, RouteOutlook.NONE);
        }
    }
}
