package coop.sahkar.worker.head;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SealedTicket;

/** What asking a coordinator for another route came to. */
public sealed interface RerouteResult {
    /**
     * There is one.
     *
     * @param ticket verified, and entered at this worker
     */
    record Found(SealedTicket ticket) implements RerouteResult {}

    /** There is none now; asking again later may help. */
    record Unavailable(Problem problem) implements RerouteResult {}

    /** There is none that begins at this head, but there is one that begins elsewhere. */
    record NeedsNewHead(Problem problem) implements RerouteResult {}

    /** There will be none. */
    record Rejected(Problem problem) implements RerouteResult {}
}
