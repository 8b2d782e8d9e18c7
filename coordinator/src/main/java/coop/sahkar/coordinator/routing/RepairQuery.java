package coop.sahkar.coordinator.routing;

import coop.sahkar.proto.Ticket;
import java.util.Set;

/**
 * A request for the next route of a running session.
 *
 * @param current the session's newest route
 * @param lost the ids of workers to avoid
 * @param epoch the epoch of the new route, greater than that of {@code current}
 * @param headPolicy whether a surviving head may be replaced
 * @param preferred the ids of workers to which the head has already replayed the session
 */
public record RepairQuery(
        Ticket current, Set<String> lost, int epoch, HeadPolicy headPolicy, Set<String> preferred) {
    /** Whether a surviving head may be replaced. */
    public enum HeadPolicy {
        /** The head stays: it made the request and drives the session. */
        KEEP,
        /** Another head may take over if no route keeps this one. */
        MAY_REPLACE,
        /** The head found no route for itself; its worker is used only as a last resort. */
        PREFER_REPLACE
    }

    public RepairQuery {
        lost = Set.copyOf(lost);
        preferred = Set.copyOf(preferred);
    }

    /** Creates a request that prefers no replacement. */
    public RepairQuery(Ticket current, Set<String> lost, int epoch, HeadPolicy headPolicy) {
        this(current, lost, epoch, headPolicy, Set.of());
    }
}
