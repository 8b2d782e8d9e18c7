package coop.sahkar.worker.head;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SealedTicket;

/** The result of asking a coordinator for a new route. */
public sealed interface RerouteResult {
    /**
     * A route was found.
     *
     * @param ticket verified and, unless it is for a standby, registered at this worker
     */
    record Found(SealedTicket ticket) implements RerouteResult {}

    /** No route is available; a later retry may succeed. */
    record Unavailable(Problem problem) implements RerouteResult {}

    /** No route starts at this head, but one starts at another head. */
    record NeedsNewHead(Problem problem) implements RerouteResult {}

    /** The request failed permanently. */
    record Rejected(Problem problem) implements RerouteResult {}
}
