package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import java.util.List;
import java.util.function.LongSupplier;

/**
 * Builds and signs the tickets of selected and repaired routes, and reserves their capacity.
 *
 * @param unixMillis the clock for ticket expiry
 */
record TicketIssuer(Liveness liveness, TicketSealer sealer, LongSupplier unixMillis) {
    /** The fields of a ticket that do not follow from its route and requirements. */
    private record Session(SessionId id, int epoch, String account, int maxPositions) {}

    SignedRoute issue(
            RouteQuery query,
            SessionId id,
            int positions,
            RouteRequirements needs,
            List<StageOffer> route) {
        Session session = new Session(id, query.epoch() + 1, query.cacheScope(), positions);
        Ticket ticket = ticket(session, needs, route);
        liveness.leases().onRouted(ticket, liveness.clockMillis());
        return sign(ticket, session, needs);
    }

    SignedRoute reissue(RepairQuery query, RouteRequirements needs, List<StageOffer> route) {
        Ticket old = query.current();
        var session = new Session(old.session(), query.epoch(), old.account(), old.maxPositions());
        Ticket ticket = ticket(session, needs, route);
        liveness.leases().onRerouted(old, ticket, liveness.clockMillis());
        return sign(ticket, session, needs);
    }

    private SignedRoute sign(Ticket ticket, Session session, RouteRequirements needs) {
        return new SignedRoute(
                sealer.seal(ticket),
                needs.engine(ticket.head().workerId())
                        .map(ShardStatus::engine)
                        .orElse(ShardStatus.Engine.NONE),
                session.maxPositions());
    }

    /** Uses the canonical constructor, so that a new field cannot be forgotten. */
    private Ticket ticket(Session session, RouteRequirements needs, List<StageOffer> route) {
        List<RouteStage> stages =
                route.stream()
                        .map(o -> new RouteStage(o.workerId(), o.endpoint(), o.span()))
                        .toList();
        return new Ticket(
                session.id(),
                session.epoch(),
                needs.model().id(),
                needs.model().manifest().blockCount(),
                stages,
                session.account(),
                needs.engine(route.getFirst().workerId())
                        .map(engine ->
                                Math.min(
                                        engine.kvCells(),
                                        needs.state().contextLength(needs.model())))
                        .orElse(session.maxPositions()),
                unixMillis.getAsLong() + needs.state().policy().ticketLifetimeMillis(),
                needs.state().placement().generation(),
                needs.required(),
                liveness.leases().tailKey(stages),
                needs.allowed().servedBy(),
                needs.kv());
    }
}
