package coop.sahkar.coordinator.routing;

import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * Finds the chain of shards that covers a model exactly once with the shortest round trip per
 * token: the stage costs, the links between stages, and the link from the tail back to the head.
 * Among the best chains of all heads, the time for the prompt counts too. A worker serves several
 * stages only if there is no other chain, this one has the session cached, or it needs no network.
 * Pure.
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

        Optional<Route> singleStage = best(blockCount, offers, terms, linkCosts, false);
        if (singleStage.isEmpty()) {
            return best(blockCount, offers, terms, linkCosts, true);
        }
        List<List<StageOffer>> alternatives =
                terms.cachedTokens() > 0
                        ? List.of(offers.stream().filter(terms::isPreferred).toList())
                        : singleWorkers(singleStage.get(), offers, terms);
        LinkCosts hops = terms.cachedTokens() > 0 ? linkCosts : LinkCosts.NONE;
        return Stream.concat(
                        singleStage.stream(),
                        alternatives.stream()
                                .flatMap(
                                        some -> best(blockCount, some, terms, hops, true).stream()))
                .min(Comparator.comparingLong(Route::micros));
    }

    /**
     * Returns the offers of each worker of a new session's route. One that holds every layer is
     * faster alone, if the hops would cost the response more than the pipeline saves the prompt.
     */
    private static List<List<StageOffer>> singleWorkers(
            Route route, List<StageOffer> offers, RouteCriteria terms) {
        String head = route.stages().getFirst().endpoint();
        if (!terms.allowsOneWorker()
                || !terms.prefer().isEmpty()
                || route.stages().stream()
                        .allMatch(
                                stage -> MeasuredLinkCosts.isSameMachine(head, stage.endpoint()))) {
            return List.of();
        }
        return route.stages().stream()
                .map(stage ->
                        offers.stream()
                                .filter(offer -> offer.workerId().equals(stage.workerId()))
                                .toList())
                .toList();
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
