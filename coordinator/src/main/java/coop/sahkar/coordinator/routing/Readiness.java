package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.liveness.ShardStatus.Phase;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.proto.MarkedText;
import coop.sahkar.proto.Span;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.IntStream;

/**
 * Whether a model can serve requests now.
 *
 * @param ready whether a complete route exists
 * @param holders the number of workers that serve the least replicated layer; 0 if not ready
 * @param missing layers that no worker serves
 * @param explanation why it is not ready and what would help; empty if ready
 */
public record Readiness(boolean ready, int holders, List<Span> missing, MarkedText explanation) {
    public Readiness {
        missing = List.copyOf(missing);
    }

    /**
     * Checks one model.
     *
     * @param shortfall why it cannot be fully placed; empty if it can
     */
    public static Readiness of(
            PoolState state,
            ModelRecord model,
            SortedMap<String, WorkerPresence> presence,
            String shortfall) {
        List<StageOffer> offers = StageOffers.of(state, model, presence, Phase.SERVING);
        int blocks = model.manifest().blockCount();
        RouteCriteria anyCapacity = RouteCriteria.capacityOnly(0);
        if (Router.route(blocks, offers, anyCapacity, LinkCosts.NONE).isPresent()) {
            return new Readiness(true, minReplicas(blocks, offers), List.of(), MarkedText.EMPTY);
        }
        if (!model.manifest().hasWeights()) {
            return new Readiness(
                    false,
                    0,
                    List.of(),
                    MarkedText.format(
                            "Only engines serve %s, and none is attached; a member attaches one with 'sahkar worker --engine URL'.",
                            model.manifest().name()));
        }
        List<Span> missing =
                Coverage.missing(blocks, offers.stream().map(StageOffer::span).toList());
        String name = model.manifest().name();
        String summary =
                missing.isEmpty()
                        ? "%s is being rearranged among the workers.".formatted(name)
                        : "No worker serves %s of %s (%d in all)."
                                .formatted(Coverage.describe(missing), name, blocks);
        MarkedText reason =
                shortfall.isEmpty()
                        ? NotReadyReasons.explain(state, model, presence.values(), missing)
                        : MarkedText.of(shortfall);
        return new Readiness(
                false,
                0,
                missing,
                MarkedText.format(
                        "%s %s%s", summary, NotReadyReasons.quarantines(state, model), reason));
    }

    private static int minReplicas(int blocks, List<StageOffer> offers) {
        Map<String, BitSet> layersByWorker = new TreeMap<>();
        for (StageOffer offer : offers) {
            layersByWorker
                    .computeIfAbsent(offer.workerId(), _ -> new BitSet())
                    .set(offer.span().first(), offer.span().end());
        }
        int[] replicas = new int[blocks];
        layersByWorker
                .values()
                .forEach(layers ->
                        layers.get(0, blocks).stream().forEach(layer -> replicas[layer]++));
        return IntStream.of(replicas).min().orElse(0);
    }
}
