package coop.sahkar.worker.head;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SealedTicket;
import java.util.Set;
import java.util.function.Consumer;

/** Provides a head with a new route for a session. */
@FunctionalInterface
public interface RouteProvider {
    /** For a worker without coordinators: always rejects the request. */
    RouteProvider NONE =
            (_, _, cause, callback) ->
                    callback.accept(
                            new RerouteResult.Rejected(
                                    Problem.of(
                                            Problem.Kind.MODEL_INCOMPLETE,
                                            "No coordinator is known that could find a new route.")));

    /**
     * Requests the route that succeeds {@code newest}. Must not block.
     *
     * @param newest the latest known route
     * @param lost workers to exclude
     * @param cause the observed failure
     * @param callback called once, from any thread
     */
    void requestRoute(
            SealedTicket newest, Set<String> lost, Problem cause, Consumer<RerouteResult> callback);
}
