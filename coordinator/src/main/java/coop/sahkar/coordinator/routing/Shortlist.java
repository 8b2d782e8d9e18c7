package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.ScanCache;
import coop.sahkar.coordinator.liveness.ShardKey;
import coop.sahkar.coordinator.liveness.ShardStatus.Phase;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.proto.Span;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The workers among which a large pool first searches a route: the cheapest replicas of each span
 * as of the last scan, and those that the request prefers. Their load is always current. Requests
 * that allow no guests have their own. Thread-safe.
 */
final class Shortlist {
    /** A replica with less than this share of its KV cache free comes last. */
    private static final double MIN_FREE_SHARE = 0.25;

    private final Liveness liveness;
    private final ScanCache<String, List<String>> cheapest;

    Shortlist(Liveness liveness) {
        this.liveness = liveness;
        this.cheapest = new ScanCache<>(liveness);
    }

    /** Returns the workers for a list that names no accounts. */
    SortedMap<String, WorkerPresence> of(AllowedWorkers allowed, RouteQuery request) {
        String key =
                allowed.model().id() + " " + allowed.standings().allowsGuests(allowed.servedBy());
        return liveness.of(
                Stream.concat(
                        cheapest.get(key, () -> scan(allowed)).stream(),
                        request.prefer().stream().map(PreferredStage::workerId)));
    }

    private List<String> scan(AllowedWorkers allowed) {
        PoolState state = allowed.state();
        ModelRecord model = allowed.model();
        SortedMap<String, WorkerPresence> holders = allowed.among(liveness.holders(model.id()));
        RouteCriteria terms = RouteCriteria.of(0, List.of(), 0, liveness.clockMillis());
        List<StageOffer> offers = StageOffers.of(state, model, holders, Phase.SERVING);
        Map<Span, List<StageNode>> bySpan =
                StageOffers.withoutLeaving(offers, holders).stream()
                        .map(offer ->
                                new StageNode(
                                        offer,
                                        isLastChoice(state, model, offer)
                                                ? Long.MAX_VALUE
                                                : StageCost.micros(offer, terms, false)))
                        .collect(
                                Collectors.groupingBy(
                                        node -> node.offer().span(),
                                        TreeMap::new,
                                        Collectors.toList()));
        return bySpan.values().stream()
                .flatMap(replicas ->
                        replicas.stream()
                                .sorted(StageNode.CHEAPEST)
                                .limit(Router.MAX_REPLICAS_PER_SPAN))
                .map(node -> node.offer().workerId())
                .toList();
    }

    private boolean isLastChoice(PoolState state, ModelRecord model, StageOffer offer) {
        return !offer.hasCapacity((int) (MIN_FREE_SHARE * offer.kvCells()))
                || !liveness.of(offer.workerId()).traits().isSteady()
                || liveness.isDoubtful(
                        state, offer.workerId(), new ShardKey(model.id(), offer.span()));
    }
}
