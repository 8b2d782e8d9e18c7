package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.proto.MarkedText;
import coop.sahkar.proto.Span;
import java.util.List;
import java.util.Optional;

/**
 * Selects the stages that can serve a request with images: every worker must compute image rows,
 * and the head must have loaded the projector.
 *
 * @param required whether the request has images; if not, every stage qualifies
 */
record ImageSupport(Liveness liveness, String modelId, boolean required) {
    private static final int MAX_NAMED = 3;

    /** Returns the offers that qualify. */
    List<StageOffer> filter(List<StageOffer> offers) {
        return offers.stream().filter(offer -> allows(offer.workerId(), offer.span())).toList();
    }

    /**
     * A worker that has not reported to this coordinator yet is trusted to be what its ticket says.
     */
    boolean allows(String workerId, Span span) {
        return problem(workerId, span).isEmpty();
    }

    /** Names some of the offers that do not qualify, each with its remedy; empty if all do. */
    MarkedText advice(List<StageOffer> offers) {
        return MarkedText.join(
                "",
                offers.stream()
                        .flatMap(offer ->
                                problem(offer.workerId(), offer.span())
                                        .map(problem ->
                                                MarkedText.format(
                                                        " Worker %s: %s.",
                                                        MarkedText.worker(offer.workerId()),
                                                        problem))
                                        .stream())
                        .distinct()
                        .limit(MAX_NAMED)
                        .toList());
    }

    private Optional<MarkedText> problem(String workerId, Span span) {
        if (!required) {
            return Optional.empty();
        }
        WorkerPresence worker = liveness.of(workerId);
        if (worker.state() == State.AWAITED) {
            return Optional.empty();
        }
        if (!worker.traits().imageRows()) {
            return Optional.of(
                    MarkedText.of(
                            "it is too old for images; upgrade it, and run 'sahkar llama' there"));
        }
        ShardStatus.Projector projector =
                worker.shards().stream()
                        .filter(shard ->
                                shard.modelId().equals(modelId) && shard.span().equals(span))
                        .map(ShardStatus::projector)
                        .findFirst()
                        .orElse(ShardStatus.Projector.NONE);
        if (!span.isHead() || projector.loaded()) {
            return Optional.empty();
        }
        return Optional.of(
                projector.problem().isEmpty()
                        ? MarkedText.of("it has not loaded the projector; restart it")
                        : MarkedText.from(
                                workerId,
                                projector.problem(),
                                "it cannot load the projector; its donor can see why"));
    }
}
