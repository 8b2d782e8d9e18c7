package coop.sahkar.coordinator.routing;

import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * Finds the chain of shards that covers a model exactly once with the shortest round trip per
 * token: the stage costs, the links between stages, and the link from the tail back to the head.
 * Among the best chains of all heads, the time for the prompt counts too. A worker serves several
 * stages only if all workers of the route support that, and there is no other chain, this one has
 * the session cached, or it {@linkplain #orOneWorker needs no network}. Pure.
 *
 * <p>This is a shortest path over (worker, layer). Only the cheapest few replicas of each span are
 * considered, so that the work does not grow quadratically with the number of replicas.
 */
public final class Router {
    static final int MAX_REPLICAS_PER_SPAN = 16;

    private static final int MAX_HEADS = 64;

    private Router() {}

    /**
     * A route and its cost.
     *
     * @param stages in layer order
     * @param micros the cost of the turn, per token of its response
     */
    public record Route(List<StageOffer> stages, long micros) {
        public Route {
            stages = List.copyOf(stages);
        }
    }

    /**
     * Finds the cheapest route.
     *
     * @return empty if no route has enough capacity
     */
    public static Optional<Route> route(
            int blockCount, List<StageOffer> offers, RouteCriteria terms, LinkCosts linkCosts) {
        List<StageOffer> multiStage =
                offers.stream()
                        .filter(offer -> terms.multiStageWorkers().contains(offer.workerId()))
                        .toList();
        Optional<Route> singleStage = best(blockCount, offers, terms, linkCosts, false);
        if (singleStage.isEmpty()) {
            return best(blockCount, multiStage, terms, linkCosts, true);
        }
        if (terms.cachedTokens() == 0) {
            return singleStage;
        }
        List<StageOffer> cached = multiStage.stream().filter(terms::isPreferred).toList();
        return best(blockCount, cached, terms, linkCosts, true)
                .filter(route -> route.micros() < singleStage.get().micros())
                .or(() -> singleStage);
    }

    /**
     * Moves a new session's route onto one of its workers, if that holds every layer, and the hops
     * would cost the response more than the pipeline saves the prompt.
     */
    static Route orOneWorker(Route route, List<StageOffer> offers, RouteCriteria terms) {
        String head = route.stages().getFirst().endpoint();
        if (!terms.prefer().isEmpty()
                || route.stages().stream()
                        .allMatch(
                                stage -> MeasuredLinkCosts.isSameMachine(head, stage.endpoint()))) {
            return route;
        }
        int blockCount = route.stages().getLast().span().end();
        return route.stages().stream()
                .map(StageOffer::workerId)
                .filter(id -> terms.multiStageWorkers().contains(id))
                .map(id -> offers.stream().filter(offer -> offer.workerId().equals(id)).toList())
                .flatMap(own -> best(blockCount, own, terms, (_, _) -> 0, true).stream())
                .min(Comparator.comparingLong(Route::micros))
                .filter(alone -> alone.micros() < route.micros())
                .orElse(route);
    }

    /** The other stages' costs depend on the head, so each kind of head has its own graph. */
    private static Optional<Route> best(
            int blockCount,
            List<StageOffer> offers,
            RouteCriteria terms,
            LinkCosts linkCosts,
            boolean multiStage) {
        List<RouteGraph.PartialRoute> routes = new ArrayList<>();
        for (boolean losesCache : List.of(false, true)) {
            List<StageOffer> usable =
                    offers.stream()
                            .filter(o -> !o.span().isHead() || terms.losesCache(o) == losesCache)
                            .toList();
            if (usable.stream().noneMatch(offer -> offer.span().isHead())) {
                continue;
            }
            List<StageNode> nodes = nodes(blockCount, usable, terms, losesCache);
            RouteGraph graph = new RouteGraph(blockCount, nodes, linkCosts, multiStage);
            nodes.stream()
                    .filter(node -> node.offer().span().isHead())
                    .sorted(StageNode.CHEAPEST)
                    .limit(MAX_HEADS)
                    .forEach(head -> graph.bestFrom(head).ifPresent(routes::add));
        }
        return routes.stream()
                .sorted(Comparator.comparing(RouteGraph.PartialRoute::workerIds))
                .map(path ->
                        new Route(
                                path.stages(),
                                path.micros()
                                        + StageCost.promptMicros(path.stages(), terms, linkCosts)))
                .min(Comparator.comparingLong(Route::micros));
    }

    /** Returns the cheapest eligible offers of each span, sorted by first layer. */
    private static List<StageNode> nodes(
            int blockCount, List<StageOffer> offers, RouteCriteria terms, boolean losesCache) {
        SortedMap<Span, List<StageNode>> bySpan =
                new TreeMap<>(Comparator.comparingInt(Span::first).thenComparingInt(Span::end));
        for (StageOffer offer : offers) {
            if (offer.hasCapacity(terms.positions()) && offer.span().end() <= blockCount) {
                bySpan.computeIfAbsent(offer.span(), _ -> new ArrayList<>())
                        .add(new StageNode(offer, StageCost.micros(offer, terms, losesCache)));
            }
        }
        return bySpan.values().stream()
                .flatMap(replicas ->
                        replicas.stream().sorted(StageNode.CHEAPEST).limit(MAX_REPLICAS_PER_SPAN))
                .toList();
    }
}
