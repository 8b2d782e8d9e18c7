package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.proto.KvTerms;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;

/**
 * Applies a session's {@link KvTerms} to a route search. A route of current workers needs room only
 * for the session's present length; one with an older worker needs room for its maximum. Pure.
 *
 * @param holders the model's workers
 * @param maxPositions the session's maximum length
 */
record GrowingOffers(Map<String, WorkerPresence> holders, KvTerms kv, int maxPositions) {
    /**
     * Finds a route. In a pool with older workers, a route that can reserve the maximum length goes
     * first, so that they still get their share of requests.
     *
     * @param search finds a route whose new stages have {@code maxPositions} free
     */
    <R> Optional<R> route(List<StageOffer> offers, Function<List<StageOffer>, Optional<R>> search) {
        if (!kv.grows()) {
            return search.apply(offers);
        }
        int unreserved = maxPositions - kv.reservation(kv.expectedTokens(), maxPositions);
        List<StageOffer> growing =
                offers.stream()
                        .filter(this::grows)
                        .map(offer -> offer.plusReserved(unreserved))
                        .toList();
        Optional<R> fullyReserved =
                growing.size() == offers.size() ? Optional.empty() : search.apply(offers);
        return fullyReserved.or(() -> search.apply(growing));
    }

    /** Returns the terms to sign into the ticket for a route. */
    KvTerms termsFor(List<StageOffer> route) {
        return route.stream().allMatch(this::grows) ? kv : kv.withExpectedTokens(0);
    }

    /** A worker that has not reported yet can only be a stage that the session already has. */
    private boolean grows(StageOffer offer) {
        WorkerPresence worker = holders.get(offer.workerId());
        return worker == null || worker.traits().growingReservations();
    }
}
