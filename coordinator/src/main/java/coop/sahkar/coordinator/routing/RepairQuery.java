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
 * @param engines the external engines that may take over the whole route
 */
public record RepairQuery(
        Ticket current,
        Set<String> lost,
        int epoch,
        HeadPolicy headPolicy,
        Set<String> preferred,
        EngineCriteria engines) {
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

    /** Creates a request for shards that prefers no replacement. */
    public RepairQuery(Ticket current, Set<String> lost, int epoch, HeadPolicy headPolicy) {
        this(current, lost, epoch, headPolicy, Set.of(), EngineCriteria.NONE);
    }
}
