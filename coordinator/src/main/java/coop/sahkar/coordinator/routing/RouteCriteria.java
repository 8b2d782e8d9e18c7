package coop.sahkar.coordinator.routing;

import java.util.List;
import java.util.SortedSet;
import java.util.TreeSet;

/**
 * What a route is wanted for.
 *
 * @param positions KV positions every stage must have room for
 * @param prefer workers that hold a part of the session, or of its beginning, already
 * @param keptStageMicros what keeping one of them is worth, in microseconds per token: a route
 *     without it must be faster by more than this to be taken
 * @param seed decides between replicas that cost nearly the same
 * @param several workers that can be several stages of a route, if all of it are among them
 */
public record RouteCriteria(
        int positions,
        List<PreferredStage> prefer,
        long keptStageMicros,
        long seed,
        SortedSet<String> several) {
    public RouteCriteria {
        prefer = List.copyOf(prefer);
        several = new TreeSet<>(several);
    }

    /** Room for so many positions, and nothing else. */
    static RouteCriteria room(int positions) {
        return new RouteCriteria(positions, List.of(), 0, 0, new TreeSet<>());
    }

    static RouteCriteria of(
            int positions, List<PreferredStage> prefer, long keptMicros, long seed) {
        return new RouteCriteria(positions, prefer, keptMicros, seed, new TreeSet<>());
    }

    /** The same where these workers can be several stages. */
    RouteCriteria with(SortedSet<String> severalStages) {
        return new RouteCriteria(positions, prefer, keptStageMicros, seed, severalStages);
    }
}
