package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.proto.Span;
import java.util.List;
import java.util.SortedMap;
import java.util.stream.IntStream;

/**
 * Whether a model can be used now.
 *
 * @param ready whether a chain covers it
 * @param holders how many workers serve the block that fewest serve; 0 when not ready
 * @param missing blocks that no worker serves
 * @param explanation what keeps it from being ready and what would help, in a sentence or two;
 *     empty when ready
 */
public record Readiness(boolean ready, int holders, List<Span> missing, String explanation) {
    public Readiness {
        missing = List.copyOf(missing);
    }

    /**
     * Looks at one model.
     *
     * @param shortfall why it cannot be placed whole; empty when it can
     */
    public static Readiness of(
            PoolState state,
            ModelRecord model,
            SortedMap<String, WorkerPresence> presence,
            String shortfall) {
        List<StageOffer> offers = StageOffers.of(state, model, presence);
        int blocks = model.manifest().blockCount();
        RouteCriteria anyRoom = RouteCriteria.room(0).with(StageOffers.several(state, presence));
        if (Router.route(blocks, offers, anyRoom, LinkCosts.NONE).isPresent()) {
            return new Readiness(true, fewest(blocks, offers), List.of(), "");
        }
        List<Span> missing =
                Coverage.missing(blocks, offers.stream().map(StageOffer::span).toList());
        String name = model.manifest().name();
        String what =
                missing.isEmpty()
                        ? "%s is being rearranged among the workers.".formatted(name)
                        : "No worker serves %s of %s (%d in all)."
                                .formatted(Coverage.inWords(missing), name, blocks);
        String why =
                shortfall.isEmpty()
                        ? NotReadyReasons.of(state, model, presence.values(), missing)
                        : shortfall;
        return new Readiness(false, 0, missing, (what + " " + why).strip());
    }

    private static int fewest(int blocks, List<StageOffer> offers) {
        return IntStream.range(0, blocks).map(block -> holders(block, offers)).min().orElse(0);
    }

    private static int holders(int block, List<StageOffer> offers) {
        return (int)
                offers.stream()
                        .filter(offer -> offer.span().contains(block))
                        .map(StageOffer::workerId)
                        .distinct()
                        .count();
    }
}
