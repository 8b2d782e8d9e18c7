package coop.sahkar.coordinator.routing;

import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * Keeps a request on stages that new sessions avoid, if moving its cache would be a noticeable
 * stall. Pure.
 *
 * @param pinned the preferred stages that are too expensive to leave
 */
record CacheAffinity(List<StageOffer> pinned) {
    /** A cache is worth keeping if its stages together would take longer to recompute it. */
    private static final long MAX_MOVE_MICROS = 1_000_000;

    /** Pins all preferred stages among the offers, or none if their cache is quick to rebuild. */
    static CacheAffinity of(List<StageOffer> offers, RouteCriteria terms) {
        List<StageOffer> cached = offers.stream().filter(terms::isPreferred).toList();
        int tokens = terms.cachedTokens();
        long allMicros = cached.stream().mapToLong(o -> StageCost.prefillMicros(o, tokens)).sum();
        return new CacheAffinity(allMicros > MAX_MOVE_MICROS ? cached : List.of());
    }

    /**
     * Returns link costs that waive the penalties of {@link RecentLosses} for pinned stages, whose
     * workers are reporting again. If a link is still broken, a repair replaces the stage.
     */
    LinkCosts linkCosts(LinkCosts measured, LinkCosts penalized) {
        return (from, to) ->
                (isPinned(from) && isPinned(to) ? measured : penalized).micros(from, to);
    }

    /**
     * Finds a route that may use pinned stages which are leaving or draining. The head replays the
     * session to their successors in the background.
     *
     * @param staying the offers that new sessions get
     * @return empty if no pinned stage departs, or the best route does not keep the head's cache
     */
    Optional<Router.Route> routeWithDeparting(
            List<StageOffer> staying, Function<List<StageOffer>, Optional<Router.Route>> search) {
        List<StageOffer> departing = pinned.stream().filter(o -> !staying.contains(o)).toList();
        return departing.isEmpty()
                ? Optional.empty()
                : search.apply(Stream.concat(staying.stream(), departing.stream()).toList())
                        .filter(route -> isPinned(route.stages().getFirst()));
    }

    private boolean isPinned(StageOffer offer) {
        return pinned.stream()
                .anyMatch(o ->
                        o.workerId().equals(offer.workerId()) && o.span().equals(offer.span()));
    }
}
