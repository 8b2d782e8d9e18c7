package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.proto.SealedTicket;

/**
 * The route selected for one session.
 *
 * @param ticket the signed authorization to use it, which lists its stages
 * @param engine the external engine that is its only stage, if any
 * @param positions the session's maximum length; that engine's ticket has its whole context
 *     instead, since a renewal would restart it
 */
public record SignedRoute(SealedTicket ticket, ShardStatus.Engine engine, int positions) {
    /** Creates a route of shards. */
    public SignedRoute(SealedTicket ticket) {
        this(ticket, ShardStatus.Engine.NONE, ticket.ticket().maxPositions());
    }
}
