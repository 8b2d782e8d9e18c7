package coop.sahkar.worker.head;

import coop.sahkar.proto.Problem;
import java.util.function.Consumer;

/** Provides a head with a new route for a session. */
@FunctionalInterface
public interface RouteProvider {
    /** For a worker without coordinators: always rejects the request. */
    RouteProvider NONE =
            (_, callback) ->
                    callback.accept(
                            new RerouteResult.Rejected(
                                    Problem.of(
                                            Problem.Kind.MODEL_INCOMPLETE,
                                            "No coordinator is known that could find a new route.")));

    /**
     * Requests a route. Must not block.
     *
     * @param callback called once, from any thread
     */
    void requestRoute(RouteRequest request, Consumer<RerouteResult> callback);
}
