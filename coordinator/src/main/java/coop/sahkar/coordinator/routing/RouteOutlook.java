package coop.sahkar.coordinator.routing;

/** Whether a route can be expected when there is none now. */
public enum RouteOutlook {
    /** No recovery is known; a retry succeeds only if a worker returns. */
    NONE,
    /** The placement is changing, or about to change, so that the model is served again. */
    HEALING,
    /**
     * Like {@link #HEALING}; a repair that runs out of time should then wait as for {@link
     * #LOADING}.
     */
    RELOADING,

    /**
     * The model is not loaded, or one of its workers is in an outage. A route is expected if the
     * request waits, and asks for the model.
     */
    LOADING,

    /**
     * A worker has just stopped, and may be restarting. A request waits unless it can go elsewhere.
     */
    RESTARTING,

    /** No route keeps the session's head, but there is one with a different head. */
    ANOTHER_HEAD;

    /** True if a request should wait for the route in the admission queue. */
    public boolean isWorthWaiting(boolean hasFallback) {
        return this == LOADING || (this == RESTARTING && !hasFallback);
    }
}
