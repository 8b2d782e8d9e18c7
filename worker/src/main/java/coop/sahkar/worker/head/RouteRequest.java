package coop.sahkar.worker.head;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SealedTicket;
import java.util.List;
import java.util.Set;

/**
 * A head's request for the route that succeeds {@code newest}.
 *
 * @param lost workers to exclude
 * @param cause the observed failure
 * @param preferred workers that have replayed the session in advance
 * @param standby whether the route is only to be prepared; its ticket is then not registered at
 *     this worker, which would end the current route
 */
public record RouteRequest(
        SealedTicket newest,
        Set<String> lost,
        Problem cause,
        List<String> preferred,
        boolean standby) {}
