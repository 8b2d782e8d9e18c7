package coop.sahkar.coordinator.relay;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.Ticket;
import java.util.List;
import java.util.Optional;

/**
 * Authorizes relay connections: between two workers of one session, or from a worker to a worker or
 * publisher that has tensors which it was told to download, and no others. Pure.
 *
 * <p>The ticket is checked when a connection opens. Later sessions of the same two workers share
 * the connection, as they would a direct link, and the called worker checks each message against
 * its sessions' tickets.
 */
public final class RelayRules {
    private RelayRules() {}

    /**
     * Returns why the caller may not connect to the target; empty if it may.
     *
     * @param ticket already verified and not expired
     */
    public static Optional<Problem> checkCall(String caller, String target, Ticket ticket) {
        List<String> route = ticket.stages().stream().map(RouteStage::workerId).toList();
        if (caller.equals(target)) {
            return Optional.of(
                    Problem.of(
                            Problem.Kind.PROTOCOL,
                            "Worker %s asks to be connected with itself."
                                    .formatted(truncate(caller))));
        }
        if (!route.contains(caller) || !route.contains(target)) {
            return Optional.of(
                    Problem.of(
                            Problem.Kind.UNAUTHORIZED,
                            ("The ticket does not name both worker %s and worker %s; the relay connects "
                                            + "workers of one session only.")
                                    .formatted(truncate(caller), truncate(target))));
        }
        return Optional.empty();
    }

    /**
     * Returns why a caller without a ticket may not connect; empty if it may.
     *
     * @param fetches whether the placement has the caller download tensors from the target
     */
    public static Optional<Problem> checkCallWithoutTicket(
            String caller, String target, boolean fetches) {
        return fetches
                ? Optional.empty()
                : Optional.of(
                        Problem.of(
                                Problem.Kind.UNAUTHORIZED,
                                ("Worker %s shows no ticket, and has nothing to fetch from worker %s "
                                                + "through this relay.")
                                        .formatted(truncate(caller), truncate(target))));
    }

    static Problem notRelayed(String target) {
        return Problem.of(
                Problem.Kind.WORKER_LOST,
                "Worker %s is not relayed through this coordinator now; ask for a new route."
                        .formatted(truncate(target)));
    }

    static Problem busy(String target, int tunnels) {
        return Problem.of(
                Problem.Kind.OVERLOADED,
                "Worker %s has the maximum of %d relayed connections; try again later."
                        .formatted(truncate(target), tunnels));
    }

    private static String truncate(String id) {
        return id.substring(0, Math.min(64, id.length()));
    }
}
