package coop.sahkar.coordinator.routing;

import coop.sahkar.proto.RouteStage;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Finds the next route of a session that lost part of its route. Pure.
 *
 * <p>In order of preference: all surviving stages stay, since they hold the session's KV cache, and
 * if no other worker can take the lost span, a surviving worker takes it too. If the lost span
 * cannot be replaced on its own because the model is now split differently, the cheapest route
 * keeps as many survivors as it can use. The head, which drives the session, is replaced last and
 * only if that is allowed.
 */
final class RepairRouter {
    private RepairRouter() {}

    /**
     * Finds the next route.
     *
     * @param surviving the healthy stages of the current route, in order
     * @param offers the available shards, excluding lost workers
     * @param keepHead whether a surviving head must stay
     * @param terms chiefly the KV capacity that a new stage must have
     * @return the stages in order; empty if there is no route
     */
    static Optional<List<StageOffer>> route(
            int blockCount,
            List<RouteStage> surviving,
            List<StageOffer> offers,
            boolean keepHead,
            RouteCriteria terms,
            LinkCosts linkCosts) {
        List<StageOffer> kept = surviving.stream().map(RepairRouter::asOffer).toList();
        Set<String> keptWorkers =
                surviving.stream().map(RouteStage::workerId).collect(Collectors.toSet());
        List<StageOffer> exact = new ArrayList<>(kept);
        offers.stream()
                .filter(offer -> !keptWorkers.contains(offer.workerId()))
                .filter(offer -> surviving.stream().noneMatch(s -> s.span().overlaps(offer.span())))
                .forEach(exact::add);
        Optional<List<StageOffer>> replaced =
                Router.route(blockCount, exact, terms, linkCosts).map(Router.Route::stages);
        boolean headKept = kept.stream().anyMatch(stage -> stage.span().isHead());
        return replaced.or(() -> routeReusingWorkers(blockCount, kept, offers, terms, linkCosts))
                .or(() -> routeWithNewSplit(blockCount, kept, offers, headKept, terms, linkCosts))
                .or(() ->
                        headKept && !keepHead
                                ? routeWithNewSplit(
                                        blockCount, kept, offers, false, terms, linkCosts)
                                : Optional.empty());
    }

    /** Keeps all survivors and lets their workers serve the lost spans too. */
    private static Optional<List<StageOffer>> routeReusingWorkers(
            int blockCount,
            List<StageOffer> kept,
            List<StageOffer> offers,
            RouteCriteria terms,
            LinkCosts linkCosts) {
        List<StageOffer> all = new ArrayList<>(kept);
        offers.stream()
                .filter(offer -> kept.stream().noneMatch(s -> s.span().overlaps(offer.span())))
                .forEach(all::add);
        return Router.route(blockCount, all, terms, linkCosts).map(Router.Route::stages);
    }

    private static Optional<List<StageOffer>> routeWithNewSplit(
            int blockCount,
            List<StageOffer> kept,
            List<StageOffer> offers,
            boolean headKept,
            RouteCriteria terms,
            LinkCosts linkCosts) {
        List<StageOffer> all = new ArrayList<>(kept);
        offers.stream()
                .filter(offer -> !(headKept && offer.span().isHead()))
                .filter(offer -> kept.stream().noneMatch(stage -> isSameShard(stage, offer)))
                .forEach(all::add);
        return Router.route(blockCount, all, terms, linkCosts).map(Router.Route::stages);
    }

    /**
     * Converts a surviving stage to an offer. Its capacity is already reserved, so it adds no cost.
     */
    private static StageOffer asOffer(RouteStage stage) {
        return new StageOffer(
                stage.workerId(), stage.endpoint(), stage.span(), 0, 0, StageOffer.UNKNOWN, 0, 0);
    }

    private static boolean isSameShard(StageOffer one, StageOffer other) {
        return one.workerId().equals(other.workerId()) && one.span().equals(other.span());
    }
}
