package coop.sahkar.coordinator.replay;

import coop.sahkar.coordinator.routing.PreferredStage;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.coordinator.routing.RouteSelector;
import coop.sahkar.coordinator.routing.SignedRoute;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerStandings;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.Ticket;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Routes a suspect apart from other guests and without cached rows, so that the replay of its next
 * response convicts or clears it. No request is sent to a suspect that would not have reached it.
 */
public record SuspectRouter(
        ReplaySchedule schedule, RouteSelector routes, PoolState state, WorkerStandings standings) {

    /** True if stages may reuse cached rows on a session's first route. */
    public static boolean mayUseCache(Ticket first) {
        return first.epoch() > 1;
    }

    /** A route for a suspect, and the reserved cost of its response's replay. */
    public record Isolated(SignedRoute route, ReplaySchedule.Charge reserved) {}

    /**
     * Replaces the first route of a request, if that has a suspect who can be routed apart, and the
     * budget allows a replay. The old route is then released.
     */
    public Optional<Isolated> isolate(
            RouteQuery query, SignedRoute selected, ReplaySchedule.Size size) {
        Ticket ticket = selected.ticket().ticket();
        List<String> donors = guestWorkers(ticket).map(standings::donor).distinct().toList();
        Optional<String> suspect = schedule.suspect(donors);
        if (suspect.isEmpty() || (donors.size() == 1 && !mayUseCache(ticket))) {
            return Optional.empty();
        }
        Optional<ReplaySchedule.Charge> reserved = schedule.reserve(suspect.get(), size);
        if (reserved.isPresent()
                && routes.select(apart(query, selected, suspect.get()))
                        instanceof RouteResult.Found(var route)) {
            if (guestWorkers(route.ticket().ticket()).findAny().isPresent()) {
                routes.release(ticket);
                return Optional.of(new Isolated(route, reserved.get()));
            }
            routes.release(route.ticket().ticket()); // its layers do not line up with the members'
        }
        reserved.ifPresent(ReplaySchedule.Charge::refund);
        return Optional.empty();
    }

    private Stream<String> guestWorkers(Ticket ticket) {
        return ticket.stages().stream().map(RouteStage::workerId).filter(standings::isStranger);
    }

    private RouteQuery apart(RouteQuery query, SignedRoute selected, String suspect) {
        Set<String> otherGuests =
                state.workers().keySet().stream()
                        .filter(id ->
                                standings.isStranger(id) && !standings.donor(id).equals(suspect))
                        .collect(Collectors.toSet());
        return new RouteQuery(
                query.model(),
                selected.positions(),
                0,
                otherGuests,
                guestWorkers(selected.ticket().ticket())
                        .filter(id -> !otherGuests.contains(id))
                        .map(PreferredStage::required)
                        .toList(),
                null,
                0,
                query.cacheScope(),
                query.needs(),
                query.servedBy(),
                query.kv(),
                query.engines());
    }
}
